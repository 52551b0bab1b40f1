import { expect, onTestFinished, test } from 'vitest'
import type { JsonObject } from '../../../src/core/json.ts'
import { beatOf, heartbeatOf, observer } from '../../cluster/scripted.ts'

async function setUp() {
  const node = await observer()
  onTestFinished(() => node.registry.close())
  const problems: string[] = []
  node.registry.tracker.on('problem', ({ where, error }) =>
    problems.push(`${where} ${error.code}: ${error.message}`),
  )
  return { ...node, problems }
}

const beatWith = (topic: string, meta: JsonObject): Uint8Array =>
  beatOf('b', { to: 1, writes: [{ kind: 'put', version: 1, ref: 1, topic, key: 'b', meta }] })

test.each([
  ['announces a revision', beatWith('$node', { revision: 2 })],
  ['announces no revision', beatWith('$node', {})],
  ['has not sent its entries yet', heartbeatOf('b')],
  ['has no entry about itself', beatWith('other', {})],
])('a member that %s is not reported', async (_, beat) => {
  const { transport, clock, registry, problems } = await setUp()
  transport.events.gossip('b', 'b', beat)
  await clock.advance(1_000)
  expect(registry.diagnostics().nodes).toMatchObject([{ id: 'b' }])
  expect(problems).toEqual([])
})

test('a member with rare heartbeats stays joining until its entries arrive, and is judged by its age from then on', async () => {
  const { transport, clock, registry } = await setUp()
  const facts = { promiseMs: 30_000 }
  const status = () => registry.diagnostics().nodes.find(({ id }) => id === 'b')?.status
  transport.events.gossip('b', 'relay', heartbeatOf('b', facts))
  await clock.advance(50_000)
  expect(status()).toBe('joining')
  transport.events.gossip('b', 'relay', beatOf('b', { ...facts, beat: 2 }))
  await clock.advance(1_000)
  expect(status()).toBe('up')
  await clock.advance(35_000)
  expect(status()).toBe('down')
})

test('a member that is up without an entry about itself is judged by its age too', async () => {
  const { transport, clock, registry } = await setUp()
  const writes = [{ kind: 'put', version: 1, ref: 1, topic: 'other', key: 'b', meta: {} }] as const
  transport.events.gossip('b', 'relay', beatOf('b', { promiseMs: 30_000, to: 1, writes }))
  await clock.advance(20_000)
  expect(registry.nodes().slice(1)).toMatchObject([{ id: 'b', status: 'up', suspicion: 'unreachable' }])
  await clock.advance(15_000)
  expect(registry.nodes().slice(1)).toMatchObject([{ id: 'b', status: 'down', reason: 'silent' }])
})
