import { compareHeads, type Head, type NodeId } from '../../core/frame.ts'
import { awaitsFirstSync } from '../../core/knowledge/needs.ts'
import { MAX_WAIT_MS, type Outcome } from '../../core/knowledge/state.ts'
import { NO_HEAD } from '../../core/owner-state.ts'
import type { KnownNodes } from '../membership/known-nodes.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { PeerReports } from '../sync/peer-reports.ts'
import type { NodeKnowledge } from './knowledge.ts'
import type { Waits } from './waits.ts'

/** Gossip gets this time to reach a neighbour before a sync asks it. The pause then doubles, ms. */
const FIRST_ASK_MS = 20
/** Time for gossip to reach the nodes that are no neighbours, ms. */
const RELAY_MS = 500
/** The same, counted from the first sync. Neighbours may not forward for a new node yet, but within this time it has dialled the others. */
const FIRST_RELAY_MS = 2_500

export interface DeliveryParts {
  readonly known: KnownNodes
  readonly knowledge: NodeKnowledge
  readonly waits: Waits
  readonly peerReports: PeerReports
  readonly flush: () => void
  readonly syncWith: (peer: NodeId) => void
  /** Asks all nodes for a beat that repeats a new number. */
  readonly challengeAll: () => void
}

/**
 * Waits until other nodes have the writes of this one. That is `proven` if each node has shown them in a sync, and `assumed` if the
 * neighbours have, and gossip has had its time. Only `hold` needs proof. The other callers accept each outcome.
 */
export class Deliveries {
  readonly #options: ResolvedTrackerOptions
  readonly #parts: DeliveryParts
  /** For each open challenge: when it was sent, and who has answered. */
  readonly #challenges = new Set<{ readonly at: number; readonly answered: Set<NodeId> }>()

  constructor(options: ResolvedTrackerOptions, parts: DeliveryParts) {
    this.#options = options
    this.#parts = parts
  }

  /** Sends the writes once the node has had its first sync and `isWritten` returns true. Then waits until the other nodes have them. */
  announced(isWritten: () => boolean): Promise<Outcome> {
    let arrival: (() => Outcome | undefined) | undefined
    return this.#parts.waits.until(() => {
      if (arrival === undefined && !awaitsFirstSync(this.#parts.knowledge.state) && isWritten())
        arrival = this.#send()
      return arrival?.()
    })
  }

  /**
   * Sends the writes, and waits as `announced` does, or until `isLost`. Resolves with true if a sync has shown that another node has them, or
   * if none is up. One is enough: it passes them on, and one broken neighbour must not hold up every start.
   */
  async delivered(isLost: () => boolean): Promise<boolean> {
    const head = this.#ownHead
    const isShown = (others = this.#nodesThatAreUp): boolean =>
      others.length === 0 || others.some((node) => this.#hasShown(node, head))
    let arrival: (() => Outcome | undefined) | undefined
    await this.#parts.waits.until(() => {
      const outcome = isLost() ? 'timed-out' : (arrival ??= this.#send())()
      return outcome === 'timed-out' || (outcome !== undefined && isShown()) ? outcome : undefined
    })
    return !isLost() && isShown()
  }

  /** Also waits until this node has the writes of its neighbours. */
  async exchanged(): Promise<Outcome> {
    const { known, waits } = this.#parts
    const outcome = await this.announced(() => true)
    const isBehind = (): boolean => this.#options.transport.neighbours().some((peer) => known.isBehind(peer))
    return waits.until(() => (isBehind() ? undefined : outcome))
  }

  /**
   * Waits until this node has the present writes of each node that is up and not suspected. Unless an exchange proves that, or
   * `isNeeded` turns false, it challenges all nodes. Resolves with those that have not answered within 5 s.
   */
  async heardFromAll(isNeeded: () => boolean): Promise<NodeId[]> {
    const { known, waits, challengeAll } = this.#parts
    const { clock } = this.#options
    const [head, endsAt] = [this.#ownHead, clock.now() + MAX_WAIT_MS]
    await this.exchanged()
    const challenge = { at: clock.now(), answered: new Set<NodeId>() }
    const hasAnswered = (node: NodeId): boolean => challenge.answered.has(node) || this.#hasShown(node, head)
    const isSilent = (node: NodeId): boolean =>
      known.suspicions.of(node) === undefined && (!hasAnswered(node) || known.isBehind(node))
    const silent = (): NodeId[] =>
      isNeeded() && !waits.isClosed ? this.#nodesThatAreUp.filter(isSilent) : []
    if (challenge.at >= endsAt) return silent()
    this.#challenges.add(challenge)
    if (!silent().every(hasAnswered)) challengeAll()
    await waits.until(() => (silent().length === 0 ? 'proven' : undefined), Math.ceil(endsAt - challenge.at))
    this.#challenges.delete(challenge)
    return silent()
  }

  /** A node has answered a challenge that was sent at this time. */
  answered(node: NodeId, sentAt: number): void {
    for (const { at, answered } of this.#challenges) if (sentAt >= at) answered.add(node)
  }

  /**
   * Whether a sync has shown that `node` has this node's writes up to `head`. If `node` is neither a neighbour nor suspected, it is enough
   * that any neighbour has them, because that one can pass them on.
   */
  hasReached(node: NodeId, head: Head): boolean {
    const neighbours = this.#options.transport.neighbours()
    const hasShown = (peer: NodeId): boolean => this.#hasShown(peer, head)
    const isFar = !neighbours.includes(node) && this.#parts.known.suspicions.of(node) === undefined
    return hasShown(node) || (isFar && neighbours.some(hasShown))
  }

  /** Returns a function that says whether the writes have arrived. A neighbour shows that by its heads in a sync. */
  #send(): () => Outcome | undefined {
    const { clock, transport } = this.#options
    const { known, knowledge, waits, syncWith, flush } = this.#parts
    flush()
    const [head, sentAt] = [this.#ownHead, clock.now()]
    const relayedAt = Math.max(sentAt + RELAY_MS, (knowledge.state.firstSyncAt ?? sentAt) + FIRST_RELAY_MS)
    const asks = new Map<NodeId, { at: number; pauseMs: number }>()
    const isAwaited = (node: NodeId): boolean =>
      known.membership.get(node)?.status !== 'down' &&
      known.suspicions.of(node) === undefined &&
      !this.#hasShown(node, head)
    return () => {
      const [now, neighbours] = [clock.now(), transport.neighbours().filter(isAwaited)]
      for (const peer of neighbours) {
        const ask = asks.getOrInsert(peer, { at: sentAt + FIRST_ASK_MS, pauseMs: FIRST_ASK_MS / 2 })
        if (now >= ask.at) {
          ask.at = now + (ask.pauseMs *= 2)
          syncWith(peer)
        }
        waits.wake(ask.at)
      }
      if (neighbours.length > 0) return undefined
      if (![...known.membership.all()].some(({ node }) => isAwaited(node))) return 'proven'
      if (now < relayedAt) waits.wake(relayedAt)
      return now < relayedAt ? undefined : 'assumed'
    }
  }

  #hasShown(node: NodeId, head: Head): boolean {
    return compareHeads(this.#parts.peerReports.get(node)?.head ?? NO_HEAD, head) >= 0
  }

  get #nodesThatAreUp(): NodeId[] {
    return [...this.#parts.known.membership.all()].flatMap(({ node, status }) =>
      status === 'up' ? node : [],
    )
  }

  get #ownHead(): Head {
    const { incarnation, version } = this.#parts.known.replica.head(this.#options.transport.id) ?? NO_HEAD
    return { incarnation, version }
  }
}
