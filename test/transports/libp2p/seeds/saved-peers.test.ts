import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { NO_LOAD } from '../../../../src/base/time/load.ts'
import type { NodeId } from '../../../../src/core/frame.ts'
import type { DialResult } from '../../../../src/transports/libp2p/dial-result.ts'
import { mayDial } from '../../../../src/transports/libp2p/dialling/address-kind.ts'
import { resolveMeshOptions } from '../../../../src/transports/libp2p/options.ts'
import { PeerBook } from '../../../../src/transports/libp2p/dialling/peer-book.ts'
import { SavedPeers } from '../../../../src/transports/libp2p/seeds/saved-peers.ts'
import { ProblemReports } from '../../../../src/transports/libp2p/problem-reports.ts'
import {
  decodeState,
  encodeState,
  type KnownPeer,
} from '../../../../src/transports/libp2p/storage/state-file.ts'
import { systemClock, systemRandom } from '../../../../src/base/time/system.ts'
import { DialScheduler } from '../../../../src/transports/shared/dial-scheduler.ts'
import { DIAL_DEFAULTS, FIRST_BACKOFF_MS } from '../../../../src/transports/shared/settings.ts'
import { fakePeers } from '../storage/state-peers.ts'

let folder = ''
let file = ''
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'rollcall-saved-peers-'))
  file = join(folder, 'state')
  vi.useFakeTimers({
    toFake: ['setTimeout', 'clearTimeout', 'setImmediate', 'clearImmediate', 'performance'],
  })
})
afterEach(async () => {
  vi.useRealTimers()
  await rm(folder, { recursive: true, force: true })
})

const MINUTE_MS = 60_000
const REFUSED: DialResult = { ok: false, failure: 'unreachable', message: 'refused' }

/** The node around `SavedPeers`: its neighbours, the addresses it dials, and the results of those dials. */
class FakeNode {
  readonly book: PeerBook
  readonly dials: string[] = []
  readonly failedDials: NodeId[] = []
  readonly problems: string[] = []
  failedWrites = 0
  neighbours: NodeId[] = []
  answer: (address: string) => DialResult | Promise<DialResult> = () => REFUSED
  readonly scheduler: DialScheduler
  readonly savedPeers: SavedPeers
  readonly #reports = new ProblemReports((where, { code }) => this.problems.push(`${where} ${code}`))

  constructor(join: readonly string[] = [], id = '12D3KooWself', book = new PeerBook()) {
    this.book = book
    this.scheduler = new DialScheduler({
      ...DIAL_DEFAULTS,
      id,
      clock: systemClock,
      random: systemRandom,
      firstBackoffMs: FIRST_BACKOFF_MS,
      isConnected: (peer) => this.neighbours.includes(peer),
      wasConnected: () => false,
      hasNeighbours: () => this.neighbours.length > 0,
      load: () => NO_LOAD,
      dialPeer: () => Promise.resolve({ outcome: 'settled' }),
      resized: () => undefined,
      seedsChanged: () => undefined,
    })
    onTestFinished(() => this.scheduler.stop())
    this.savedPeers = new SavedPeers(
      file,
      {
        id,
        scheduler: this.scheduler,
        dial: async (addresses) => {
          this.dials.push(...addresses)
          return await this.answer(addresses[0] ?? '')
        },
        isConnected: (peer) => this.neighbours.includes(peer),
        neighbours: () => this.neighbours,
        isOwnEndpoint: ({ port }) => port === 9,
        dialFailed: (peer) => this.failedDials.push(peer),
        fileFailed: (cause, message) => {
          this.failedWrites++
          this.#reports.report(file, cause, 'ROLLCALL_STATE_FILE', message)
        },
        fileWritten: () => this.#reports.clear(file),
      },
      this.book,
      resolveMeshOptions({ join }),
    )
  }

  connect({ id, addresses }: KnownPeer): void {
    this.book.learn(id, addresses)
    this.neighbours = [...this.neighbours, id]
    this.scheduler.connected([], this.neighbours.length === 1)
    this.savedPeers.changed()
  }

  disconnect({ id }: KnownPeer): void {
    this.neighbours = this.neighbours.filter((each) => each !== id)
    this.scheduler.disconnected([], true)
    this.savedPeers.disconnected(id)
  }

  /** Stops the node and returns the peers in its state file. */
  async stopAndRead(): Promise<readonly KnownPeer[]> {
    const stopping = this.savedPeers.stop()
    await settle()
    await stopping
    return readPeers()
  }
}

const readPeers = async (): Promise<readonly KnownPeer[]> =>
  decodeState('rollcall', await readFile(file, 'utf8')) as readonly KnownPeer[]

const { setTimeout: realTimeout } = globalThis
const realNow = performance.now.bind(performance)

/** Gives the disk some real time to finish its work, because the timers of the test are fake. */
const settle = (): Promise<void> => new Promise((resolve) => realTimeout(resolve, 2))

/** Waits until `holds` is true for the peers in the state file. The file may not exist yet. */
async function untilSaved(what: string, holds: (peers: readonly KnownPeer[]) => boolean): Promise<void> {
  const deadline = realNow() + 10_000
  for (;;) {
    // Windows cannot replace an open file, so constant reads would use up all attempts of a write.
    const isWriting = (await readdir(dirname(file))).some((name) => name.endsWith('.tmp'))
    const peers = isWriting ? [] : await readPeers().catch(() => [])
    if (!isWriting && holds(peers)) return
    if (realNow() > deadline) throw new Error(`the file must have ${what}, not ${JSON.stringify(peers)}`)
    await settle()
  }
}

const advance = async (ms: number): Promise<void> => {
  await vi.advanceTimersByTimeAsync(ms)
  await settle()
}

async function startWith(
  peers: readonly KnownPeer[],
  join?: readonly string[],
  book?: PeerBook,
): Promise<FakeNode> {
  await writeFile(file, encodeState('rollcall', peers))
  const node = new FakeNode(join, undefined, book)
  await node.savedPeers.start()
  return node
}

/** Fake peers, each with an address of its own. */
const createPeers = async (count: number): Promise<KnownPeer[]> =>
  (await fakePeers(count)).map(({ id }, n) => ({
    id,
    addresses: [`/ip4/10.0.${n >> 8}.${n & 255}/tcp/7400`],
  }))

describe('dialling saved peers', () => {
  test('dials all peers of the file with a growing back-off, and reports failures while it has no neighbour', async () => {
    const peers = await createPeers(3)
    const node = await startWith(peers)
    await advance(400)
    expect(node.dials.sort()).toEqual(peers.map(({ id, addresses }) => `${addresses[0]!}/p2p/${id}`).sort())
    expect(node.failedDials.sort()).toEqual(peers.map(({ id }) => id).sort())
    await advance(5_000)
    const early = node.dials.length
    expect(early).toBeGreaterThanOrEqual(9)
    await advance(10 * MINUTE_MS)
    // By then each back-off is at least half of `maxBackoffMs` (30 s).
    expect(node.dials.length - early).toBeGreaterThan(3 * 19)
    expect(node.dials.length - early).toBeLessThan(3 * 42)
    await node.stopAndRead()
  })

  test('dials at most sixteen peers at once, and tries all of them even if none of them answers', async () => {
    const peers = await createPeers(100)
    const node = await startWith(peers)
    let open = 0
    let most = 0
    node.answer = async () => {
      most = Math.max(most, ++open)
      await new Promise((resolve) => setTimeout(resolve, 5_000))
      open--
      return REFUSED
    }
    await advance(7 * 5_000 + 400)
    expect(most).toBe(16)
    expect(new Set(node.dials).size).toBe(100)
    await node.stopAndRead()
  })

  test('limits how many saved addresses it dials per second', async () => {
    const node = await startWith(await createPeers(256))
    await advance(1_000)
    const early = node.dials.length
    expect(early).toBeGreaterThanOrEqual(100)
    expect(early).toBeLessThanOrEqual(100 + 50)
    await advance(9_000)
    // What the first second left unused counts later.
    expect(node.dials.length).toBeLessThanOrEqual(100 + 10 * 50 + 1)
    expect(new Set(node.dials).size).toBe(256)
    await node.stopAndRead()
  })

  test('does not dial addresses such as loopback, which lead to another machine on each host', async () => {
    const [peer] = (await createPeers(1)) as [KnownPeer]
    const local = { id: peer.id, addresses: ['/ip4/127.0.0.1/tcp/22', ...peer.addresses] }
    const node = await startWith(
      [local],
      [],
      new PeerBook((host) => mayDial(host, ['/ip4/10.0.0.1/tcp/7400'])),
    )
    await advance(2_000)
    expect(new Set(node.dials)).toEqual(new Set([`${peer.addresses[0]!}/p2p/${peer.id}`]))
    await node.stopAndRead()
  })

  test('does not dial this node, its own addresses or those of seeds', async () => {
    const [self, seed, mine, other] = (await createPeers(4)) as [KnownPeer, KnownPeer, KnownPeer, KnownPeer]
    const own = { ...mine, addresses: ['/ip4/10.0.0.1/tcp/9', mine.addresses[0]!] }
    await writeFile(file, encodeState('rollcall', [self, seed, own, other]))
    const node = new FakeNode([seed.addresses[0]!], self.id)
    await node.savedPeers.start()
    await advance(400)
    expect(node.dials).not.toContain(`${seed.addresses[0]!}/p2p/${seed.id}`)
    expect(node.dials).not.toContain(`/ip4/10.0.0.1/tcp/9/p2p/${mine.id}`)
    expect(node.dials.some((address) => address.includes(self.id))).toBe(false)
    expect(node.dials).toContain(`${mine.addresses[0]!}/p2p/${mine.id}`)
    await node.stopAndRead()
  })

  test('accepts a new node at the address of an old one, and replaces the old one in the file', async () => {
    const [old, fresh] = (await createPeers(2)) as [KnownPeer, KnownPeer]
    const oldAddress = old.addresses[0]!
    const node = await startWith([old])
    node.answer = (address) =>
      address === oldAddress
        ? { ok: true, peer: fresh.id }
        : { ok: false, failure: 'other-identity', message: `${fresh.id} is there` }
    await advance(2_000)
    expect(node.dials.slice(0, 2)).toEqual([`${oldAddress}/p2p/${old.id}`, oldAddress])
    expect(node.failedDials).toEqual([])
    node.connect({ id: fresh.id, addresses: [oldAddress] })
    expect(await node.stopAndRead()).toEqual([{ id: fresh.id, addresses: [oldAddress] }])
  })

  test('slows down when it has a neighbour, and dials at once when it loses the last one', async () => {
    const [neighbour, ...rest] = (await createPeers(4)) as [KnownPeer, ...KnownPeer[]]
    const node = await startWith(rest)
    await advance(2_000)
    node.connect(neighbour)
    node.dials.length = 0
    node.failedDials.length = 0
    await advance(14_000)
    expect(node.dials).toEqual([])
    await advance(3 * MINUTE_MS)
    expect(new Set(node.dials).size).toBe(3)
    expect(node.failedDials).toEqual([])
    node.dials.length = 0
    node.disconnect(neighbour)
    await advance(1_000)
    expect(new Set(node.dials).size).toBe(3)
    await node.stopAndRead()
  })

  test('does not dial peers that the cluster lists, because the mesh dials them', async () => {
    const [a, b] = (await createPeers(2)) as [KnownPeer, KnownPeer]
    const node = await startWith([a, b])
    node.book.learn(a.id, a.addresses)
    await advance(MINUTE_MS)
    expect(node.dials.some((address) => address.includes(a.id))).toBe(false)
    expect((await node.stopAndRead()).map(({ id }) => id)).toEqual([a.id, b.id])
  })
})

describe('saved peers', () => {
  test('keep their order in the file while all of them are dead', async () => {
    const peers = await createPeers(5)
    const node = await startWith(peers)
    await advance(60 * MINUTE_MS)
    expect(await node.stopAndRead()).toEqual(peers)
  })

  test('are removed when they stay dead for ten minutes while the node has a neighbour', async () => {
    const [neighbour, ...dead] = (await createPeers(4)) as [KnownPeer, ...KnownPeer[]]
    const node = await startWith(dead)
    await advance(60 * MINUTE_MS)
    node.connect(neighbour)
    await advance(9 * MINUTE_MS)
    const all = [neighbour, ...dead]
    await untilSaved('all four', (peers) => peers.length === 4)
    expect(new Set(await readPeers())).toEqual(new Set(all))
    await advance(2 * MINUTE_MS)
    expect(await node.stopAndRead()).toEqual([neighbour])
  })

  test('include peers that left, the latest first, until the node has had a neighbour for ten minutes', async () => {
    const [a, b, c] = (await createPeers(3)) as [KnownPeer, KnownPeer, KnownPeer]
    const node = await startWith([])
    const leave = (peer: KnownPeer): void => {
      node.disconnect(peer)
      node.savedPeers.forgotten(peer.id)
      node.book.forget(peer.id)
    }
    for (const peer of [a, b]) node.connect(peer)
    for (const peer of [a, b]) leave(peer)
    await advance(60 * MINUTE_MS)
    await untilSaved('both', (peers) => peers.length === 2)
    expect(await readPeers()).toEqual([b, a])
    expect(node.dials).toEqual([])
    node.connect(c)
    await advance(11 * MINUTE_MS)
    expect(await node.stopAndRead()).toEqual([c])
  })

  test('are limited to 256, neighbours first', async () => {
    const all = await createPeers(700)
    const node = await startWith(all.slice(0, 256))
    const [neighbour] = all.slice(-1) as [KnownPeer]
    node.connect(neighbour)
    for (const { id, addresses } of all.slice(256, 699)) node.book.learn(id, addresses)
    for (const { id } of all.slice(256, 699)) {
      node.savedPeers.forgotten(id)
      node.book.forget(id)
    }
    const kept = await node.stopAndRead()
    expect(kept).toHaveLength(256)
    expect(kept[0]).toEqual(neighbour)
    expect(kept[1]).toEqual(all[698])
  })
})

describe('writing the state file', () => {
  test('writes one second after the first change, at most every ten seconds, and only changes', async () => {
    const peers = await createPeers(20)
    const node = await startWith([])
    node.connect(peers[0]!)
    await advance(900)
    expect(await readPeers()).toEqual([])
    await advance(200)
    await untilSaved('one', (kept) => kept.length === 1)
    for (const peer of peers.slice(1, 10)) {
      node.connect(peer)
      await advance(1_000)
      expect(await readPeers()).toHaveLength(1)
    }
    await advance(1_500)
    await untilSaved('ten', (kept) => kept.length === 10)
    node.connect(peers[10]!)
    await advance(5_000)
    expect(await readPeers()).toHaveLength(10)
    await advance(5_500)
    await untilSaved('eleven', (kept) => kept.length === 11)
    // Without a change, a deleted file is not written again.
    await rm(file)
    node.savedPeers.changed()
    await advance(11_000)
    node.savedPeers.changed()
    await advance(11_000)
    await expect(node.stopAndRead()).rejects.toThrow('ENOENT')
  })

  test('never writes before it has read the file, so that an early stop loses nothing', async () => {
    const peers = await createPeers(3)
    await writeFile(file, encodeState('rollcall', peers))
    const node = new FakeNode()
    const starting = node.savedPeers.start()
    node.connect((await createPeers(1))[0]!)
    await Promise.all([starting, node.savedPeers.stop(), settle()])
    expect(await readPeers()).toEqual(peers)
  })

  test('reports a failed write once, retries, and reports again only after a successful write', async () => {
    const peers = await createPeers(20)
    const none = join(folder, 'none')
    file = join(none, 'state')
    const node = new FakeNode()
    await node.savedPeers.start()
    const failToSave = async (some: readonly KnownPeer[]): Promise<void> => {
      for (const peer of some) {
        const before = node.failedWrites
        node.connect(peer)
        await advance(11_000)
        while (node.failedWrites === before) await settle()
      }
    }
    await failToSave(peers.slice(0, 4))
    expect(node.problems).toEqual([`${file} ROLLCALL_STATE_FILE`])
    await mkdir(none)
    node.connect(peers[4]!)
    await advance(11_000)
    await untilSaved('all five', (kept) => kept.length === 5)
    await rm(none, { recursive: true })
    await failToSave(peers.slice(5, 8))
    expect(node.problems).toHaveLength(2)
    await node.savedPeers.stop()
  })
})
