import { onForwardedEvents, type ForwardedEvent } from '../../registry/forwarded-events.ts'
import type { Registry } from '../../registry/registry.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import { systemRandom } from '../../base/time/system.ts'
import type { TurnLimiter } from '../../base/time/turn-limiter.ts'
import { EventLog } from './event-log.ts'
import { EventReader } from './event-reader.ts'
import type { EventStream } from './event-stream.ts'
import type { EventId } from './sse.ts'

/** Events sent to clients. Problems between this node and a peer are left out: they concern only the operators of this node. */
const EVENTS: readonly ForwardedEvent[] = [
  'service_up',
  'service_down',
  'service_changed',
  'service_stale',
  'lever_pulled',
  'lever_ended',
  'degraded',
  'restored',
  'node_up',
  'node_down',
  'node_dead',
  'node_purged',
  'node_suspected',
  'node_recovered',
  'node_flapping',
  'isolated',
  'isolation_ended',
]

/** Events are collected for this long, so that a burst is one write per client. Too short for a person to notice. */
const BATCH_MS = 10

/** Sends the events of a registry to any number of clients. */
export class EventBroadcaster {
  readonly #registry: Registry
  readonly #clock: Clock
  readonly #turns: TurnLimiter
  readonly #log: EventLog
  readonly #readers = new Set<EventReader>()
  /** Set by the first client. Before it, nobody has an id to continue from, so the log needs no events. */
  #removeListeners: (() => void) | undefined
  #timer: Timer | undefined

  /** @param maxBytes - size of the log for slow and reconnecting clients. */
  constructor(registry: Registry, maxBytes: number, clock: Clock, turns: TurnLimiter) {
    this.#registry = registry
    this.#clock = clock
    this.#turns = turns
    this.#log = new EventLog(newEpoch(), maxBytes)
  }

  /** Sends all events after `last` to a client. */
  addReader(stream: EventStream, last: EventId | undefined): void {
    this.#removeListeners ??= onForwardedEvents(this.#registry, EVENTS, (event, payload) =>
      this.#append(event, payload),
    )
    const reader = new EventReader(this.#log, stream, last)
    this.#readers.add(reader)
    stream.onClose(() => this.#readers.delete(reader))
    reader.wake()
  }

  /** Sends the remaining events to all clients, then ends their streams. */
  close(): void {
    this.#removeListeners?.()
    this.#timer?.cancel()
    this.#log.flush()
    for (const reader of this.#readers) reader.end()
  }

  #append(event: string, payload: object): void {
    this.#log.append(event, payload)
    this.#timer ??= this.#clock.setTimer(() => {
      this.#timer = undefined
      this.#log.flush()
      for (const reader of this.#readers) this.#turns.run(reader.wake)
    }, BATCH_MS)
  }
}

/** 52 random bits: unique across logs and processes. */
const newEpoch = (): string => Math.floor(systemRandom.next() * 2 ** 52).toString(36)
