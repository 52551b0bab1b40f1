import type { Clock, Timer } from '../base/time/clock.ts'
import { steadyNow } from '../base/time/system.ts'
import type { PubSubHint } from '../wire/pubsub-message.ts'
import { isHole, type Batch, type BatchQueue } from './batch-queue.ts'
import { WantedBuckets } from './buckets.ts'
import { hasTopicIn } from './records.ts'

const LONGEST_WAIT_MS = 1_000
/** A piece lists the wait of each batch, and has room for so many. */
const MAX_BATCHES = 128
/** The clocks of two hosts may differ in speed by so much. */
const CLOCK_SPEED = 0.999

/** Lets the next batches of a queue wait while the receiver has no subscriber for them. It decides only when they travel. */
export class UnwantedMessages {
  readonly #clock: Clock
  readonly #queue: BatchQueue
  readonly #onDue: () => void
  /** Undefined: the receiver wants all. */
  #wanted: WantedBuckets | undefined
  /** The batches that wait now, from `queue.next` on. */
  #batches = 0
  #bytes = 0
  /** When each batch began to wait here. */
  readonly #since = new WeakMap<Batch, number>()
  /** Messages below this number wait no more. */
  #dueEnd = 0
  #timer: Timer | undefined

  constructor(clock: Clock, queue: BatchQueue, onDue: () => void) {
    this.#clock = clock
    this.#queue = queue
    this.#onDue = onDue
  }

  hinted(hint: PubSubHint): void {
    if (hint.all) this.#wanted = undefined
    else (this.#wanted ??= new WantedBuckets()).apply(hint)
    if (hint.all || hint.added.length > 0) this.release()
  }

  /** Whether all batches that are not taken yet should wait. */
  holds(pieceBytes: number): boolean {
    const queue = this.#queue
    const wanted = this.#wanted
    if (wanted === undefined || queue.next < this.#dueEnd || queue.next === queue.end) return false
    for (let batch; (batch = queue.peek(this.#batches)) !== undefined; this.#batches++) {
      this.#bytes += batch.records.length
      const isFull = this.#bytes >= pieceBytes || this.#batches >= MAX_BATCHES
      if (isFull || isHole(batch) || hasTopicIn(batch.records, wanted)) {
        this.release()
        return false
      }
      this.#since.set(batch, steadyNow(this.#clock))
    }
    this.#timer ??= this.#clock.setTimer(this.#onDue, LONGEST_WAIT_MS)
    return true
  }

  /** All that is in the queue now may travel. */
  release(): void {
    this.#dueEnd = this.#queue.end
    this.#batches = this.#bytes = 0
    this.#timer?.cancel()
    this.#timer = undefined
  }

  /** For how long a batch has waited at least, in whole ms. Undefined if it has not waited here. */
  waitOf(batch: Batch): number | undefined {
    const since = this.#since.get(batch)
    return since === undefined ? undefined : Math.floor((steadyNow(this.#clock) - since) * CLOCK_SPEED)
  }
}
