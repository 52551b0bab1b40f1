import type { EventBatch, EventLog } from './event-log.ts'
import type { EventStream } from './event-stream.ts'
import type { EventId } from './sse.ts'

/** Sends the events of a log to one client. It stores only a position in the log, so a slow client costs no memory. */
export class EventReader {
  readonly #log: EventLog
  readonly #stream: EventStream
  /** `begin` or `reset`, sent before the first event. */
  #firstMarker: EventBatch | undefined
  /** Number of the last event sent. */
  #position: number
  #isSending = false
  #isEnding = false

  /** @param last - the last event that the client received. Undefined: a new client. */
  constructor(log: EventLog, stream: EventStream, last: EventId | undefined) {
    this.#log = log
    this.#stream = stream
    const canContinue = last !== undefined && log.canContinueAfter(last)
    this.#position = canContinue ? last.number : log.newest
    if (!canContinue) this.#firstMarker = log.marker(last === undefined ? 'begin' : 'reset')
  }

  /**
   * Call it when the log may have new events. It disconnects a client that is still receiving events and is so far behind that
   * the log has dropped its next ones.
   */
  readonly wake = (): void => {
    if (!this.#isSending) void this.#send()
    else if (!this.#log.hasAllAfter(this.#position)) this.#stream.abort()
  }

  /** Ends the stream after the remaining events. */
  end(): void {
    this.#isEnding = true
    this.wake()
  }

  async #send(): Promise<void> {
    this.#isSending = true
    for (let batch = this.#next(); batch !== undefined; batch = this.#next()) {
      this.#position = batch.last
      const { bytes } = batch
      await new Promise<void>((resolve) => this.#stream.send(bytes, resolve))
    }
    this.#isSending = false
    if (this.#isEnding) this.#stream.end()
  }

  #next(): EventBatch | undefined {
    const marker = this.#firstMarker
    this.#firstMarker = undefined
    if (marker !== undefined) return marker
    // A burst larger than the log drops events that no client could have read. That is not the client's fault.
    return this.#log.hasAllAfter(this.#position)
      ? this.#log.readAfter(this.#position)
      : this.#log.marker('reset')
  }
}
