import { guarded } from '../../base/owned-callbacks.ts'
import { subscription, type Subscription } from '../../base/subscription.ts'
import { isAbortSignal } from '../../base/realms.ts'
import { keyOfVersion, OTHER_COPY, shareClass } from '../../base/copies.ts'
import { RollcallError } from '../../base/errors.ts'
import { endOf, follow, isFollowable } from './follow.ts'
import { MonitorState } from './monitor-state.ts'
import type { CloseListener } from './monitor-state.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { backgroundClock } from '../../base/time/system.ts'
import { argumentError, CLOCK_METHODS, checkOption, checkOptions, hasMethods } from '../../base/validation.ts'

export interface MonitorOptions {
  /** Closes the monitor when the signal aborts, with the same reason. */
  readonly signal?: AbortSignal | undefined
}

export interface LeaseOptions {
  /** Default: the system clock, with timers that do not keep the process alive. */
  readonly clock?: Clock | undefined
}

/** Another copy of this package cannot read the private field. */
const STATE = keyOfVersion('Monitor.state')
const stateOf = (monitor: Monitor): MonitorState => Reflect.get(monitor, STATE) as MonitorState

/**
 * Entries are tied to a monitor. When it closes, they are removed on every node. One monitor can have many entries.
 *
 * A monitor closes by `close`, by `using`, by a signal, or when the object that it follows ends (`Monitor.of`).
 * Until then its entries stay, whether or not the program keeps a reference to it.
 */
export class Monitor implements Disposable {
  readonly #state = new MonitorState()

  static {
    shareClass(this, keyOfVersion('Monitor'))
    Object.defineProperty(this.prototype, STATE, {
      get(this: Monitor): MonitorState {
        return this.#state
      },
    })
  }

  /**
   * Throws `ROLLCALL_INVALID_OPTION` if `signal` is not an `AbortSignal`, and `ROLLCALL_INVALID_ARGUMENT` for an
   * unknown option. If the signal has aborted, the monitor is closed from the start.
   */
  constructor(options: MonitorOptions = {}) {
    checkOptions(options, ['signal'])
    const { signal } = options
    checkOption(signal === undefined || isAbortSignal(signal), 'signal', signal, 'must be an AbortSignal')
    if (signal !== undefined) this.#follow(signal)
  }

  /**
   * Creates a monitor that closes when an object ends: a `net` or `http` `Server` (`close`), a `Worker` or
   * `ChildProcess` (`exit`), a socket of `net`, `ws` or Socket.IO, a standard `WebSocket`, a `ServerResponse`,
   * another monitor, an `AbortSignal`, or any emitter of `close` or `exit`. If the
   * object has already ended, the monitor is closed. A server that does not listen yet counts as alive. If its `listen`
   * fails, the monitor closes.
   *
   * A `ServerResponse` ends when it has been sent, or when its client leaves. A socket of Socket.IO ends when it disconnects
   * from its namespace, or when its connection closes.
   *
   * Throws `ROLLCALL_INVALID_ARGUMENT` for any other object.
   */
  static of(source: object): Monitor {
    const followed = source instanceof Monitor ? stateOf(source) : source
    if (!isFollowable(followed)) {
      refuseOtherVersion(source)
      throw new RollcallError(
        'ROLLCALL_INVALID_ARGUMENT',
        'a monitor follows another monitor, an AbortSignal, a WebSocket, or an emitter of close or exit',
      )
    }
    const monitor = new Monitor()
    monitor.#follow(followed)
    return monitor
  }

  /** Creates a monitor that closes after `ms`, unless `renew` is called before. Throws `ROLLCALL_INVALID_ARGUMENT`. */
  static lease(ms: number, options?: LeaseOptions): Lease {
    return new Lease(ms, options)
  }

  get closed(): boolean {
    return this.#state.closed
  }

  /**
   * Why the monitor closed: the argument of `close`, the reason of a signal, `'close'`, `'disconnect'`, `'exit'` or
   * `'expired'`. Undefined while open.
   */
  get reason(): unknown {
    return this.#state.reason
  }

  /** Closes the monitor. All listeners are called before this returns. Idempotent: the first reason stays. */
  close(reason?: unknown): void {
    this.#state.close(reason)
  }

  /**
   * Calls back once when the monitor closes. If it is closed already, the call comes in a microtask. Returns a
   * function that cancels the call. If the listener throws, the error surfaces as `uncaughtException`.
   *
   * Throws `ROLLCALL_INVALID_ARGUMENT` unless `listener` is a function.
   */
  onClose(listener: CloseListener): Subscription {
    if (typeof (listener as unknown) !== 'function') {
      throw argumentError('The listener', listener, 'must be a function')
    }
    return subscription(this.#state.onClose(guarded(listener)))
  }

  [Symbol.dispose](): void {
    this.close('disposed')
  }

  #follow(source: Parameters<typeof follow>[0]): void {
    const end = endOf(source)
    if (end !== undefined) {
      this.close(end.reason)
      return
    }
    const unfollow = follow(source, (reason) => this.close(reason))
    this.#state.onCleanup(unfollow)
    this.#state.source = source
  }
}

/**
 * A monitor that closes with the reason `'expired'` unless it is renewed in time. Time in which this process is
 * blocked or suspended does not count.
 */
export class Lease extends Monitor {
  readonly #ms: number
  readonly #clock: Clock
  #timer: Timer

  /** Throws `ROLLCALL_INVALID_ARGUMENT` unless `ms` is a finite number above 0, and for an unknown option. */
  constructor(ms: number, options: LeaseOptions = {}) {
    super()
    checkOptions(options, ['clock'])
    const { clock = backgroundClock } = options
    if (!hasMethods(clock, CLOCK_METHODS)) throw argumentError('The option clock', clock, 'must be a Clock')
    this.#ms = checkDuration(ms)
    this.#clock = clock
    this.#timer = this.#start(ms)
    stateOf(this).onCleanup(() => this.#timer.cancel())
  }

  /**
   * Restarts the time: the lease expires `ms` from now. Default: the time it was created with. Throws
   * `ROLLCALL_MONITOR_CLOSED` and `ROLLCALL_INVALID_ARGUMENT`.
   */
  renew(ms: number = this.#ms): void {
    checkDuration(ms)
    if (this.closed) throw new RollcallError('ROLLCALL_MONITOR_CLOSED', 'a closed lease cannot be renewed')
    this.#timer.cancel()
    this.#timer = this.#start(ms)
  }

  #start(ms: number): Timer {
    return setDeadline(this.#clock, () => this.close('expired'), ms)
  }
}

/** @internal The state of a monitor, for code that ties something to it. */
export const monitorState = (monitor: Monitor): MonitorState => stateOf(monitor)

/** @internal Throws `ROLLCALL_INVALID_ARGUMENT` if a value that is no `Monitor` looks like one. */
export function refuseOtherVersion(value: unknown): void {
  if (hasMethods(value, ['close', 'onClose'])) throw argumentError('The monitor', value, `it ${OTHER_COPY}`)
}

function checkDuration(ms: number): number {
  if (Number.isFinite(ms) && ms > 0) return ms
  throw argumentError('The duration of a lease', ms, 'must be a number of ms above 0')
}
