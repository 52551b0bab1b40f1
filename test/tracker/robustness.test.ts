import { describe, expect, test } from 'vitest'
import type { Entry } from '../../src/core/frame.ts'
import type { Json } from '../../src/core/json.ts'
import { expectSame, simulate, type SeededRandom, type SimNode } from '../../src/testing/index.ts'
import { Monitor } from '../../src/tracker/monitors/monitor.ts'
import type { Tracker } from '../../src/tracker/tracker.ts'
import { encodeBeat } from '../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../src/wire/limits.ts'
import { changes, recordFrames, list, startNode, startNodes, TOPIC } from './phoenix/cluster.ts'
import { PERIODS, RemoteNode } from './observer.ts'
import { startAlone } from './stub-transport.ts'

const { broadcastPeriodMs: PERIOD_MS } = PERIODS

const everything = (tracker: Tracker): Entry<Json>[] =>
  tracker.topics().flatMap((topic) => tracker.list(topic))

const idOf = ({ node, incarnation, ref }: Entry<Json>): string => `${node}/${incarnation}/${ref}`

/** Keeps a copy of a tracker's entries, using only its diffs. Fails if a diff does not fit the copy. */
class Follower {
  readonly #tracker: Tracker
  readonly #held = new Map<string, Entry<Json>>()

  constructor(tracker: Tracker) {
    this.#tracker = tracker
    for (const entry of everything(tracker)) this.#held.set(idOf(entry), entry)
    tracker.on('diff', ({ joins, leaves, updates }) => {
      for (const entry of leaves) {
        expect(this.#held.get(idOf(entry))).toBe(entry)
        this.#held.delete(idOf(entry))
      }
      for (const entry of joins) {
        expect(this.#held.has(idOf(entry))).toBe(false)
        this.#held.set(idOf(entry), entry)
      }
      for (const { entry, previous } of updates) {
        expect(this.#held.get(idOf(entry))).toBe(previous)
        expect(entry.version).toBeGreaterThan(previous.version)
        this.#held.set(idOf(entry), entry)
      }
      // A lookup in a listener already shows the change.
      this.check()
    })
  }

  check(): void {
    const shown = new Set(everything(this.#tracker))
    expect(new Set(this.#held.values())).toEqual(shown)
    expect(shown.size).toBe(this.#held.size)
  }
}

/** Tracks, updates or removes a random entry of a node. */
function changeAtRandom(node: SimNode, monitors: Monitor[], random: SeededRandom): void {
  const monitor = monitors[Math.floor(random.next() * monitors.length)]
  const action = random.next()
  if (monitor === undefined || action < 0.4) {
    const next = new Monitor()
    node.tracker.track(next, TOPIC, `key ${Math.floor(random.next() * 5)}`, { n: 0 })
    monitors.push(next)
  } else if (action < 0.8) {
    const [entry] = node.tracker.list(TOPIC).filter(({ node: owner }) => owner === node.id)
    for (const key of ['key 0', 'key 1', 'key 2', 'key 3', 'key 4', entry?.key ?? '-']) {
      try {
        node.tracker.update(monitor, TOPIC, key, (meta) => ({ n: (meta as { n: number }).n + 1 }))
        return
      } catch {
        // The monitor tracks another key.
      }
    }
  } else {
    monitor.close()
    monitors.splice(monitors.indexOf(monitor), 1)
  }
}

describe('diffs', () => {
  test.each([1, 2, 3, 4, 5, 6])(
    'always give the same entries as list, despite loss, repeats, reordering, splits and crashes (seed %d)',
    (seed) =>
      simulate({ seed, loss: 0.1, repeat: 0.05, reorder: 0.05, strayMs: 800 }, async (net) => {
        const nodes = await startNodes(net, 3)
        const [primary, node1, node2] = nodes
        const follower = new Follower(primary.tracker)
        const random = net.random.fork('churn')
        const monitors = new Map<SimNode, Monitor[]>(nodes.map((node) => [node, []]))
        for (let step = 0; step < 300; step++) {
          const node = nodes[Math.floor(random.next() * 3)] ?? primary
          if (node.alive) changeAtRandom(node, monitors.get(node) ?? [], random)
          if (step === 60) net.partition(primary, [node1, node2])
          if (step === 120) net.heal()
          if (step === 160) node1.stall(900)
          if (step === 220) {
            await node2.restart({ sameIdentity: seed % 2 === 0 })
            monitors.set(node2, [])
          }
          await net.run(20)
          follower.check()
        }
        await net.run(30 * PERIOD_MS)
        follower.check()
        expectSame(...nodes)
        expect(changes(primary).length).toBeGreaterThan(50)
      }),
  )

  test.each([1, 2, 3])('are correct on a node that starts during many changes (seed %d)', (seed) =>
    simulate({ seed }, async (net) => {
      const [primary, node1] = await startNodes(net, 2, { flush: 'eager' })
      const random = net.random.fork('churn')
      const monitors: Monitor[] = []
      const step = async () => {
        changeAtRandom(node1, monitors, random)
        await net.run(3)
      }
      for (let count = 0; count < 100; count++) await step()
      const node2 = await startNode(net, 'node2', { flush: 'eager' })
      const follower = new Follower(node2.tracker)
      for (let count = 0; count < 300; count++) await step()
      follower.check()
      await net.run(20 * PERIOD_MS)
      expectSame(primary, node1, node2)
      expect(node2.events('node_down')).toEqual([])
    }),
  )
})

describe('transfers', () => {
  const many = (node: SimNode, count: number, meta: Json) => {
    const monitor = new Monitor()
    for (let index = 0; index < count; index++)
      node.tracker.track(monitor, TOPIC, `${node.name} ${index}`, meta)
  }

  test('a new node has all 3,000 entries within a second, and no node goes down', () =>
    simulate({ seed: 11 }, async (net) => {
      const nodes = await startNodes(net, 3)
      for (const node of nodes) many(node, 1_000, { some: 'meta' })
      await net.run(2_000)
      expectSame(...nodes)
      const frames = recordFrames(net)
      const node3 = await startNode(net, 'node3')
      await net.until('it lists all', 1_000, () => list(node3).length === 3_000)
      await net.run(5_000)
      expect(frames.filter((frame) => frame.endsWith(` to ${node3.address}`))).toHaveLength(3)
      expectSame(...nodes, node3)
      for (const node of [...nodes, node3]) expect(node.events('node_down')).toEqual([])
    }))

  test('a large frame is split into messages, and its entries appear together', () =>
    simulate({ seed: 12 }, async (net) => {
      const [primary, node1] = await startNodes(net, 2)
      const largest = { gossip: 0, sync: 0, probe: 0, view: 0, control: 0, pubsub: 0 }
      net.tap(({ kind, payload }) => (largest[kind] = Math.max(largest[kind], payload?.length ?? 0)))
      many(primary, 200, 'x'.repeat(WIRE_LIMITS.maxMetaBytes - 2))
      const sizes = new Set<number>()
      for (let ms = 0; ms < 3_000; ms++) {
        await net.run(1)
        sizes.add(list(node1).length)
      }
      expect([...sizes]).toEqual([0, 200])
      expect(changes(node1)).toHaveLength(200)
      expect(node1.events('diff').filter(({ payload: [{ joins }] }) => joins.length > 1)).toHaveLength(1)
      expect(largest.sync).toBeLessThanOrEqual(WIRE_LIMITS.maxChunkBytes)
      expect(largest.gossip).toBeLessThan(1_000)
      expectSame(primary, node1)
    }))

  test('a frame that is too large for gossip is replaced by a heartbeat', async () => {
    const { tracker, transport, clock } = await startAlone({ ...PERIODS, maxFrameBytes: 256 })
    const monitor = new Monitor()
    await clock.advance(1_000)
    const { length } = transport.beats
    tracker.track(monitor, TOPIC, 'big', 'x'.repeat(256))
    tracker.track(monitor, TOPIC, 'small', 'x')
    await clock.advance(PERIOD_MS)
    expect(transport.beats.slice(length)).toMatchObject([
      { head: { beat: length + 1 }, from: tracker.getByKey(TOPIC, 'small')[0]?.version, to: 3, writes: [] },
    ])
    tracker.update(monitor, TOPIC, 'small', 'y')
    await clock.advance(PERIOD_MS)
    expect(transport.beats.at(-1)).toMatchObject({
      head: { beat: length + 2 },
      from: 3,
      to: 4,
      writes: [{ meta: 'y' }],
    })
  })

  test('many restarts leave no old entries, and syncs transfer no frames after the purge', () =>
    simulate({ seed: 13 }, async (net) => {
      const [primary, node1, node2] = await startNodes(net, 3)
      for (let restarts = 0; restarts < 30; restarts++) {
        many(node2, 3, restarts)
        await net.run(300)
        await node2.restart({ sameIdentity: restarts % 3 === 0 })
      }
      many(node2, 1, 'last')
      await net.run(PERIODS.permdownPeriodMs + 10 * PERIOD_MS)
      expectSame(primary, node1, node2)
      expect(primary.tracker.nodes()).toHaveLength(3)
      expect(primary.tracker.topics().sort()).toEqual(['$node', TOPIC])
      expect(list(primary)).toEqual(['node2 0'])
      const frames = recordFrames(net)
      const before = net.traffic
      await net.run(60_000)
      expect(frames).toEqual([])
      // In each period, heartbeats are delivered at most six times. Each delivery has less than 130 bytes.
      expect(net.traffic.gossip.bytes - before.gossip.bytes).toBeLessThan(6 * 130 * (60_000 / PERIOD_MS))
    }))
})

describe('an invalid message', () => {
  const bytesOf = (beat: Parameters<typeof encodeBeat>[0]): Uint8Array => {
    const bytes = encodeBeat(beat, Infinity)
    if (bytes === undefined) throw new Error('a beat without limit always has bytes')
    return bytes
  }
  const nodeWithEntries = (count: number): RemoteNode => {
    const node = new RemoteNode('peer')
    for (let index = 0; index < count; index++) node.join(`key ${index}`)
    return node
  }

  test.each<[string, () => Uint8Array, string, boolean]>([
    ['without bytes', () => Uint8Array.of(), 'ROLLCALL_MESSAGE_UNKNOWN', true],
    [
      'of random bytes',
      () => Uint8Array.from({ length: 100 }, (_, index) => (index * 37) % 256),
      'ROLLCALL_FRAME_INVALID',
      false,
    ],
    [
      'with bytes after a beat',
      () => Uint8Array.of(...bytesOf(nodeWithEntries(1).beat(0)), 0, 1, 2),
      'ROLLCALL_FRAME_INVALID',
      false,
    ],
    [
      'with half a beat',
      () => bytesOf(nodeWithEntries(10).beat(0)).subarray(0, 40),
      'ROLLCALL_FRAME_INVALID',
      false,
    ],
    ['that is too long', () => new Uint8Array(WIRE_LIMITS.maxFrameBytes + 1), 'ROLLCALL_FRAME_LIMIT', false],
    [
      'with a promise that is too long',
      () => bytesOf(nodeWithEntries(1).beat(0, { promiseMs: 1e9 })),
      'ROLLCALL_FRAME_LIMIT',
      false,
    ],
    [
      'with beat number 0',
      () => bytesOf(nodeWithEntries(1).beat(0, { beat: 0 })),
      'ROLLCALL_FRAME_INVALID',
      false,
    ],
    [
      'with a range that ends before it starts',
      () => bytesOf({ ...nodeWithEntries(1).beat(0), from: 5 }),
      'ROLLCALL_FRAME_INVALID',
      false,
    ],
    ['with too many entries', () => bytesOf(nodeWithEntries(12).beat(0)), 'ROLLCALL_FRAME_LIMIT', true],
  ])('%s is rejected and changes nothing', async (_, make, code, isForwarded) => {
    const { tracker, transport } = await startAlone({ maxEntriesPerNode: 10, maxLogWrites: 10 })
    const mine = new Monitor()
    tracker.track(mine, TOPIC, 'mine', 1)
    const before = everything(tracker)
    const rejected: unknown[] = []
    tracker.on('rejected', ({ from, code }) => rejected.push([from, code]))
    expect(transport.events?.gossip('peer', 'via', make())).toBe(isForwarded)
    expect(rejected).toEqual([['peer', code]])
    expect(tracker.rejected).toEqual({ [code]: 1 })
    expect(everything(tracker)).toEqual(before)
    expect(tracker.nodes()).toHaveLength(1)
  })

  test('with the id of this node changes nothing', async () => {
    const { tracker, transport } = await startAlone()
    const mine = new Monitor()
    tracker.track(mine, TOPIC, 'mine', 1)
    const before = everything(tracker)
    const forged = new RemoteNode(tracker.id, Number.MAX_SAFE_INTEGER)
    forged.join('forged')
    for (const beat of [forged.beat(0), forged.goodbye()]) {
      transport.events?.gossip(tracker.id, 'via', bytesOf(beat))
    }
    expect(everything(tracker)).toEqual(before)
    expect(tracker.closed).toBe(false)
  })

  test('of a node above maxNodes is rejected until another node leaves', async () => {
    const { tracker, transport } = await startAlone({ maxNodes: 2 })
    const nodes = ['a', 'b', 'c'].map((id) => new RemoteNode(id))
    for (const node of nodes) {
      node.join(`of ${node.id}`)
      transport.events?.gossip(node.id, node.id, bytesOf(node.beat(0)))
    }
    expect(tracker.rejected).toEqual({ ROLLCALL_FRAME_LIMIT: 1 })
    expect(tracker.list(TOPIC).map(({ key }) => key)).toEqual(['of a', 'of b'])
    const [a, , c] = nodes
    if (a === undefined || c === undefined) throw new Error('there must be three nodes')
    transport.events?.gossip('a', 'via', bytesOf(a.goodbye()))
    transport.events?.gossip('c', 'via', bytesOf(c.beat(0)))
    expect(tracker.list(TOPIC).map(({ key }) => key)).toEqual(['of b', 'of c'])
  })
})
