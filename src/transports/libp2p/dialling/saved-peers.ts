import { clearTimeout, performance, setTimeout } from '../../../base/timers.ts'
import { BoundedMap } from '../../../base/bounded-map.ts'
import type { NodeId } from '../../../core/frame.ts'
import type { DialState } from '../../../tracker/ports.ts'
import type { ResolvedMesh } from '../options.ts'
import { STATE_LIMITS, type KnownPeer } from '../storage/state-file.ts'
import { StateSaver } from '../storage/state-saver.ts'
import { endpointOf, multiaddrOf, type Endpoint } from '../addresses.ts'
import { backoffMs } from './backoff.ts'
import type { DialFailure, DialResult } from './dial-result.ts'
import type { PeerBook } from './peer-book.ts'

/**
 * Saved peers dialled at the same time. The mesh allows fewer, but dead peers cost no handshake. If all 256 peers of a
 * full file are silent except the last, that one is reached after 16 time-outs.
 */
const MAX_PARALLEL_DIALS = 16
/** The node with the higher id waits this long for the other node to dial first. This matters when both restart at once. */
const YIELD_MS = 300
const JITTER_MS = 250
/** Wait after too many dials of unproven addresses. */
const LATER_MS = 500
/** A peer is removed when it has been gone this long while this node had neighbours. Longer than any restart takes. */
const GIVE_UP_MS = 600_000

export interface SavedPeersPorts {
  readonly id: NodeId
  /** Tries the addresses in order until one answers. Never rejects. */
  dial(addresses: readonly string[], timeoutMs: number): Promise<DialResult>
  isConnected(peer: NodeId): boolean
  neighbours(): readonly NodeId[]
  isOwnEndpoint(endpoint: Endpoint): boolean
  /** A saved peer cannot be dialled, and this node has no neighbour. */
  dialFailed(peer: NodeId, failure: DialFailure, message: string): void
  /** The state file cannot be used. `cause` is a short id of the problem, `message` is for people. */
  fileFailed(cause: string, message: string): void
  fileWritten(): void
}

interface SavedPeer {
  readonly addresses: readonly string[]
  /** False after another node answered at these addresses: the next dial accepts any node id. */
  expectsId: boolean
  /** When the peer was found to be gone. */
  goneAt: number | undefined
  /** Failed dials in a row. */
  failures: number
  /** When the next dial is due. Infinity: the peer is not dialled. */
  nextAt: number
  isBusy: boolean
  lastFailure?: string
}

/**
 * Finds the cluster again after a restart, through the peers in the state file. Also decides which peers are saved there.
 *
 * It keeps peers that the cluster does not list: those read from the file, and those that left. Peers from the file are
 * dialled until this node has a neighbour, and now and then afterwards. Peers that left are only saved. A peer that has
 * been gone for `GIVE_UP_MS` is removed, but never while this node has no neighbour: then any of them may be the way back.
 */
export class SavedPeers {
  readonly #ports: SavedPeersPorts
  readonly #book: PeerBook
  readonly #options: ResolvedMesh
  readonly #saver: StateSaver
  /** Addresses that the mesh dials. */
  readonly #seeds: ReadonlySet<string>
  /** Addresses that the file had at the start. Undefined until it is read. */
  #loaded: ReadonlySet<string> | undefined
  readonly #peers = new BoundedMap<NodeId, SavedPeer>(2 * STATE_LIMITS.peers)
  /** Since when this node has a neighbour. Infinity: it has none. */
  #connectedSince = Infinity
  #timer: NodeJS.Timeout | undefined
  #isRunning = false
  #dialCount = 0
  /** No peer is dialled before this time. The peers keep their order, so each has its turn. */
  #pausedUntil = 0

  constructor(stateFile: string, ports: SavedPeersPorts, book: PeerBook, options: ResolvedMesh) {
    this.#ports = ports
    this.#book = book
    this.#options = options
    this.#seeds = new Set(options.join.filter((entry) => 'host' in entry).map(multiaddrOf))
    this.#saver = new StateSaver(stateFile, options.cluster, {
      peers: () => this.#peersToSave(),
      failed: (cause, message) => this.#ports.fileFailed(cause, message),
      written: () => this.#ports.fileWritten(),
    })
  }

  /** Reads the file and dials its peers in order. Never rejects. */
  async start(): Promise<void> {
    this.#isRunning = true
    const peers = await this.#saver.load()
    this.#loaded = new Set(peers.flatMap(({ addresses }) => addresses))
    const now = performance.now()
    for (const { id, addresses } of peers) {
      if (id !== this.#ports.id) this.#add(id, addresses, now + (this.#ports.id < id ? 0 : YIELD_MS))
    }
    if (this.#hasNeighbours()) this.connected()
    this.#schedule()
  }

  /** Stops dialling and saves the last changes. Call it before connections close. Never rejects. */
  async stop(): Promise<void> {
    if (!this.#isRunning) return
    this.#isRunning = false
    clearTimeout(this.#timer)
    await this.#saver.stop()
  }

  /** The cluster lists a peer, or lists it with other addresses. */
  learned(): void {
    this.#saver.changed()
  }

  /** A peer became a neighbour. Gossip will list the other nodes, so the remaining saved peers can wait. */
  connected(): void {
    this.#saver.changed()
    if (this.#connectedSince !== Infinity) return
    const now = performance.now()
    this.#connectedSince = now
    for (const peer of this.#peers.values()) peer.nextAt = Math.max(peer.nextAt, this.#idleDialAt(now))
    this.#schedule()
  }

  /** The last connection to a peer closed. A node without neighbours dials all saved peers again. */
  disconnected(id: NodeId): void {
    this.#saver.changed()
    const known = this.#peers.get(id)
    if (known !== undefined && known.nextAt !== Infinity) this.#failed(known)
    if (this.#connectedSince !== Infinity && !this.#hasNeighbours()) {
      this.#connectedSince = Infinity
      for (const peer of this.#peers.values()) {
        peer.failures = 0
        if (peer.nextAt !== Infinity) peer.nextAt = performance.now() + JITTER_MS * (1 + Math.random())
      }
    }
    this.#schedule()
  }

  /** The cluster no longer lists a peer. Call it before the peer is removed from the book. */
  forgotten(id: NodeId): void {
    this.#saver.changed()
    const addresses = this.#book.addresses(id)
    if (!this.#book.isLearned(id) || addresses.length === 0) return
    this.#add(id, addresses, Infinity).goneAt = performance.now()
  }

  /** Whether a multiaddr comes from the file. */
  wasLoaded(address: string): boolean {
    return this.#loaded?.has(address) ?? false
  }

  /** Whether the file may still lead to a node. */
  get hasUntried(): boolean {
    const isUntried = ({ failures, addresses }: SavedPeer): boolean =>
      failures === 0 && addresses.some((address) => !this.#seeds.has(address))
    return this.#loaded === undefined || [...this.#peers.values()].some(isUntried)
  }

  /** Saved peers whose last dials failed. */
  dials(): readonly DialState[] {
    return [...this.#peers].flatMap(([where, { failures, nextAt, lastFailure }]) =>
      failures === 0 ? [] : [{ where, failures, nextInMs: nextAt - performance.now(), lastFailure }],
    )
  }

  #add(id: NodeId, addresses: readonly string[], nextAt: number): SavedPeer {
    const peer = { addresses, expectsId: true, goneAt: undefined, failures: 0, nextAt, isBusy: false }
    this.#peers.set(id, peer)
    return peer
  }

  /**
   * The peers to save, most useful first: neighbours, other peers that the cluster lists, peers that left (the latest
   * first), peers read from the file.
   */
  #peersToSave(): readonly KnownPeer[] {
    this.#prune()
    const saved = [...this.#peers]
    const left = saved.filter(([, { nextAt }]) => nextAt === Infinity).reverse()
    const read = saved.filter(([, { nextAt }]) => nextAt !== Infinity)
    const neighbours = [...this.#ports.neighbours()].sort()
    const addressesOf = new Map<NodeId, readonly string[]>()
    for (const id of [...neighbours, ...this.#book.learnedPeers().sort()]) {
      addressesOf.set(id, this.#book.addresses(id))
    }
    // The file may know the address of a neighbour that has not announced one yet.
    for (const [id, { addresses }] of [...left, ...read]) {
      if ((addressesOf.get(id) ?? []).length === 0) addressesOf.set(id, addresses)
    }
    return [...addressesOf].map(([id, addresses]) => ({ id, addresses }))
  }

  #hasNeighbours(): boolean {
    return this.#ports.neighbours().length > 0
  }

  /** Removes peers that the cluster lists, peers whose addresses now belong to neighbours, and peers gone for too long. */
  #prune(): void {
    const now = performance.now()
    const neighbours = this.#ports.neighbours()
    const owners = new Map(
      neighbours.flatMap((id) => this.#book.addresses(id).map((at) => [at, id] as const)),
    )
    for (const [id, { addresses, goneAt = Infinity }] of this.#peers) {
      const isGivenUp = neighbours.length > 0 && now - Math.max(goneAt, this.#connectedSince) >= GIVE_UP_MS
      const isReplaced = addresses.every((at) => (owners.get(at) ?? id) !== id)
      if (isGivenUp || isReplaced || this.#book.isLearned(id)) this.#peers.delete(id)
    }
  }

  /** When to dial while this node has neighbours: after the longest back-off, spread at random. */
  #idleDialAt(now: number): number {
    return now + this.#options.maxBackoffMs * (0.5 + Math.random() / 2)
  }

  /** Sets the timer to the next dial that is due. */
  #schedule(): void {
    clearTimeout(this.#timer)
    if (!this.#isRunning || this.#dialCount >= MAX_PARALLEL_DIALS) return
    let next = Infinity
    for (const { isBusy, nextAt } of this.#peers.values()) if (!isBusy) next = Math.min(next, nextAt)
    if (next === Infinity) return
    this.#timer = setTimeout(
      () => this.#dialDue(),
      Math.max(0, Math.max(next, this.#pausedUntil) - performance.now()),
    )
    this.#timer.unref()
  }

  #dialDue(): void {
    this.#prune()
    const now = performance.now()
    const due = [...this.#peers].filter(([, { isBusy, nextAt }]) => !isBusy && nextAt <= now)
    // Longest wait first. Otherwise failing peers would be dialled again before others are dialled at all.
    due.sort(([, a], [, b]) => a.nextAt - b.nextAt)
    for (const [id, peer] of due.slice(0, MAX_PARALLEL_DIALS - this.#dialCount)) void this.#attempt(id, peer)
    this.#schedule()
  }

  async #attempt(id: NodeId, peer: SavedPeer): Promise<void> {
    this.#dialCount++
    peer.isBusy = true
    const outcome = await this.#dial(id, peer)
    peer.isBusy = false
    this.#dialCount--
    if (!this.#isRunning) return
    if (outcome === 'failed') this.#failed(peer)
    else if (outcome === 'later') this.#pausedUntil = performance.now() + LATER_MS
    else {
      peer.failures = 0
      peer.goneAt = undefined
      peer.nextAt = this.#idleDialAt(performance.now())
    }
    this.#schedule()
  }

  #failed(peer: SavedPeer): void {
    const now = performance.now()
    const { maxBackoffMs } = this.#options
    peer.failures++
    peer.goneAt ??= now
    const waitMs = backoffMs(peer.failures, maxBackoffMs, Math.random())
    peer.nextAt = this.#hasNeighbours() ? this.#idleDialAt(now) : now + waitMs
  }

  /**
   * `connected`: to the peer, or to another node at its addresses. `later`: this node has dialled too many unproven
   * addresses, so it did not try.
   */
  async #dial(id: NodeId, peer: SavedPeer): Promise<'connected' | 'failed' | 'later'> {
    const endpoints = peer.addresses.map(endpointOf).filter((endpoint) => endpoint !== undefined)
    const candidates = [id, ...endpoints.flatMap((endpoint) => this.#book.peersAt(endpoint))]
    if (candidates.some((other) => this.#ports.isConnected(other))) return 'connected'
    // The mesh dials the seeds.
    const dialable = endpoints.filter(
      (endpoint) => !this.#seeds.has(multiaddrOf(endpoint)) && !this.#ports.isOwnEndpoint(endpoint),
    )
    const allowed = this.#book.takeAddresses(id, dialable.map(multiaddrOf))
    if (allowed === undefined) return 'later'
    if (allowed.length === 0) return 'failed'
    const identity = peer.expectsId ? `/p2p/${id}` : ''
    const addresses = allowed.map((address) => `${address}${identity}`)
    const result = await this.#ports.dial(addresses, this.#options.dialTimeoutMs)
    if (result.ok || this.#ports.isConnected(id)) return 'connected'
    peer.lastFailure = `${result.failure}: ${result.message}`
    if (result.failure === 'other-identity' && peer.expectsId) {
      // The node restarted with another id.
      peer.expectsId = false
      peer.failures = 0
    } else if (!this.#hasNeighbours()) this.#ports.dialFailed(id, result.failure, result.message)
    return 'failed'
  }
}
