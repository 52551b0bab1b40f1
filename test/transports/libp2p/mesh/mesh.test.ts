import { isIP } from 'node:net'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { NO_LOAD } from '../../../../src/base/time/load.ts'
import { backoff, jittered } from '../../../../src/base/backoff.ts'
import type { DialResult } from '../../../../src/transports/libp2p/dial-result.ts'
import { PeerBook } from '../../../../src/transports/libp2p/dialling/peer-book.ts'
import { Mesh } from '../../../../src/transports/libp2p/mesh/mesh.ts'
import type { MeshNode } from '../../../../src/transports/libp2p/mesh/mesh-node.ts'
import { resolveMeshOptions, type MeshOptions } from '../../../../src/transports/libp2p/options.ts'
import { until } from '../harness.ts'
import { settle } from '../../../support/settle.ts'

const cleanups: (() => void)[] = []
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup()
})

/** Runs the rest of a test in virtual time. Every random number is 0.5. */
function useVirtualTime(): void {
  vi.useFakeTimers()
  const random = vi.spyOn(Math, 'random').mockReturnValue(0.5)
  cleanups.push(() => {
    random.mockRestore()
    vi.useRealTimers()
  })
}

const OWN_HOST = '10.0.1.0'

/** A mesh whose network is a function: `reach` returns the peer that answers at some addresses. */
function mesh(
  options: MeshOptions,
  reach: (addresses: readonly string[]) => string | undefined,
  dialMs = 20,
  /** What every host name resolves to. */
  hosts: readonly string[] = ['127.0.0.1'],
) {
  const book = new PeerBook()
  const connected = new Set<string>()
  const dials: string[] = []
  const timeouts: number[] = []
  const failures: string[] = []
  const sizes: string[] = []
  const load = { ...NO_LOAD, stretchFor: (): number => load.stretch }
  let isMember = false
  let dialling = 0
  let maxDialling = 0
  const node: MeshNode = {
    id: 'm',
    async dial(addresses, timeoutMs): Promise<DialResult> {
      dials.push(...addresses)
      timeouts.push(timeoutMs)
      dialling += 1
      maxDialling = Math.max(maxDialling, dialling)
      await new Promise((resolve) => setTimeout(resolve, dialMs))
      dialling -= 1
      const peer = reach(addresses)
      if (peer === undefined) return { ok: false, failure: 'unreachable', message: 'nobody' }
      const expected = /\/p2p\/(.+)$/.exec(addresses[0] ?? '')?.[1] ?? peer
      if (peer !== expected) return { ok: false, failure: 'other-identity', message: `${peer} answered` }
      connected.add(peer)
      return { ok: true, peer }
    },
    isConnected: (peer) => connected.has(peer),
    hasNeighbours: () => isMember,
    load: () => load,
    resized: (isLarge) => sizes.push(isLarge ? 'large' : 'small'),
    seedsChanged: () => undefined,
    dialFailed: (where) => failures.push(where),
    peerUnreachable: () => undefined,
    clearProblems: () => undefined,
    resolveHost: (host) => Promise.resolve(isIP(host) === 0 ? hosts : [host]),
    whereabouts: () => ({ listening: [`/ip4/${OWN_HOST}/tcp/7400`], advertised: [], interfaces: [] }),
    isNeighbour: () => false,
    dialUnlessKnown: (_address, _isKnown, dial) => dial(),
    arrivals: () => 0,
    reports: { twin: () => undefined, joinFailed: () => undefined },
    seedResolved: () => undefined,
  }
  const made = new Mesh(node, book, resolveMeshOptions(options))
  cleanups.push(() => {
    made.stop()
  })
  made.start()
  const learn = (peer: string, waitMs?: number): void => {
    book.learn(peer, [`/ip4/127.0.0.1/tcp/${String(1_000 + Number(peer.slice(1)))}`])
    made.scheduler.learn(peer, waitMs)
  }
  const join = (): void => void (isMember = true)
  const leave = (): void => void (isMember = false)
  return {
    load,
    made,
    book,
    learn,
    join,
    leave,
    connected,
    dials,
    timeouts,
    failures,
    sizes,
    maxParallel: () => maxDialling,
  }
}

/** Ids above 'm'. A mesh with the id 'm' dials them at once. */
const peers = (count: number): string[] => Array.from({ length: count }, (_, index) => `n${String(index)}`)
const peerOf = ([address]: readonly string[]): string => /[^/]+$/.exec(address ?? '')![0]

describe('mesh', () => {
  test('dials every peer of a small cluster, a few at a time', async () => {
    const { learn, connected, dials, maxParallel } = mesh({}, peerOf)
    for (const peer of peers(7)) learn(peer)
    await until('all are connected', () => connected.size === 7)
    expect(dials).toHaveLength(7)
    expect(maxParallel()).toBeLessThanOrEqual(4)
  })

  test.each([
    ['postpones a dial as long as it is told', true, 0],
    ['does not postpone a dial while it has no neighbour', false, 1],
  ])('%s', async (_, hasNeighbour, early) => {
    useVirtualTime()
    const { learn, join, dials } = mesh({}, peerOf)
    if (hasNeighbour) join()
    learn('n0', 1_000)
    await vi.advanceTimersByTimeAsync(1_000)
    expect(dials).toHaveLength(early)
    await vi.advanceTimersByTimeAsync(250)
    expect(dials).toHaveLength(1)
  })

  test('waits longer for a seed that did not answer in time, as long as there is no neighbour', async () => {
    useVirtualTime()
    const { join, timeouts } = mesh({ join: ['10.0.0.1:7400'] }, () => undefined)
    await vi.advanceTimersByTimeAsync(10_000)
    expect(timeouts.slice(0, 4)).toEqual([5_000, 10_000, 20_000, 20_000])
    join()
    await vi.advanceTimersByTimeAsync(60_000)
    expect(timeouts.at(-1)).toBe(5_000)
  })

  describe('with a name that leads to many nodes', () => {
    const hostOf = ([address]: readonly string[]): string => /ip4\/([^/]+)/.exec(address ?? '')![1]!
    const hostsFrom = (first: number, count: number): readonly string[] =>
      Array.from({ length: count }, (_, index) => `10.0.1.${first + index}`)
    const OPTIONS = { join: 'dns:pods:7400', maxBackoffMs: 100 }
    const listAt = (book: PeerBook, hosts: readonly string[]): void => {
      for (const host of hosts) book.learn(host, [`/ip4/${host}/tcp/7400`])
    }

    test('dials a few of them, and later only those that the cluster does not list', async () => {
      const hosts = hostsFrom(1, 40)
      const { book, join, dials, maxParallel } = mesh(OPTIONS, hostOf, 1, hosts)
      const hostsDialled = (): Set<string> => new Set(dials.map((address) => hostOf([address])))
      await until('some are dialled', () => dials.length > 0)
      expect(maxParallel()).toBe(4)
      join()
      listAt(book, hosts.slice(0, -2))
      dials.length = 0
      await until(
        'the last one is dialled again and again',
        () => dials.filter((address) => hostOf([address]) === hosts.at(-1)).length > 1,
      )
      dials.length = 0
      await until('both unknown ones are dialled', () => hostsDialled().size >= 2)
      expect(hostsDialled()).toEqual(new Set(hosts.slice(-2)))
    })

    test('does not count itself among them', async () => {
      const meshes = Array.from({ length: 10 }, () =>
        mesh(OPTIONS, hostOf, 1, [OWN_HOST, ...hostsFrom(1, 4)]),
      )
      await until('all have dialled', () => meshes.every(({ dials }) => dials.length >= 4))
      const firstHosts = meshes.map(({ dials }) => dials.slice(0, 4).map((address) => hostOf([address])))
      expect(firstHosts.map((each) => new Set(each).size)).toEqual(meshes.map(() => 4))
    })

    test('reports no failing dial when one of them is dead, as long as the cluster lists others', async () => {
      const [dead, ...alive] = hostsFrom(1, 3)
      const { made, book, join, dials } = mesh(OPTIONS, () => undefined, 1, [dead!, ...alive])
      await until('the dials fail', () => (made.dials()[0]?.failures ?? 0) > 0)
      join()
      listAt(book, alive)
      dials.length = 0
      await until('the dead one is dialled again', () => dials.length >= 2)
      expect(made.dials()).toEqual([])
    })

    test('dials an address again when another node than the listed one answers there', async () => {
      const [host] = hostsFrom(1, 1)
      const { made, book, join, connected } = mesh(OPTIONS, () => 'n2', 1, [host!])
      join()
      book.learn('n1', [`/ip4/${host}/tcp/7400`])
      made.scheduler.learn('n1')
      await until('the new node is found', () => connected.has('n2'))
    })
  })

  test('dials slowly in a large cluster when it already has a neighbour', async () => {
    useVirtualTime()
    const { learn, join, connected } = mesh({}, peerOf)
    join()
    for (const peer of peers(12)) learn(peer)
    // Each of the four dials starts at a random time within 3 s. Without a neighbour, each starts within 250 ms.
    await vi.advanceTimersByTimeAsync(1_400)
    expect(connected.size).toBe(0)
    await vi.advanceTimersByTimeAsync(200)
    expect(connected.size).toBe(4)
  })

  test('under load it adds one neighbour at a time, and waits longer for each dial', async () => {
    useVirtualTime()
    const { learn, join, load, dials, timeouts } = mesh({}, peerOf)
    load.stretch = 5
    join()
    for (const peer of peers(12)) learn(peer)
    while (timeouts.length === 0) await vi.advanceTimersByTimeAsync(100)
    // Each further neighbour waits for 4 × 1.5 s.
    await vi.advanceTimersByTimeAsync(5_800)
    expect(timeouts).toEqual([20_000])
    load.stretch = 1
    await vi.advanceTimersByTimeAsync(2_000)
    expect(dials).toHaveLength(4)
  })

  test('adds no further neighbour while other newcomers go first', async () => {
    useVirtualTime()
    const { learn, join, load, dials } = mesh({}, peerOf)
    load.untilCalmMs = 5_000
    join()
    for (const peer of peers(12)) learn(peer)
    await vi.advanceTimersByTimeAsync(30_000)
    expect(dials).toEqual([])
    load.untilCalmMs = 0
    await vi.advanceTimersByTimeAsync(2_000)
    expect(dials).toHaveLength(4)
  })

  test('dials quickly when it has lost its last neighbour', async () => {
    useVirtualTime()
    const { made, learn, join, leave, connected } = mesh({}, peerOf)
    join()
    for (const peer of peers(200)) learn(peer)
    // The mesh chooses the peers in the next turn of the event loop. It dials them within 15 s.
    await vi.advanceTimersByTimeAsync(1)
    leave()
    made.disconnected('seed', true)
    await vi.advanceTimersByTimeAsync(1_999)
    expect(connected.size).toBeGreaterThanOrEqual(4)
  })

  test('dials `largeDegree` peers of a large cluster, and replaces those that do not answer', async () => {
    const dead = new Set<string>()
    const { learn, connected, made } = mesh({ maxBackoffMs: 100 }, (addresses) => {
      const peer = peerOf(addresses)
      return dead.has(peer) ? undefined : peer
    })
    for (const peer of peers(200)) learn(peer)
    await until('the degree is reached', () => connected.size >= 4)
    const before = connected.size
    expect(before).toBeLessThanOrEqual(8)
    for (const peer of [...connected]) {
      dead.add(peer)
      connected.delete(peer)
      made.disconnected(peer, true)
    }
    await until('all are replaced', () => connected.size >= 4)
    expect([...connected].filter((peer) => dead.has(peer))).toEqual([])
    const from = performance.now()
    await until('300 ms have passed', () => performance.now() - from > 300)
    expect(connected.size).toBeLessThanOrEqual(8)
  })

  test('still dials a lost peer after another one took its place, because it may lead to the other side of a split', async () => {
    const dead = new Set<string>()
    const { made, book, learn, connected } = mesh({ maxBackoffMs: 100 }, (addresses) => {
      const peer = peerOf(addresses)
      return dead.has(peer) ? undefined : peer
    })
    for (const peer of peers(20)) learn(peer)
    await until('the degree is reached', () => connected.size >= 4)
    const [lost = ''] = connected
    book.addConnection({
      remotePeer: lost,
      remoteAddr: '/ip4/127.0.0.1/tcp/1',
      direction: 'outbound',
    } as never)
    dead.add(lost)
    connected.delete(lost)
    made.disconnected(lost, true)
    await until('it is replaced', () => connected.size >= 4)
    dead.delete(lost)
    await until('it is connected again', () => connected.has(lost))
  })

  test('reports when the cluster becomes large, and when it becomes small again', async () => {
    const { made, learn, sizes } = mesh({ fullMeshNodes: 8 }, () => undefined)
    for (const peer of peers(7)) learn(peer)
    await settle()
    expect(sizes).toEqual([])
    learn('n7')
    await expect.poll(() => sizes).toEqual(['large'])
    made.scheduler.forget('n3')
    await expect.poll(() => sizes).toEqual(['large', 'small'])
  })

  test('resets the back-off of all targets when the first neighbour connects', async () => {
    useVirtualTime()
    const { made, dials } = mesh({ join: ['127.0.0.1:1'] }, () => undefined)
    while (dials.length < 4) await vi.advanceTimersToNextTimerAsync()
    made.connected('n1', false)
    await vi.advanceTimersByTimeAsync(500)
    expect(dials).toHaveLength(4)
    made.connected('n1', true)
    // After four failures the back-off is two to four seconds.
    await vi.advanceTimersByTimeAsync(300)
    expect(dials).toHaveLength(5)
  })

  test('lists a connected seed of another cluster as failed, without another dial, until it becomes a neighbour', async () => {
    const seed = '127.0.0.1:1'
    const { made, dials, connected } = mesh({ join: [seed] }, () => 'n1')
    await until('the seed is connected', () => connected.has('n1'))
    // The mesh learns of the result one turn later.
    await until('no dial is planned', () => made.nameOf('n1') === seed)
    made.rejected('n1', 'another cluster')
    made.connected('n2', true)
    expect(made.dials()).toEqual([
      { where: seed, failures: 1, nextInMs: Infinity, lastFailure: 'refused: another cluster' },
    ])
    expect(dials).toHaveLength(1)
    made.connected('n1', false)
    expect(made.dials()).toEqual([])
  })

  test('dials a known seed by its node id', async () => {
    const answers: string[] = ['n1', 'n1']
    const { made, dials, connected } = mesh({ join: ['127.0.0.1:1'] }, () => answers.shift())
    await until('the seed is known', () => connected.has('n1'))
    connected.delete('n1')
    made.disconnected('n1', true)
    await until('the seed is dialled again', () => dials.length === 2)
    expect(dials).toEqual(['/ip4/127.0.0.1/tcp/1', '/ip4/127.0.0.1/tcp/1/p2p/n1'])
  })

  test('lets a peer with a lower id dial first, and dials it only after two seconds', async () => {
    useVirtualTime()
    const { learn, connected } = mesh({}, peerOf)
    learn('a1')
    learn('n1')
    await vi.advanceTimersByTimeAsync(1_000)
    expect([...connected]).toEqual(['n1'])
    await vi.advanceTimersByTimeAsync(900)
    expect([...connected]).toEqual(['n1'])
    await vi.advanceTimersByTimeAsync(2_100)
    expect([...connected]).toEqual(['n1', 'a1'])
  })

  test('stops dialling a forgotten peer', async () => {
    const { learn, made, dials } = mesh({ maxBackoffMs: 100 }, () => undefined)
    learn('n1')
    await until('the peer is dialled', () => dials.length >= 2)
    made.scheduler.forget('n1')
    const before = dials.length
    const from = performance.now()
    await until('400 ms have passed', () => performance.now() - from > 400)
    expect(dials.length).toBeLessThanOrEqual(before + 1)
  })
})

test('the back-off doubles from 500 ms to its maximum, and half of it is random', () => {
  const waits = (chance: number): number[] =>
    [1, 2, 3, 7, 8, 1_000].map((n) => jittered(backoff(500, 30_000, n - 1), chance))
  expect(waits(0)).toEqual([250, 500, 1_000, 15_000, 15_000, 15_000])
  expect(waits(1)).toEqual([500, 1_000, 2_000, 30_000, 30_000, 30_000])
})
