import { queueMicrotask } from '../../base/timers.ts'
import { keyOfVersion, shareClass } from '../../base/copies.ts'
import { throwUncaught } from '../../base/uncaught.ts'

export type CloseListener = (reason: unknown) => void

/** Something that is tied to monitors. One object can serve any number of them. */
export interface Dependent {
  closed(state: MonitorState): void
}

/**
 * The state of a monitor, to which the library ties entries and subscriptions. `Monitor` is its public side.
 *
 * A server has a monitor for each connection, and most have one dependent. So the sets are made only when needed.
 */
export class MonitorState {
  static {
    shareClass(this, keyOfVersion('MonitorState'))
  }

  /** What the monitor follows, until it closes. */
  source: object | undefined
  /** The dependents that `beforeClose` has added. They are called before all others. */
  #early: Set<Dependent> | undefined
  #first: Dependent | undefined
  #later: Set<Dependent> | undefined
  #cleanup: (() => void) | undefined
  #closed = false
  #reason: unknown = undefined

  get closed(): boolean {
    return this.#closed
  }

  /** The argument of `close`. Undefined while open. */
  get reason(): unknown {
    return this.#reason
  }

  /** Whether something is tied to this monitor. */
  get isObserved(): boolean {
    return this.#first !== undefined || (this.#later?.size ?? 0) > 0
  }

  /** Calls the listeners immediately, in the order in which they were added. Idempotent. */
  close(reason: unknown): void {
    if (this.#closed) return
    this.#closed = true
    this.#reason = reason
    this.#cleanup?.()
    this.#cleanup = undefined
    this.source = undefined
    if (this.#early !== undefined) for (const dependent of this.#early) this.#tell(dependent)
    if (this.#first !== undefined) this.#tell(this.#first)
    if (this.#later !== undefined) for (const dependent of this.#later) this.#tell(dependent)
  }

  /**
   * Sets a function that runs at the close, before the listeners. It does not count as something tied to the monitor.
   */
  onCleanup(cleanup: () => void): void {
    this.#cleanup = cleanup
  }

  /**
   * Calls back once when the monitor closes, before all listeners of `onClose`. So the listener can still handle its own
   * entry before the tracker removes all. Never calls back if the monitor is closed already. Returns a function that
   * cancels the call.
   */
  beforeClose(listener: CloseListener): () => void {
    const dependent = dependentOf(listener)
    if (!this.#closed) (this.#early ??= new Set()).add(dependent)
    return () => void this.untie(dependent)
  }

  /**
   * Calls back once when the monitor closes. If it is closed already, the call comes in a microtask, so the caller
   * always has the returned function before. That function cancels the call. If the listener throws, the error
   * surfaces as uncaught.
   */
  onClose(listener: CloseListener): () => void {
    const dependent = dependentOf(listener)
    this.tie(dependent)
    return () => void this.untie(dependent)
  }

  /** Like `onClose`, but allocates no closure. So one dependent can be tied to many monitors cheaply. */
  tie(dependent: Dependent): void {
    if (this.isObserved) (this.#later ??= new Set()).add(dependent)
    else this.#first = dependent
    if (this.#closed) queueMicrotask(() => this.#tell(dependent))
  }

  /** Returns false if it was not tied. */
  untie(dependent: Dependent): boolean {
    if (this.#first !== dependent)
      return this.#later?.delete(dependent) === true || this.#early?.delete(dependent) === true
    this.#first = undefined
    return true
  }

  #tell(dependent: Dependent): void {
    if (!this.untie(dependent)) return
    try {
      dependent.closed(this)
    } catch (error) {
      throwUncaught(error)
    }
  }
}

const dependentOf = (listener: CloseListener): Dependent => ({ closed: ({ reason }) => listener(reason) })
