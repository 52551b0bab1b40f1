import type { Registry } from '../../registry/registry.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { EventStream } from './event-stream.ts'
import type { NodeStatus } from './status.ts'

/** A client that waits 4 s for an event can miss one, and still notices within 5 s that this node has stopped. */
const STATUS_PERIOD_MS = 1_500
/** Keeps the event small when a whole cluster fails. */
const MAX_UNAVAILABLE = 200

/** Sends the event `status` to its clients: at once, and then every 1.5 s. Without clients it does nothing. */
export class StatusBroadcaster {
  readonly #registry: Registry
  readonly #clock: Clock
  readonly #streams = new Set<EventStream>()
  #timer: Timer | undefined

  constructor(registry: Registry, clock: Clock) {
    this.#registry = registry
    this.#clock = clock
  }

  /** Sends to this stream until it closes. */
  add(stream: EventStream): void {
    this.#streams.add(stream)
    stream.onClose(() => this.#remove(stream))
    stream.offer(this.#encode())
    this.#timer ??= this.#startTimer()
  }

  #remove(stream: EventStream): void {
    this.#streams.delete(stream)
    if (this.#streams.size > 0) return
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #startTimer(): Timer {
    return this.#clock.setTimer(() => {
      this.#timer = this.#startTimer()
      const event = this.#encode()
      for (const stream of this.#streams) stream.offer(event)
    }, STATUS_PERIOD_MS)
  }

  /** The event has no id, because it is not a position in the log. */
  #encode(): string {
    const { tracker, frozen } = this.#registry
    const status: NodeStatus = {
      at: this.#clock.wallNow(),
      node: { id: tracker.id, name: tracker.name },
      frozen,
      isolated: tracker.isolated,
      unavailable: this.#registry.unavailable().slice(0, MAX_UNAVAILABLE),
      levers: this.#registry.levers.list().map(({ id }) => id),
    }
    return `event: status\ndata: ${JSON.stringify(status)}\n\n`
  }
}
