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
  #busyMs = 0

  constructor(audience: Audience, node: NodeId) {
    this.#audience = audience
    this.node = node
  }

  /** No message below this number will come any more. */
  skipTo(number: number): void {
    const count = number - this.next
    if (count <= 0) return
    this.next = number
    this.#audience.gap(this.node, count)
  }

  /** Yields whenever the event loop needs a turn. Throws `ROLLCALL_FRAME_INVALID`. */
  *deliver(first: number, records: Buffer): Generator<undefined, void> {
    const { subscriptions, local } = this.#audience
    this.skipTo(first)
    let before = local.clock.now()
    for (let at = 0, number = first; at < records.length; number++) {
      const start = at
      at = endOfRecord(records, start)
      if (number !== this.next) continue
      const message = readRecord(records, start, this.node, subscriptions)
      this.next++
      local.pubsub.counts.received++
      if (message !== undefined) subscriptions.deliver(message)
      const now = local.clock.now()
      this.#busyMs += now - before
      before = now
      if (this.#busyMs < SLICE_MS) continue
      this.#busyMs = 0
      yield
      before = local.clock.now()
    }
  }
}
