import Denque from 'denque'
import type { Clock } from '../base/time/clock.ts'
import { ProgressDeadline } from './progress-deadline.ts'
import type { Interests } from './interests.ts'

/** Tracks whether one sender has confirmed the latest interest of this receiver. Until it has, it may leave out the newest topics. */
export class InterestAnswers {
  readonly #interests: Interests
  readonly #deadline: ProgressDeadline
  readonly #waits = new Denque<{ readonly version: number } & PromiseWithResolvers<void>>()
  /**
   * The version of the last interest that the sender has confirmed. Infinity while this receiver does not wait for it: the sender
   * has had no stream yet, does not support interests, has gone, or has not answered in time.
   */
  #version = Infinity
  /** The field `leftOut` of its last hello. */
  #leftOut = 0

  /** @param onOverdue - the sender has not confirmed an interest, and has been silent for 5 s. It must call `giveUp` */
  constructor(clock: Clock, interests: Interests, onOverdue: () => void) {
    this.#interests = interests
    this.#deadline = new ProgressDeadline(clock, () => (this.#deadline.isOver ? onOverdue() : this.watch()))
  }

  /**
   * Call it at each hello. A new stream carries all messages until its first interest, so there is nothing to confirm yet. Returns true if
   * the receiver had stopped waiting for the sender, and that has left out messages since its last hello. They may have had a subscriber.
   *
   * @param leftOut - undefined if the sender does not support interests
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

  /** Starts the deadline if the sender has not confirmed the latest interest. */
  watch(): void {
    if (this.#version < this.#interests.version) this.#deadline.expect()
  }

  /** Data of the sender has been read, so the deadline starts again. Its answer may only be queued behind a backlog of messages. */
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
