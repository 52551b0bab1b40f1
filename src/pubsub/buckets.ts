import { WIRE_LIMITS } from '../wire/limits.ts'
import type { PubSubHint } from '../wire/pubsub-message.ts'
import { TAB } from './record-names.ts'

// An interest lists hashes of topics, the buckets. If two topics share a bucket, the receiver only gets some messages that it does
// not need. PROTOCOL.md §15 defines the hash.

const BUCKET_BITS = 17
const FNV_OFFSET = 0x811c9dc5
const FNV_PRIME = 0x01000193

/** The bucket of the topic that begins at `start`. The topic ends at the next tab, or at the end of `bytes`. */
export function bucketAt(bytes: Uint8Array, start: number): number {
  const end = Math.min(bytes.length, start + WIRE_LIMITS.maxKeyBytes)
  let hash = FNV_OFFSET
  for (let at = start, byte; at < end && (byte = bytes[at] ?? TAB) !== TAB; at++)
    hash = Math.imul(hash ^ byte, FNV_PRIME)
  return ((hash >>> BUCKET_BITS) ^ hash) & ((1 << BUCKET_BITS) - 1)
}

export const bucketOf = (topic: string): number => bucketAt(Buffer.from(topic), 0)

/** Encodes buckets for an interest: sorted, and each as the difference from the one before. Most differences take one byte. */
export const asDifferences = (buckets: readonly number[]): number[] =>
  buckets.toSorted((a, b) => a - b).map((bucket, at, sorted) => bucket - (sorted[at - 1] ?? 0))

/** The buckets that a receiver wants, as its sender knows them. One bit for each bucket, so it always takes 16 KiB. */
export class WantedBuckets {
  readonly #bits = new Uint8Array(1 << (BUCKET_BITS - 3))

  has(bucket: number): boolean {
    return ((this.#bits[bucket >>> 3] ?? 0) & (1 << (bucket & 7))) !== 0
  }

  apply({ added, removed }: PubSubHint): void {
    this.#set(removed, false)
    this.#set(added, true)
  }

  #set(differences: readonly number[], isWanted: boolean): void {
    let bucket = 0
    for (const difference of differences) {
      bucket += difference
      const at = bucket >>> 3
      if (this.has(bucket) !== isWanted) this.#bits[at] = (this.#bits[at] ?? 0) ^ (1 << (bucket & 7))
    }
  }
}
