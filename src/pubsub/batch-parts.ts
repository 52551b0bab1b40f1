import type { Batch } from './batch-queue.ts'
import type { WantedBuckets } from './buckets.ts'
import { bucketOfRecord, endOfRecord } from './records.ts'

/** Cuts out of one batch the part that each receiver wants. The topics are hashed once for all of them. */
export class BatchParts {
  readonly #batch: Batch
  readonly #buckets: number[] = []
  /** Where each record begins, and where the last one ends. */
  readonly #starts = [0]

  constructor(batch: Batch) {
    this.#batch = batch
    const { records } = batch
    for (let at = 0; at < records.length; this.#starts.push((at = endOfRecord(records, at))))
      this.#buckets.push(bucketOfRecord(records, at))
  }

  /** Undefined if the receiver wants no record. */
  partFor(wanted: WantedBuckets): Batch | undefined {
    const [batch, buckets, starts] = [this.#batch, this.#buckets, this.#starts]
    const chosen: number[] = []
    let bytes = 0
    for (let index = 0; index < buckets.length; index++) {
      if (!wanted.has(buckets[index] ?? 0)) continue
      chosen.push(index)
      bytes += (starts[index + 1] ?? 0) - (starts[index] ?? 0)
    }
    if (chosen.length === 0) return undefined
    if (chosen.length === batch.count) return batch
    // Not from Node's buffer pool: a slice would keep the whole pool alive, so a queue could hold more memory than `maxQueueBytes`.
    const records = Buffer.allocUnsafeSlow(bytes)
    let at = 0
    for (const index of chosen) at += batch.records.copy(records, at, starts[index], starts[index + 1])
    return { records, count: chosen.length, to: batch.to, at: batch.at }
  }
}
