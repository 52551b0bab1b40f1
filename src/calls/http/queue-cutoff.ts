/** After a call has run out of time, later ones need so many times what it had. */
const FACTOR = 2

/** A call with this share of its `deadlineMs` left is always sent. If it then runs out of time, its wait is not to blame. */
const AMPLE_SHARE = 0.75

/**
 * The time that a queued call of one service must have left to be sent. A full queue gives each free connection to its oldest call,
 * which has the least time left. If those were all sent, none would finish.
 *
 * Nothing tells in advance how long a call takes. So no call is refused until one that had waited has run out of time.
 */
export class QueueCutoff {
  /** The most time that such a call had, ms. */
  #tooLittleMs = 0
  /** The overload counts as over if no call runs out of time, and none is refused, until then. */
  #endsAt = -Infinity

  /** A queued call was sent with `hadMs` left, and has reached its deadline. */
  ranOut(hadMs: number, deadlineMs: number, now: number): void {
    if (hadMs >= deadlineMs * AMPLE_SHARE) return
    this.#tooLittleMs = now < this.#endsAt ? Math.max(this.#tooLittleMs, hadMs) : hadMs
    this.#endsAt = Math.max(this.#endsAt, now + deadlineMs)
  }

  /** A call whose whole `deadlineMs` is less than that time must be of a quicker kind, so it is sent. */
  refuses(leftMs: number, deadlineMs: number, now: number): boolean {
    if (now >= this.#endsAt || deadlineMs <= this.#tooLittleMs) return false
    if (leftMs >= Math.min(this.#tooLittleMs * FACTOR, deadlineMs * AMPLE_SHARE)) return false
    this.#endsAt = Math.max(this.#endsAt, now + deadlineMs)
    return true
  }
}
