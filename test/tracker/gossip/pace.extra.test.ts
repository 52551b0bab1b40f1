import { randomBytes, randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import {
  cluster,
  simulate,
  type SimNode,
  type SimNodeOptions,
  type SimulatedNetwork,
} from '../../../src/testing/index.ts'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'
import { service } from '../../cluster/scenario.ts'

const STEP_MS = 25
/** No message of the simulation takes as long. */
const TRAVEL_MS = 20
/** The default of `flushIntervalMs`, and the way to the others. */
const AT_ONCE_MS = 20 + TRAVEL_MS

const beatsOf = (node: SimNode) => node.tracker.diagnostics().self.beat

interface Fleet {
  net: SimulatedNetwork
  nodes: [SimNode, SimNode, ...SimNode[]]
  join: (node: SimNode, topic?: string) => void
  /** Lets users join at some nodes. Returns the beats a second of these nodes together. */
  write: (writers: SimNode[], ms: number, change?: (node: SimNode) => void) => Promise<number>
  untilBeatOf: (node: SimNode) => Promise<void>
  delays: number[]
}

const inFleet = (size: number, options: SimNodeOptions, body: (fleet: Fleet) => Promise<void>) =>
  simulate({ seed: 1, record: [] }, async (net) => {
    const nodes = (await cluster(size, { net, flush: 'eager', ...options })) as Fleet['nodes']
    await net.run(5_000)
    const monitor = new Monitor()
    let [users, nowMs] = [0, 0]
    const delays: number[] = []
    nodes[0].tracker.on('diff', ({ joins }) => {
      for (const { topic, meta } of joins) if (topic === 'room') delays.push(nowMs - Number(meta))
    })
    const join: Fleet['join'] = (node, topic = 'room') =>
      node.tracker.track(monitor, topic, `user-${users++}`, nowMs)
    const write: Fleet['write'] = async (writers, ms, change = join) => {
      const beats = () => writers.reduce((sum, node) => sum + beatsOf(node), 0)
      const before = beats()
      for (const end = nowMs + ms; nowMs < end; nowMs += STEP_MS) {
        for (const node of writers) change(node)
        await net.run(STEP_MS)
      }
      return ((beats() - before) * 1_000) / ms
    }
    /** All nodes write until this one has just sent a beat. So its next one is as far away as possible. */
    const untilBeatOf = async (node: SimNode) => {
      for (const before = beatsOf(node); beatsOf(node) === before;) await write(nodes, STEP_MS)
    }
    await body({ net, nodes, join, write, untilBeatOf, delays })
    monitor.close()
  })

test.each([
  [4, 250],
  [8, 575],
  [16, 1_200],
  [24, 1_500 + TRAVEL_MS],
])(
  '%i writers send at most 20 beats a second in all, and no write takes more than %i ms',
  (size, longestMs) =>
    inFleet(size, {}, async ({ net, nodes, write, delays }) => {
      await write(nodes, 1_000)
      expect(await write(nodes, 3_000)).toBeLessThanOrEqual(20)
      expect(Math.max(...delays)).toBeLessThanOrEqual(longestMs)
      await net.run(longestMs)
      for (const { tracker } of nodes) expect(tracker.count('room')).toBe((size * 4_000) / STEP_MS)
    }),
)

test('the flushIntervalMs of a profile does not fix the pace', () =>
  inFleet(4, { profile: 'lan' }, async ({ nodes, write }) => {
    await write(nodes, 1_000)
    expect(await write(nodes, 3_000)).toBeLessThanOrEqual(20)
  }))

test('a flushIntervalMs of the user does, also if it equals the default', () =>
  inFleet(4, { flushIntervalMs: 20 }, async ({ nodes, write }) => {
    await write(nodes, 500)
    expect(await write(nodes, 1_000)).toBeGreaterThanOrEqual(4_000 / STEP_MS)
  }))

test('a node that keeps writing is quick again when the others have stopped', () =>
  inFleet(8, {}, async ({ nodes, write }) => {
    await write(nodes, 1_000)
    await write([nodes[1]], 3_000)
    expect(await write([nodes[1]], 1_000)).toBeGreaterThanOrEqual(1_000 / STEP_MS)
  }))

test('in a busy cluster, the first three writes after a pause go out at once', () =>
  inFleet(8, {}, async ({ nodes, join, write }) => {
    const [quiet, ...others] = nodes
    await write(nodes, 1_000)
    await write(others, 2_500)
    for (const count of [1, 2, 3]) {
      join(quiet, 'lobby')
      await write(others, STEP_MS)
      expect(others[0].tracker.count('lobby')).toBe(count)
    }
  }))

test('busy presences delay no change of a service', () =>
  inFleet(8, {}, async ({ net, nodes, write, untilBeatOf }) => {
    const [owner, other] = nodes
    await write(nodes, 1_000)
    await untilBeatOf(owner)
    for (let round = 0; round < 5; round++) {
      await write(nodes, STEP_MS)
      const handle = owner.registry.register(service('s'))
      await net.until('it is up', AT_ONCE_MS, () => other.registry.lookup('s').ok)
      handle.update({ metadata: { round } })
      await net.until('it has changed', AT_ONCE_MS, () =>
        JSON.stringify(other.tracker.list('$service')).includes(`"round":${round}`),
      )
      handle.unregister()
      await net.until('it is gone', AT_ONCE_MS, () => other.tracker.count('$service') === 0)
    }
  }))

test('services that change all the time are paced too, but a drain does not wait', () =>
  inFleet(8, {}, async ({ net, nodes, write }) => {
    const handles = new Map(nodes.map((node) => [node, node.registry.register(service(node.name))]))
    let load = 0
    const update = (node: SimNode) => handles.get(node)!.update({ metadata: { load: load++ } })
    await write(nodes, 1_000, update)
    expect(await write(nodes, 3_000, update)).toBeLessThanOrEqual(20)
    const [owner, other] = nodes
    owner.tracker.flush()
    await net.run(TRAVEL_MS)
    void handles.get(owner)!.drain()
    await net.until('it gets no calls', TRAVEL_MS, () => !other.registry.lookup(owner.name).ok)
  }))

test('long metas go out before they are too many for one beat', () =>
  inFleet(8, {}, async ({ nodes, join, write }) => {
    const [owner, other] = nodes
    const monitor = new Monitor()
    await write(nodes, 1_000)
    const { gaps } = other.tracker.diagnostics()
    await write(nodes, 1_500, (node) => {
      join(node)
      if (node !== owner) return
      for (let user = 0; user < 10; user++)
        owner.tracker.track(monitor, 'long', randomUUID(), randomBytes(1_000).toString('hex'))
    })
    expect(other.tracker.count('long')).toBeGreaterThan(500)
    expect(other.tracker.diagnostics().gaps).toBe(gaps)
    monitor.close()
  }))

test('flush(), a full beat and a goodbye do not wait for the pace', () =>
  inFleet(8, {}, async ({ net, nodes, join, write, untilBeatOf }) => {
    const [owner, other] = nodes
    const sees = (count: number) => () => other.tracker.count('lobby') === count
    await write(nodes, 1_000)
    await untilBeatOf(owner)
    join(owner, 'lobby')
    await net.run(AT_ONCE_MS)
    expect(other.tracker.count('lobby')).toBe(0)
    owner.tracker.flush()
    await net.until('the write arrives', TRAVEL_MS, sees(1))
    for (let user = 0; user < 500; user++) join(owner, 'lobby')
    await net.until('the many arrive', AT_ONCE_MS, sees(501))
    join(owner, 'lobby')
    void owner.tracker.close()
    await net.until('all have left', TRAVEL_MS, sees(0))
  }))
