import { queueMicrotask } from '../../base/timers.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { ServiceView } from '../lookup/service-view.ts'

/** Counts what subscribers receive. */
export class WatchCounts {
  snapshots = 0
  /** Changes that a busy subscriber received together with a later one. */
  coalesced = 0
}

/** A reader of a watch. */
export interface Subscriber {
  /** There may be a new snapshot. Returns whether the subscriber waits for the next one. Never throws. */
  wake(): boolean
  /** The registry closes: the present snapshot is the last. Never throws. */
  close(): void
}

/**
 * All subscribers of one view. Each is waiting for a change, busy with the last snapshot, or late: busy, and there is
 * a new one. Cost of a change: proportional to the subscribers that become late.
 */
export class Subscribers {
  readonly view: ServiceView
  readonly #clock: Clock
  readonly #counts: WatchCounts
  readonly #emptied: () => void
  readonly #all = new Set<Subscriber>()
  readonly #waiting = new Set<Subscriber>()
  readonly #busy = new Set<Subscriber>()
  /** Late subscribers, with the time since when there has been a new snapshot. Oldest first. */
  readonly #late = new Map<Subscriber, number>()
  #wakeScheduled = false
  /** Set while subscribers wait and the snapshot contains stale instances. */
  #timer: Timer | undefined

  /** @param emptied - called when the last subscriber has left */
  constructor(view: ServiceView, clock: Clock, counts: WatchCounts, emptied: () => void) {
    this.view = view
    this.#clock = clock
    this.#counts = counts
    this.#emptied = emptied
  }

  get size(): number {
    return this.#all.size
  }

  has(subscriber: Subscriber): boolean {
    return this.#all.has(subscriber)
  }

  /** Since when the slowest subscriber has been late; Infinity: none is. */
  get lateSince(): number {
    for (const since of this.#late.values()) return since
    return Infinity
  }

  enter(subscriber: Subscriber): void {
    this.#all.add(subscriber)
    this.#busy.add(subscriber)
  }

  /** The subscriber has read the present snapshot. */
  took(subscriber: Subscriber): void {
    this.#counts.snapshots++
    if (this.#late.delete(subscriber)) this.#busy.add(subscriber)
  }

  /** The subscriber waits for the next change. */
  await(subscriber: Subscriber): void {
    if (!this.has(subscriber)) return
    this.#busy.delete(subscriber)
    this.#late.delete(subscriber)
    this.#waiting.add(subscriber)
    this.#setTimer()
  }

  leave(subscriber: Subscriber): void {
    this.#waiting.delete(subscriber)
    this.#busy.delete(subscriber)
    this.#late.delete(subscriber)
    if (this.#waiting.size === 0) this.#timer?.cancel()
    if (this.#all.delete(subscriber) && this.#all.size === 0) this.#emptied()
  }

  /**
   * The service changed. Wakes waiting subscribers after the events of the change, once for all changes of this turn.
   */
  changed(): void {
    this.#markLate()
    if (this.#wakeScheduled || this.#waiting.size === 0) return
    this.#wakeScheduled = true
    queueMicrotask(() => {
      this.#wakeScheduled = false
      this.#wake()
    })
  }

  close(): void {
    for (const subscriber of [...this.#all]) subscriber.close()
  }

  /** Counts the change for subscribers that are not waiting. */
  #markLate(): void {
    this.#counts.coalesced += this.#late.size
    for (const subscriber of this.#busy) this.#late.set(subscriber, this.#clock.now())
    this.#busy.clear()
  }

  #wake(): void {
    for (const subscriber of [...this.#waiting]) {
      // An earlier subscriber may have ended this one.
      if (!this.has(subscriber)) continue
      if (subscriber.wake() || !this.#waiting.delete(subscriber)) continue
      this.#busy.add(subscriber)
    }
    this.#setTimer()
  }

  /** Wakes the subscribers when the first stale instance expires. */
  #setTimer(): void {
    this.#timer?.cancel()
    const { leftMs } = this.view
    if (this.#waiting.size > 0 && leftMs !== Infinity) {
      this.#timer = this.#clock.setTimer(() => {
        // Nothing expires during a freeze. Its end wakes all.
        if (leftMs <= 0 || this.view.leftMs < leftMs) this.changed()
      }, leftMs)
    }
  }
}
