import { follow } from '../../tracker/monitors/follow.ts'
import type { Subscribers, Subscriber } from './subscribers.ts'
import type { Snapshot } from '../api/watches.ts'

export interface SubscriptionParts {
  readonly subscribers: Subscribers
  /** Position of the option `since` compared with the present; undefined without it. */
  readonly position: 'present' | 'past' | 'unknown' | undefined
  readonly signal: AbortSignal | undefined
}

/** One reader of a watch. It remembers the last snapshot, so that it delivers each state at most once. */
export abstract class Subscription implements Subscriber {
  readonly #subscribers: Subscribers
  readonly #signal: AbortSignal | undefined
  #seen: Snapshot | undefined
  #mustReset: boolean
  #unfollow: (() => void) | undefined

  constructor({ subscribers, position: place, signal }: SubscriptionParts) {
    this.#subscribers = subscribers
    this.#signal = signal
    this.#mustReset = place === 'unknown'
    const { view } = subscribers
    // With `keep-last` the revision is not enough: stale instances change without it.
    if (place === 'present' && view.query.stale !== 'keep-last') this.#seen = view.snapshot()
  }

  abstract wake(): boolean

  /** False before the start and after the end. */
  protected get isWatching(): boolean {
    return this.#subscribers.has(this)
  }

  /** The registry has closed. `last` is the last snapshot, unless it was already delivered. */
  protected abstract end(last: Snapshot | undefined): void

  /** The signal has aborted. */
  protected abstract fail(reason: unknown): void

  /** Starts. Ends at once when the signal has aborted or the registry has closed. */
  enter(closed: boolean): void {
    this.#subscribers.enter(this)
    this.#unfollow = this.#signal && follow(this.#signal, this.#aborted)
    if (this.#signal?.aborted === true) this.#aborted()
    else if (closed) {
      this.leave()
      this.end(undefined)
    }
  }

  /** Stops. Idempotent. */
  leave(): void {
    this.#unfollow?.()
    this.#subscribers.leave(this)
  }

  close(): void {
    const last = this.take()
    this.leave()
    this.end(last)
  }

  /** The present snapshot; undefined when it was already delivered. */
  protected take(): Snapshot | undefined {
    const snapshot = this.#subscribers.view.snapshot()
    if (this.#seen !== undefined && isSameState(snapshot, this.#seen)) return undefined
    this.#seen = snapshot
    this.#subscribers.took(this)
    if (!this.#mustReset) return snapshot
    this.#mustReset = false
    return asReset(snapshot)
  }

  /** Wakes this subscription at the next change. */
  protected await(): void {
    this.#subscribers.await(this)
  }

  readonly #aborted = (): void => {
    this.leave()
    this.fail(this.#signal?.reason)
  }
}

/** One for each snapshot, so that HTTP encodes it once, although all its clients may return at the same time. */
const resets = new WeakMap<Snapshot, Snapshot>()

const asReset = (snapshot: Snapshot): Snapshot =>
  resets.getOrInsertComputed(snapshot, () => Object.freeze({ ...snapshot, reset: true }))

/** Stale instances are different objects, so comparing the arrays also covers `stale`. */
const isSameState = (a: Snapshot, b: Snapshot): boolean =>
  a.instances === b.instances && a.degraded === b.degraded
