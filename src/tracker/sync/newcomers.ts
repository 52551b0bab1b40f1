import type { NodeId } from '../../core/frame.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'

/** More than the usual number of neighbours, which is about eight. */
const MANY = 12
/** A neighbour is a newcomer for this long, ms. Then it has other connections, and has synced again by itself. */
const NEW_FOR_MS = 15_000
/** If no node joins for this long, all have probably joined, ms. On two busy cores, pauses of up to 400 ms were measured. */
const QUIET_MS = 500

/**
 * Neighbours that joined the cluster through this node just now. Gossip is forwarded to only a few of them, so the early
 * ones miss the later ones. Only this node knows when the last has joined. Then it syncs with all of them once more.
 */
export class Newcomers {
  readonly #clock: Clock
  readonly #sync: (peer: NodeId) => void
  readonly #joinedAt = new Map<NodeId, number>()
  /** Doubles after each round of syncs. Otherwise nodes that join slowly would cause one round each. */
  #quietMs = QUIET_MS
  #timer: Timer | undefined

  constructor(clock: Clock, sync: (peer: NodeId) => void) {
    this.#clock = clock
    this.#sync = sync
  }

  add(peer: NodeId): void {
    const now = this.#clock.now()
    for (const [other, at] of this.#joinedAt) if (now - at > NEW_FOR_MS) this.#joinedAt.delete(other)
    if (this.#joinedAt.size === 0) this.#quietMs = QUIET_MS
    this.#joinedAt.set(peer, now)
    if (this.#joinedAt.size < MANY) return
    this.#timer?.cancel()
    this.#timer = this.#clock.setTimer(() => {
      this.#quietMs *= 2
      for (const each of this.#joinedAt.keys()) this.#sync(each)
    }, this.#quietMs)
  }

  delete(peer: NodeId): void {
    this.#joinedAt.delete(peer)
  }

  close(): void {
    this.#timer?.cancel()
    this.#joinedAt.clear()
  }
}
