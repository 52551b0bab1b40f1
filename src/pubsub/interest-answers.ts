import Denque from 'denque'
import type { Clock } from '../base/time/clock.ts'
import { ProgressDeadline } from './progress-deadline.ts'
import type { Interests } from './interests.ts'

/** Follows whether one sender knows the subscriptions of this receiver. Until it does, it may leave out messages for the newest ones. */
export class InterestAnswers {
  readonly #interests: Interests
  readonly #deadline: ProgressDeadline
  readonly #waits = new Denque<{ readonly version: number } & PromiseWithResolvers<void>>()
  /** The version of the interests that the sender knows. Infinity while nobody waits for it: it sends all, has gone, or is overdue. */
  #version = Infinity
  /** The field `leftOut` of its last hello. */
  #leftOut = 0

  /** @param onOverdue - the sender owes an answer, and has been silent for too long. `giveUp` must follow */
  constructor(clock: Clock, interests: Interests, onOverdue: () => void) {
    this.#interests = interests
    this.#deadline = new ProgressDeadline(clock, () => (this.#deadline.isOver ? onOverdue() : this.watch()))
  }

  /**
   * A stream has begun, and carries all messages until its first interest. Returns whether the sender has left out messages since its last
   * hello, although nobody waited for it any more. Those may have had a subscriber.
   *
   * @param leftOut - undefined if the sender reads no interests
   */
  began(leftOut: number | undefined): boolean {
    const mayHaveMissed = this.#version === Infinity && (leftOut ?? 0) > this.#leftOut
    this.#leftOut = leftOut ?? 0
    this.#advance(leftOut === undefined ? Infinity : this.#interests.version)
    return mayHaveMissed
  }

  /** Whether the sender should get interests. */
  get isFollowing(): boolean {
    return this.#version !== Infinity
  }

  answered(version: number): void {
    if (version > this.#version) this.#advance(Math.min(version, this.#interests.version))
  }

  /** Nobody waits for the sender until its next stream. */
  giveUp(): void {
    this.#advance(Infinity)
  }

  /** Lets the time run while the sender owes an answer. */
  watch(): void {
    if (this.#version < this.#interests.version) this.#deadline.expect()
  }

  /** A message of the sender has been read, so its answer may just be behind further ones. */
  progressed(): void {
    this.#deadline.silentMs = 0
  }

  /** Resolves when the sender knows the subscriptions of this moment, or nobody waits for it any more. */
  known(): Promise<void> | undefined {
    const { version } = this.#interests
    if (this.#version >= version) return undefined
    if (this.#waits.peekBack()?.version !== version) this.#waits.push({ version, ...Promise.withResolvers() })
    return this.#waits.peekBack()?.promise
  }

  #advance(version: number): void {
    this.#version = version
    while (!this.#waits.isEmpty() && (this.#waits.peekFront()?.version ?? 0) <= version)
      this.#waits.shift()?.resolve()
    this.#deadline.reset()
    this.watch()
  }
}
