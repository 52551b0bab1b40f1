import { randomBytes } from 'node:crypto'
import { expect, onTestFinished, test } from 'vitest'
import { createRegistry } from '../../../src/registry/create-registry.ts'
import {
  MemoryNetwork,
  memoryTransport,
  simulate,
  cluster,
  VirtualClock,
} from '../../../src/testing/index.ts'
import type { LinkPolicy } from '../../../src/testing/index.ts'
import { SeededRandom } from '../../../src/testing/random.ts'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'

const DOWN_PERIOD_MS = 30_000
const noise = (bytes: number) => randomBytes(bytes / 2).toString('hex')

/** Two nodes. All their packets pass a tunnel. */
async function startPair() {
  const [clock, random] = [new VirtualClock(), new SeededRandom(1)]
  const tunnel = { maxBytes: Infinity }
  const policy: LinkPolicy = ({ payload }) => ((payload?.length ?? 0) > tunnel.maxBytes ? [] : [1])
  const network = new MemoryNetwork({ clock, random, policy })
  const start = async (id: string) => {
    const own = { clock: clock.node(), random: random.fork(id) }
    const transport = memoryTransport(network, { ...own, id, join: ['/memory/owner'] })
    const crash = () => {
      own.clock.kill()
      transport.crash()
    }
    onTestFinished(crash)
    return { registry: await createRegistry({ ...own, transport }), crash }
  }
  const [owner, { registry: reader }] = [await start('owner'), await start('reader')]
  const old = owner.registry.register({ name: 'Old', version: '1.0.0' })
  await clock.advance(10_000)
  return { clock, tunnel, owner, reader, old, start }
}

/** The tunnel begins to drop large packets. Then the owner adds services, and removes one. */
async function deployBehindTunnel() {
  const { clock, tunnel, owner, reader, old } = await startPair()
  const events: string[] = []
  for (const name of ['degraded', 'restored'] as const)
    reader.on(name, ({ reason }) => events.push(`${name} ${reason}`))
  tunnel.maxBytes = 1_400
  for (let count = 0; count < 30; count++)
    owner.registry.register({ name: 'Web', version: '1.0.0', metadata: { build: noise(200) } })
  await clock.advance(2_000)
  old.unregister()
  return { clock, tunnel, owner, reader, events }
}

test('lookups are degraded while the writes of a living node do not arrive', async () => {
  const { clock, tunnel, reader, events } = await deployBehindTunnel()
  await clock.advance(DOWN_PERIOD_MS - 2_000)
  expect(reader.lookup('Old')).toMatchObject({ ok: true, degraded: false })
  await clock.advance(6_000)
  expect(reader.lookup('Old')).toMatchObject({ ok: true, degraded: true })
  expect(reader.lookup('Web')).toMatchObject({ ok: false, degraded: true })
  await clock.advance(300_000)
  expect([reader.degraded, events]).toEqual([true, ['degraded behind']])

  tunnel.maxBytes = Infinity
  await clock.advance(60_000)
  expect(reader.lookup('Old')).toMatchObject({ ok: false, degraded: false })
  expect(reader.lookupAll('Web')).toHaveLength(30)
  expect(events).toEqual(['degraded behind', 'restored behind'])
})

test('the writes of a node that has died are no longer missed', async () => {
  const { clock, owner, reader } = await deployBehindTunnel()
  await clock.advance(2 * DOWN_PERIOD_MS)
  owner.crash()
  await clock.advance(3_000)
  expect(reader.lookup('Old')).toMatchObject({ ok: false, degraded: false })
})

test('a newcomer whose entries do not arrive is not listed, so it degrades nobody', async () => {
  const { clock, tunnel, reader, start } = await startPair()
  tunnel.maxBytes = 1_400
  const { registry } = await start('newcomer')
  registry.register({ name: 'Web', version: '1.0.0', metadata: { build: noise(3_000) } })
  await clock.advance(3 * DOWN_PERIOD_MS)
  expect([reader.nodes().length, reader.degraded]).toEqual([2, false])
})

test('a sync that takes longer than the down period, but moves, does not degrade lookups', () =>
  simulate({ seed: 1, realistic: true, bytesPerSecond: 16_000, windowBytes: 16_384 }, async (net) => {
    const [owner, reader] = await cluster(2, { net, maxSyncChunkBytes: 20_000 })
    const events: unknown[] = []
    reader!.registry.on('degraded', (event) => events.push(event))
    const monitor = new Monitor()
    for (let count = 0; count < 2_000; count++)
      owner!.tracker.track(monitor, 'room', `${count}`, { noise: noise(1_000) })
    await net.run(1.5 * DOWN_PERIOD_MS)
    expect(reader!.tracker.count('room')).toBeLessThan(2_000)
    await net.until('all have arrived', 600_000, () => reader!.tracker.count('room') === 2_000)
    expect(events).toEqual([])
    monitor.close()
  }))
