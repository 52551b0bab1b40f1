import { steadyNow } from '../base/time/system.ts'
import type { NodeId } from '../core/frame.ts'
import type { LocalNode } from '../tracker/local-node.ts'
import { endOfRecord, readRecord } from './records.ts'
import type { TopicListeners } from './topic-listeners.ts'

/** After so much time in listeners for one sender, the event loop gets a turn: for probes, and for the other senders. */
const SLICE_MS = 2

/** Where the messages of all senders go. */
export interface Audience {
  readonly local: LocalNode
  readonly subscriptions: TopicListeners
  /** @param count - the number of lost messages, or 0 if that is unknown */
  gap(node: NodeId, count: number): void
}

/** The messages of one sender, by their numbers. The only way to a listener, so each passes at most once and in order (M1, M3). */
export class Source {
  readonly node: NodeId
  /** The number of the next message. */
  next = 0
  readonly #audience: Audience
  readonly #isOwn: boolean
  /** The run of records that is being delivered, the offset of its next record, and the number of that record. */
  #records: Buffer | undefined
  #at = 0
  #number = 0
  #busyMs = 0

  constructor(audience: Audience, node: NodeId) {
    this.#audience = audience
    this.node = node
    this.#isOwn = node === audience.local.tracker.id
  }

  /** No message below this number will come any more. Reports a gap if some of them have not been delivered. */
  skipTo(number: number): void {
    const count = number - this.next
    if (count <= 0) return
    this.next = number
    this.#audience.gap(this.node, count)
  }

  /** Sets the records for `deliver`, which must follow. `first` is the number of the first one. The rest of the previous run is discarded. */
  begin(first: number, records: Buffer): void {
    this.#records = records
    this.#at = 0
    this.#number = first
    this.skipTo(first)
  }

  /** Returns false if the event loop needs a turn before the next call. Throws `ROLLCALL_FRAME_INVALID`. */
  deliver(): boolean {
    const { subscriptions, local } = this.#audience
    const records = this.#records
    if (records === undefined) return true
    let before = steadyNow(local.clock)
    while (this.#at < records.length) {
      const start = this.#at
      this.#at = endOfRecord(records, start)
      if (this.#number++ !== this.next) continue
      const message = readRecord(records, start, this.node, subscriptions)
      const ownNumber = this.#isOwn ? this.next : undefined
      this.next++
      local.pubsub.counts.received++
      if (message === undefined || !subscriptions.deliver(message, ownNumber)) continue
      // Any listener may be slow, also after many quick ones. So the clock is read after each message that had one.
      const now = steadyNow(local.clock)
      this.#busyMs += now - before
      before = now
      if (this.#busyMs < SLICE_MS) continue
      this.#busyMs = 0
      return false
    }
    this.#records = undefined
    return true
  }
}
