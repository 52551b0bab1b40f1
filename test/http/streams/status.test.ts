import { expect, test } from 'vitest'
import { until } from '../sse-client.ts'
import { BATCH_MS, StreamsFixture } from '../streams-fixture.ts'

const PERIOD_MS = 1_500

test('a client that asks for the status gets it first, and then every 1.5 s', async () => {
  await using fixture = await StreamsFixture.open()
  const { registry, clock } = fixture
  registry.register({ name: 'Mail', version: '1.0.0', state: 'unready' })
  const [reader, plain] = [fixture.request('/v1/events?status=true'), fixture.request('/v1/events')]
  await until(() => reader.events.length === 2 && plain.events.length === 1)
  expect(reader.names).toEqual(['status', 'begin'])
  expect(reader.data(0)).toMatchObject({
    node: { name: 'a' },
    frozen: false,
    isolated: false,
    levers: [],
    unavailable: [{ name: 'Mail' }],
  })
  const { id } = registry.levers.pull({ kind: 'freeze', scope: 'node', reason: 'a test', forMs: 60_000 })
  await clock.pass(PERIOD_MS)
  await until(() => reader.names.at(-1) === 'status')
  expect(reader.data(-1)).toMatchObject({ frozen: true, levers: [id] })
  expect(plain.names).not.toContain('status')
})

test('the status never interrupts a long event of a slow client', async () => {
  await using fixture = await StreamsFixture.open()
  const reader = fixture.request('/v1/events?status=true')
  await until(() => reader.events.length === 2)
  reader.pause()
  const metadata = { text: 'x'.repeat(15_000) }
  const handle = fixture.registry.register({ name: 'Mail', version: '1.0.0', metadata })
  // Each of these events needs two writes. Their different lengths make the client stop at different places.
  for (let at = 1; at <= 25; at++) handle.update({ metadata: { text: metadata.text.slice(at * 200) } })
  await fixture.clock.pass(BATCH_MS)
  while (reader.names.filter((name) => name === 'service_changed').length < 25) {
    await fixture.clock.pass(PERIOD_MS)
    await reader.readNext()
  }
  for (const at of reader.events.keys()) expect(() => reader.data(at)).not.toThrow()
})

test('no timer stays after the last client has left', async () => {
  await using fixture = await StreamsFixture.open()
  const reader = fixture.request('/v1/events?status=true')
  await until(() => reader.events.length === 2)
  reader.disconnect()
  await until(() => fixture.streams.size === 0)
  expect(fixture.clock.pending).toBe(0)
})
