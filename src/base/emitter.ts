// oxlint-disable typescript/no-unsafe-declaration-merging -- the interface only narrows inherited methods
import { EventEmitter, type EventEmitterEventMap } from 'node:events'
import Denque from 'denque'
import { adopted, guardedIfOwned } from './owned-callbacks.ts'
import { RollcallError } from './errors.ts'
import { throwUncaught } from './uncaught.ts'
import { printValue } from './validation.ts'

/**
 * Node warns of a leak above this many listeners for one event. Its own limit of 10 is too low for an ordinary
 * program.
 */
const MAX_LISTENERS = 100

/** `events.once` and `events.on` also listen for `error`. */
const EVENTS_OF_EVERY_EMITTER: readonly (string | symbol)[] = [
  'error',
  'newListener',
  'removeListener',
  EventEmitter.errorMonitor,
]

type EventOf<Events> = (keyof Events & string) | keyof EventEmitterEventMap | typeof EventEmitter.errorMonitor

/** It has the same form as in `node:events`, so that an `Emitter<Events>` is an `EventEmitter<Events>` too. */
type ListenerOf<Events extends { [Event in keyof Events]: unknown[] }, Event> = (
  ...payload: Event extends keyof Events
    ? Events[Event]
    : Event extends keyof EventEmitterEventMap
      ? EventEmitterEventMap[Event]
      : [error: Error]
) => void

/** The types of `node:events` take any name. These take only the events that exist. */
export interface Emitter<Events extends { [Event in keyof Events]: unknown[] }> {
  on<Event extends EventOf<Events>>(event: Event, listener: ListenerOf<Events, Event>): this
  once<Event extends EventOf<Events>>(event: Event, listener: ListenerOf<Events, Event>): this
  off<Event extends EventOf<Events>>(event: Event, listener: ListenerOf<Events, Event>): this
  addListener<Event extends EventOf<Events>>(event: Event, listener: ListenerOf<Events, Event>): this
  removeListener<Event extends EventOf<Events>>(event: Event, listener: ListenerOf<Events, Event>): this
  prependListener<Event extends EventOf<Events>>(event: Event, listener: ListenerOf<Events, Event>): this
  prependOnceListener<Event extends EventOf<Events>>(event: Event, listener: ListenerOf<Events, Event>): this
  removeAllListeners<Event extends string | symbol>(event?: Event & EventOf<Events>): this
  listenerCount<Event extends EventOf<Events>>(event: Event, listener?: ListenerOf<Events, Event>): number
  listeners<Event extends string | symbol>(
    event: Event & EventOf<Events>,
  ): ReturnType<EventEmitter['listeners']>
  rawListeners<Event extends string | symbol>(
    event: Event & EventOf<Events>,
  ): ReturnType<EventEmitter['listeners']>
}

/**
 * A typed `node:events` emitter that only its own class can fire, by `dispatch`. The type parameter maps events to
 * payloads. Listening to an unknown event does not compile, and throws `ROLLCALL_INVALID_ARGUMENT`.
 *
 * If a listener throws, the others still run. Its error surfaces as `uncaughtException`, or as `unhandledRejection`
 * if the listener is async. So does an `error` event without a listener. A listener that is added or removed during a
 * dispatch counts from the next one.
 */
export class Emitter<Events extends { [Event in keyof Events]: unknown[] }> extends EventEmitter {
  readonly #events: readonly (string | symbol)[]

  /** @param events - the names of all events */
  constructor(events: readonly (keyof Events & string)[]) {
    super()
    this.#events = events
    this.setMaxListeners(MAX_LISTENERS)
  }

  /** @internal Called before a listener is added. Throws `ROLLCALL_INVALID_ARGUMENT` if there is no such event. */
  beforeListening(event: string | symbol): void {
    if (this.#events.includes(event) || EVENTS_OF_EVERY_EMITTER.includes(event)) return
    throw new RollcallError(
      'ROLLCALL_INVALID_ARGUMENT',
      `there is no event ${printValue(event)}. The events are ${this.#events.join(', ')}`,
    )
  }

  /** Calls the listeners in the order in which they were added. Returns true if there were any. */
  protected dispatch<Event extends keyof Events & string>(event: Event, ...payload: Events[Event]): boolean {
    const listeners = EventEmitter.prototype.rawListeners.call(this, event)
    const monitors =
      event === 'error'
        ? EventEmitter.prototype.rawListeners.call(this, EventEmitter.errorMonitor)
        : undefined
    for (const listener of monitors === undefined ? listeners : [...monitors, ...listeners]) {
      try {
        Reflect.apply(this.#guarded(event, listener), this, payload)
      } catch (error) {
        throwUncaught(error)
      }
    }
    if (listeners.length === 0 && event === 'error') throwUncaught(payload[0])
    return listeners.length > 0
  }

  #guarded<Listener>(event: string, listener: Listener): Listener {
    return guardedIfOwned(listener, () =>
      EventEmitter.prototype.off.call(this, event, listener as () => void),
    )
  }

  /**
   * Always throws `ROLLCALL_INVALID_ARGUMENT`. It exists only for functions that require a `node:events` emitter,
   * such as `events.once` and `events.on`.
   */
  override emit(event: never, ...payload: unknown[]): boolean {
    const name: string = event
    // `node:events` itself fires these two.
    if (name === 'newListener' || name === 'removeListener') {
      const listeners = EventEmitter.prototype.rawListeners.call(this, name)
      for (const listener of listeners) Reflect.apply(this.#guarded(name, listener), this, payload)
      return listeners.length > 0
    }
    throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', `only the object itself can fire ${name}`)
  }
}

// A misspelt event would never fire. `once` and `prependOnceListener` call these methods.
for (const method of ['on', 'addListener', 'prependListener'] as const) {
  Emitter.prototype[method] = function (event: string | symbol, listener: never) {
    this.beforeListening(event)
    EventEmitter.prototype[method].call(this, event, adopted(listener))
    return this
  }
}

/** Runs functions one after the other. So events that a listener causes are dispatched after the current event. */
export class EventQueue {
  readonly #waiting = new Denque<() => void>()
  #isRunning = false

  /** Runs a function now, or after the functions that are running and waiting. It must not throw. */
  push(run: () => void): void {
    if (this.#isRunning) {
      this.#waiting.push(run)
      return
    }
    this.#isRunning = true
    for (let next: (() => void) | undefined = run; next !== undefined; next = this.#waiting.shift()) next()
    this.#isRunning = false
  }
}
