import Denque from 'denque'
import type { Clock } from '../base/time/clock.ts'
import { Patience } from './patience.ts'
import type { TopicHints } from './topic-hints.ts'

/** Follows whether one sender knows the subscriptions of this receiver. Until it does, it may leave out messages for the newest ones. */
export class HintAnswers {
  readonly #hints: TopicHints
  readonly #patience: Patience
  readonly #waits = new Denque<{ readonly version: number } & PromiseWithResolvers<void>>()
  /** The version of the hints that the sender knows. Infinity while nobody waits for it: it sends all, has gone, or is overdue. */
  #version = Infinity
  /** The field `leftOut` of its last hello. */
  #leftOut = 0

  /** @param onOverdue - the sender owes an answer, and has been silent for too long. `giveUp` must follow */
  constructor(clock: Clock, hints: TopicHints, onOverdue: () => void) {
    this.#hints = hints
    this.#patience = new Patience(clock, () => (this.#patience.isOver ? onOverdue() : this.watch()))
  }

  /**
   * A stream has begun, and carries all messages until its first hint. Returns whether the sender has left out messages since its last
   * hello, although nobody waited for it any more. Those may have had a subscriber.
   *
   * @param leftOut - undefined if the sender reads no hints
   */
  began(leftOut: number | undefined): boolean {
    const mayHaveMissed = this.#version === Infinity && (leftOut ?? 0) > this.#leftOut
    this.#leftOut = leftOut ?? 0
    this.#advance(leftOut === undefined ? Infinity : this.#hints.version)
    return mayHaveMissed
  }

  /** Whether the sender should get hints. */
  get isFollowing(): boolean {
    return this.#version !== Infinity
  }

  answered(version: number): void {
    if (version > this.#version) this.#advance(Math.min(version, this.#hints.version))
  }

  /** Nobody waits for the sender until its next stream. */
  giveUp(): void {
    this.#advance(Infinity)
  }

  /** Lets the time run while the sender owes an answer. */
  watch(): void {
    if (this.#version < this.#hints.version) this.#patience.expect()
  }

  /** A message of the sender has been read, so its answer may just be behind further ones. */
  progressed(): void {
    this.#patience.silentMs = 0
  }

  /** Resolves when the sender knows the subscriptions of this moment, or nobody waits for it any more. */
  known(): Promise<void> | undefined {
    const { version } = this.#hints
    if (this.#version >= version) return undefined
    if (this.#waits.peekBack()?.version !== version) this.#waits.push({ version, ...Promise.withResolvers() })
    return this.#waits.peekBack()?.promise
  }

  #advance(version: number): void {
    this.#version = version
    while (!this.#waits.isEmpty() && (this.#waits.peekFront()?.version ?? 0) <= version)
      this.#waits.shift()?.resolve()
    this.#patience.reset()
    this.watch()
  }
}
