import Denque from 'denque'

/** Records for the same members. All their queues share it, so nobody may change it. */
export interface Batch {
  readonly records: Buffer
  readonly count: number
  /** The id or the name of a node. Undefined: for all members. */
  readonly to: string | undefined
  /** When it was completed, on the clock of the node. */
  readonly at: number
}

/** A hole is a batch without records. It stands for `count` messages that were dropped because their turn exceeded `maxQueueBytes`. */
export const isHole = ({ records }: Batch): boolean => records.length === 0

/** The memory of a batch without its records, roughly. */
export const BATCH_COST_BYTES = 256

/** The messages that one receiver has not confirmed yet. They are numbered from 0, without holes. */
export class BatchQueue {
  /** The number of the oldest message here, of the next one to take, and of the next one to be added. */
  first = 0
  next = 0
  end = 0
  /** It has dropped messages, and has not got down to half of its limit since. */
  isOverflowing = false
  recordBytes = 0
  readonly #batches = new Denque<Batch>()
  readonly #waits = new Denque<{ readonly end: number } & PromiseWithResolvers<void>>()
  #taken = 0

  /** The number of messages here. */
  get length(): number {
    return this.end - this.first
  }

  get oldestAt(): number | undefined {
    return this.#batches.peekFront()?.at
  }

  /** The memory of all batches. */
  get bytes(): number {
    return this.recordBytes + BATCH_COST_BYTES * this.#batches.length
  }

  /**
   * Adds a batch, and drops the oldest ones while the queue exceeds `maxBytes`, but never the new one. Returns the number of dropped
   * messages that were not taken. Those that were taken have been sent, and may still arrive.
   */
  push(batch: Batch, maxBytes: number): number {
    if (this.bytes < maxBytes / 2) this.isOverflowing = false
    this.#batches.push(batch)
    this.recordBytes += batch.records.length
    this.end += batch.count
    let dropped = 0
    while (this.bytes > maxBytes && this.#batches.length > 1 && !isHole(batch)) {
      const oldest = this.#batches.peekFront() ?? batch
      if (this.#taken === 0 && !isHole(oldest)) dropped += oldest.count
      this.confirm(this.first + oldest.count)
    }
    this.isOverflowing ||= dropped > 0
    return dropped
  }

  /** Uses up the numbers of messages that were dropped before they got here, so the receiver sees a gap. The queue must be empty. */
  skip(count: number): void {
    this.first = this.next = this.end += count
  }

  /** The batch that `take` would return. */
  peek(): Batch | undefined {
    return this.#batches.peekAt(this.#taken)
  }

  /** Returns the next batch to send. It stays in the queue until it is confirmed, so it can be sent again if the channel breaks. */
  take(): Batch | undefined {
    const batch = this.peek()
    if (batch !== undefined) this.#taken++
    this.next += batch?.count ?? 0
    return batch
  }

  /** `take` begins again with the oldest batch. */
  rewind(): void {
    this.#taken = 0
    this.next = this.first
  }

  /** Removes the batches that end at or before this number, and the holes after them that were taken. */
  confirm(end: number): void {
    for (let batch; (batch = this.#batches.peekFront()) !== undefined;) {
      if (this.first + batch.count > end && !(this.#taken > 0 && isHole(batch))) break
      if (this.#taken === 0) this.take()
      this.#batches.shift()
      this.#taken--
      this.recordBytes -= batch.records.length
      this.first += batch.count
    }
    this.release(this.first)
  }

  /** Resolves when all messages that are here now are confirmed or dropped, or at `release`. Undefined if the queue is empty. */
  emptied(): Promise<void> | undefined {
    const { first, end } = this
    if (first === end) return undefined
    if (this.#waits.peekBack()?.end !== end) this.#waits.push({ end, ...Promise.withResolvers() })
    return this.#waits.peekBack()?.promise
  }

  /** The highest `end` for which somebody waits. */
  get awaited(): number {
    return this.#waits.peekBack()?.end ?? 0
  }

  /** Ends the waits of `emptied` up to this number. */
  release(end: number): void {
    while ((this.#waits.peekFront()?.end ?? Infinity) <= end) this.#waits.shift()?.resolve()
  }

  toArray(): Batch[] {
    return this.#batches.toArray()
  }
}
