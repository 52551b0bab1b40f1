import type { Clock } from '../base/time/clock.ts'
import { BATCH_COST_BYTES, type Batch } from './batch-queue.ts'
import { lengthOf, writeRecord, type Draft } from './records.ts'
import { TurnBytes } from './turn-bytes.ts'

const BATCH_BYTES = 64 * 1024
const NO_RECORDS = Buffer.alloc(0)

export interface BatchWriterParts {
  /** Gets each batch when it is complete. */
  readonly hand: (batch: Batch) => void
  /** Turns the name of a node into its id, so that messages to the name and to the id count against the same queue. */
  readonly memberOf: (to: string) => string
}

/** Collects the messages of one turn of the event loop in batches. Once they would exceed `maxQueueBytes`, it drops the rest of the turn. */
export class BatchWriter {
  readonly #clock: Clock
  readonly #hand: BatchWriterParts['hand']
  readonly #memberOf: BatchWriterParts['memberOf']
  readonly #turn = new TurnBytes()
  /** How many messages this turn has dropped, by the option `to`. */
  readonly #omitted = new Map<string | undefined, number>()
  #isFull = false
  #scratch: Buffer | undefined
  /** The batch that is being filled. */
  #length = 0
  #count = 0
  #to: string | undefined
  #member: string | undefined

  constructor(clock: Clock, { hand, memberOf }: BatchWriterParts) {
    this.#memberOf = memberOf
    this.#clock = clock
    this.#hand = hand
  }

  /**
   * Returns false, and drops the message, if this turn would exceed `maxBytes`. The rest of the turn is dropped too, or a later, shorter
   * message would arrive before the gap. A dropped message still gets a number, so that its receivers report that gap.
   */
  add(draft: Draft, to: string | undefined, maxBytes: number): boolean {
    const isLong = draft.mostBytes > BATCH_BYTES / 2
    if (isLong || to !== this.#to || this.#length + draft.mostBytes > BATCH_BYTES) this.seal()
    if (this.#count === 0) this.#member = to && this.#memberOf(to)
    const cost = this.#count === 0 ? BATCH_COST_BYTES : 0
    const before = this.#turn.before(this.#member)
    const room = maxBytes - before - cost
    this.#isFull ||= before > 0 && draft.mostBytes > room && lengthOf(draft) > room
    if (this.#isFull) {
      this.#omitted.set(to, 1 + (this.#omitted.get(to) ?? 0))
      return false
    }
    this.#to = to
    if (isLong) {
      const records = Buffer.allocUnsafeSlow(draft.mostBytes)
      const length = writeRecord(draft, records, 0)
      this.#turn.add(this.#member, cost + length)
      this.#hand({ records: records.subarray(0, length), count: 1, to, at: this.#clock.now() })
      return true
    }
    const end = writeRecord(draft, (this.#scratch ??= Buffer.allocUnsafeSlow(BATCH_BYTES)), this.#length)
    this.#turn.add(this.#member, cost + end - this.#length)
    this.#length = end
    this.#count++
    return true
  }

  /** Ends the batch that is being filled. */
  seal(): void {
    const count = this.#count
    if (count === 0) return
    // Not from Node's buffer pool: a slice would keep the whole pool alive, so a queue could hold more memory than `maxQueueBytes`.
    const records = Buffer.allocUnsafeSlow(this.#length)
    this.#scratch?.copy(records, 0, 0, this.#length)
    this.#length = this.#count = 0
    this.#hand({ records, count, to: this.#to, at: this.#clock.now() })
  }

  /** Hands over all that was published until now: the open batch, and then holes for the dropped messages. */
  sealAll(): void {
    this.seal()
    if (this.#omitted.size === 0) return
    const at = this.#clock.now()
    for (const [to, count] of this.#omitted) this.#hand({ records: NO_RECORDS, count, to, at })
    this.#omitted.clear()
  }

  /** Returns whether the turn was full. */
  endTurn(): boolean {
    const wasFull = this.#isFull
    this.sealAll()
    this.#turn.clear()
    this.#isFull = false
    return wasFull
  }
}
