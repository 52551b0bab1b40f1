import { CHUNK_BYTES, encodeEvent } from './sse.ts'
import type { EventId } from './sse.ts'

/** A client that is further behind reads all services again, which is cheaper than more events. */
const MAX_EVENTS = 1_000

interface PendingEvent {
  readonly name: string
  readonly payload: object
}

/** Consecutive events, encoded. */
export interface EventBatch {
  readonly bytes: Buffer
  /** Number of the last event in the batch. */
  readonly last: number
}

/**
 * The latest events, numbered from 1. Any number of readers can continue from their own position. Each event is encoded once
 * for all readers.
 *
 * It keeps at most 1,000 events and `maxBytes` bytes, but always the newest event.
 */
export class EventLog {
  readonly #epoch: string
  readonly #maxBytes: number
  /** A ring: event n is at n modulo `MAX_EVENTS`. Those after `#lastEncoded` are pending. */
  readonly #events: (PendingEvent | Buffer | undefined)[] = Array.from({ length: MAX_EVENTS })
  /** Size of the encoded events. */
  #bytes = 0
  #newest = 0
  #lastEncoded = 0
  #lastDropped = 0
  /** The latest batch: readers that keep up all need the same one. */
  #batch: (EventBatch & { readonly after: number }) | undefined

  /** @param epoch - unique: no other log, in any process, may have the same. */
  constructor(epoch: string, maxBytes: number) {
    this.#epoch = epoch
    this.#maxBytes = maxBytes
  }

  get newest(): number {
    return this.#newest
  }

  /** Adds an event. Cheap, because events come in bursts: readers get the event after the next `flush`. */
  append(name: string, payload: object): void {
    if (this.#size === MAX_EVENTS) this.#dropOldest()
    this.#events[++this.#newest % MAX_EVENTS] = { name, payload }
  }

  /** Encodes the pending events, so that they can be read. Starts with the newest and drops those that exceed `maxBytes`. */
  flush(): void {
    let bytes = 0
    for (let number = this.#newest; number > this.#lastEncoded; number--) {
      const { name, payload } = this.#events[number % MAX_EVENTS] as PendingEvent
      const encoded = encodeEvent(name, { epoch: this.#epoch, number }, payload)
      bytes += encoded.length
      if (bytes > this.#maxBytes && number < this.#newest) {
        while (this.#lastDropped < number) this.#dropOldest()
        break
      }
      this.#events[number % MAX_EVENTS] = encoded
      this.#bytes += encoded.length
    }
    this.#lastEncoded = this.#newest
    while (this.#bytes > this.#maxBytes && this.#size > 1) this.#dropOldest()
  }

  /** Whether all events after this number are still in the log. */
  hasAllAfter(number: number): boolean {
    return number >= this.#lastDropped && number <= this.#newest
  }

  /** Whether a reader can continue after this event without missing any. */
  canContinueAfter({ epoch, number }: EventId): boolean {
    return epoch === this.#epoch && this.hasAllAfter(number)
  }

  /**
   * The next batch after this number, about `CHUNK_BYTES` long. Undefined: there is none yet. Call it only when `hasAllAfter`
   * is true.
   */
  readAfter(number: number): EventBatch | undefined {
    if (number >= this.#lastEncoded) return undefined
    if (this.#batch?.after !== number) this.#batch = { after: number, ...this.#join(number) }
    return this.#batch
  }

  /** An event that marks the current position: `begin` for a new reader, `reset` for a reader that missed events. */
  marker(event: 'begin' | 'reset'): EventBatch {
    const id = { epoch: this.#epoch, number: this.#newest }
    return { bytes: encodeEvent(event, id, event === 'begin' ? id : {}), last: this.#newest }
  }

  /** Number of events in the log. */
  get #size(): number {
    return this.#newest - this.#lastDropped
  }

  #join(after: number): EventBatch {
    const events: Buffer[] = []
    let last = after
    for (let bytes = 0; bytes < CHUNK_BYTES && last < this.#lastEncoded; last++) {
      const next = this.#events[(last + 1) % MAX_EVENTS] as Buffer
      events.push(next)
      bytes += next.length
    }
    return { bytes: Buffer.concat(events), last }
  }

  #dropOldest(): void {
    const at = ++this.#lastDropped % MAX_EVENTS
    if (this.#lastDropped > this.#lastEncoded) this.#lastEncoded = this.#lastDropped
    else this.#bytes -= (this.#events[at] as Buffer).length
    this.#events[at] = undefined
  }
}
