import { backgroundClock, systemClock, systemRandom } from '../../../base/time/system.ts'
import type { NodeId } from '../../../core/frame.ts'
import type { DialState } from '../../../tracker/ports.ts'
import { DialScheduler } from '../../shared/dial-scheduler.ts'
import { dialStretch, FIRST_BACKOFF_MS } from '../../shared/settings.ts'
import type { Attempt, Target } from '../../shared/target.ts'
import { failureText } from '../dial-result.ts'
import type { PeerBook } from '../dialling/peer-book.ts'
import type { ResolvedMesh } from '../options.ts'
import type { MeshNode } from './mesh-node.ts'
import { Seeds } from '../seeds/seeds.ts'

/** Dials seeds and known peers when the scheduler says so, and reports the failures. */
export class Mesh {
  readonly scheduler: DialScheduler
  readonly seeds: Seeds
  readonly #node: MeshNode
  readonly #book: PeerBook
  readonly #options: ResolvedMesh

  constructor(node: MeshNode, book: PeerBook, options: ResolvedMesh) {
    this.#node = node
    this.#book = book
    this.#options = options
    this.scheduler = new DialScheduler({
      ...options,
      id: node.id,
      // An immediate in the background would wait until something else wakes the event loop.
      clock: {
        ...systemClock,
        setTimer: (run, ms) => (ms > 0 ? backgroundClock : systemClock).setTimer(run, ms),
      },
      random: systemRandom,
      firstBackoffMs: FIRST_BACKOFF_MS,
      isBorrowed: node.isBorrowed,
      load: node.load,
      isConnected: (peer) => node.isConnected(peer),
      wasConnected: (peer) => book.wasConnected(peer),
      hasNeighbours: () => node.hasNeighbours(),
      seedsOf: (peer) => this.seeds.seedsOf(peer),
      dialPeer: (peer) => this.#dialPeer(peer),
      resized: (isLarge) => node.resized(isLarge),
      seedsChanged: node.seedsChanged,
    })
    this.seeds = new Seeds(node, book, options, (peer) => {
      const { failures = 0, isPurged = false } = this.scheduler.peer(peer) ?? {}
      return failures > 0 || isPurged
    })
  }

  start(): void {
    this.seeds.start()
    for (const seed of this.seeds.all) this.scheduler.add(seed)
  }

  stop(): void {
    this.seeds.stop()
    this.scheduler.stop()
  }

  /**
   * A peer became a neighbour.
   *
   * @param isFirst - whether it is the only neighbour
   */
  connected(id: NodeId, isFirst: boolean): void {
    for (const where of [id, ...this.seeds.addressesOf(id)]) this.#node.clearProblems(where)
    this.scheduler.connected(this.#targetsOf(id), isFirst)
  }

  /** A connected peer is not a member of this cluster. The connection stays open, because the peer may still join. */
  rejected(id: NodeId, reason: string): void {
    this.scheduler.rejected(this.#targetsOf(id), failureText('refused', reason))
  }

  /**
   * The last connection to a peer closed.
   *
   * @param reason - why the peer was not a neighbour
   */
  disconnected(
    id: NodeId,
    wasNeighbour: boolean,
    reason = 'the connection closed before the peer joined the cluster',
  ): void {
    const targets = this.#targetsOf(id)
    this.scheduler.disconnected(targets, wasNeighbour, failureText('refused', reason))
    for (const target of wasNeighbour ? [] : targets) {
      // One early close is normal: two nodes dialled each other, or the peer was stopping.
      if (target.failures < 2 || target.isPurged === true) continue
      for (const where of target.kind === 'peer' ? [id] : this.seeds.addressesOf(id))
        this.#node.dialFailed(where, 'refused', reason)
    }
  }

  /** The seed address at which a peer answered, or its id. Users know a seed by its address. */
  nameOf(id: NodeId): string {
    return this.seeds.addressesOf(id)[0] ?? id
  }

  dials(): readonly DialState[] {
    return this.scheduler.dials((target) => this.seeds.all.find((seed) => seed === target)?.peers.size === 0)
  }

  #targetsOf(id: NodeId): readonly Target[] {
    return [...this.seeds.seedsOf(id), this.scheduler.peer(id) ?? []].flat()
  }

  async #dialPeer(peer: Target): Promise<Attempt> {
    const id = peer.where
    if (this.#node.isConnected(id)) return { outcome: 'settled' }
    const known = this.#book.takeAddresses(id)
    if (known === undefined) return { outcome: 'later' }
    if (known.length === 0) return { outcome: 'failed' }
    // A seed dial has no node id, so libp2p would not notice that both dials go to the same node.
    if (this.seeds.isDialling(known)) return { outcome: 'failed' }
    const addresses = known.map((address) => `${address}/p2p/${id}`)
    const result = await this.#node.dial(
      addresses,
      this.#options.dialTimeoutMs * dialStretch(1, this.#node.load()),
    )
    const isSlow = !result.ok && result.isSlow === true
    if (result.ok || this.#node.isConnected(id)) return { outcome: 'settled', isSlow }
    if (peer.isPurged !== true) this.#node.dialFailed(id, result.failure, result.message)
    // That checks the addresses with a further dial. Of a purged node that is silent, it would show nothing new.
    if (peer.isPurged !== true || result.isRefused === true || result.failure === 'other-identity')
      this.#node.peerUnreachable(id)
    return { outcome: 'failed', failure: failureText(result.failure, result.message), isSlow }
  }
}
