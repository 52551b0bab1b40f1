import type { Clock, Random } from '../../base/time/clock.ts'

/** After more reactions than this within `WINDOW_MS`, another process must be using this id. */
const MAX_REACTIONS = 2
/** Enough for many rounds of gossip, and far less than the usual time between two restarts, ms. */
const WINDOW_MS = 60_000
/** An incarnation is read as a number in this base. After a refutation, its last digit is the `markOf` the refuted incarnation. */
const BASE = 1_024
/** Incarnations among which a refutation chooses. Many, so that no incarnation is ever used twice. */
const CHOICES = 2 ** 18

/** The digit before the last one. It is random in every incarnation. */
const markOf = (incarnation: number): number => Math.floor(incarnation / BASE) % BASE

/**
 * Decides whether another process uses this node's id.
 *
 * A peer may know a later incarnation of this id because the wall clock was set back. The node then continues in a
 * higher incarnation. This is called a refutation. If another process has the same id, it refutes as well, again and
 * again. So a process stops at the third reaction to its own incarnations.
 *
 * A peer may also repeat heads that earlier processes with this id have signed, in any order. They do not count, because
 * their last digit was chosen for other incarnations.
 */
export class Identity {
  readonly #clock: Clock
  readonly #random: Random
  #reactionsAt: number[] = []

  constructor(clock: Clock, random: Random) {
    this.#clock = clock
    this.#random = random
  }

  /**
   * This node's key signed the incarnation `known`, which is not below `own`. Returns the one to continue in. Undefined if
   * another process uses this id, so that this node must stop.
   */
  refute(known: number, own: number): number | undefined {
    const now = this.#clock.now()
    if (known % BASE === markOf(own)) this.#reactionsAt.push(now)
    this.#reactionsAt = this.#reactionsAt.filter((at) => now - at < WINDOW_MS)
    const step = 1 + Math.floor(this.#random.next() * CHOICES)
    const next = (Math.floor(known / BASE) + step) * BASE + markOf(known)
    return this.#reactionsAt.length > MAX_REACTIONS || !Number.isSafeInteger(next) ? undefined : next
  }
}

/** Whether a process with this incarnation has probably started in the last minute. A wrong clock makes it false. */
export const isYoung = (incarnation: number, wallNow: number): boolean =>
  Math.abs(wallNow - incarnation / BASE) < 60_000
