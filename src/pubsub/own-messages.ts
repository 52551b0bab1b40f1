import type { Timer } from '../base/time/clock.ts'
import { BatchQueue } from './batch-queue.ts'
import { Source, type Audience } from './source.ts'

/** The messages of a node for its own subscribers. They have a queue and a limit like those for any member, but need no stream. */
export class OwnMessages {
  readonly queue = new BatchQueue()
  readonly #audience: Audience
  readonly #source: Source
  /** The delivery of a batch, while it pauses. */
  #batch: Generator<undefined, void> | undefined
  #turn: Timer | undefined
  #isRunning = false

  constructor(audience: Audience) {
    this.#audience = audience
    this.#source = new Source(audience, audience.local.tracker.id)
  }

  /**
   * Delivers what was published until now. What the listeners publish waits for the next turn, so they cannot starve the event loop.
   *
   * @param isLast - does not pause, because the subscriptions are about to end
   */
  deliver(isLast = false): void {
    if (this.#isRunning || this.#audience.subscriptions.isDelivering) return
    const { queue } = this
    this.#turn?.cancel()
    this.#isRunning = true
    for (const { end } = queue; queue.first < end;) {
      this.#batch ??= this.#source.deliver(queue.next, queue.take()?.records ?? Buffer.of())
      if (this.#batch.next().done === true) {
        this.#batch = undefined
        queue.confirm(this.#source.next)
      } else if (!isLast) break
    }
    this.#isRunning = false
    if (queue.first < queue.end) this.#turn = this.#audience.local.clock.setTimer(() => this.deliver(), 0)
  }
}
