import { BoundedMap } from '../../../base/bounded-map.ts'
import { Monitor } from '../../../tracker/monitors/monitor.ts'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import type { Tracker } from '../../../tracker/tracker.ts'
import type { Order } from './order-book.ts'
import { LEVER_TOPIC, orderMeta, REFRESH_MS, RELEASE_META } from './order-entry.ts'
import type { LeverEndReason } from '../../api/levers.ts'

/** A release can stay for a day, and every node holds it. This is enough for all levers of 8 administrators, and leaves room for orders. */
const MAX_RELEASES = 512

/** The entries by which this node tells the cluster of its orders. It sends nothing while there are none. */
export class OwnOrders {
  readonly #tracker: Tracker
  readonly #clock: Clock
  /** The next refresh of each order, and the end of each release. By the id of the lever. */
  readonly #timers = new Map<string, Timer>()
  readonly #releases = new BoundedMap<string, true>(MAX_RELEASES, (id) => this.withdraw(id, 'expired'))
  readonly #monitor = new Monitor()

  constructor(tracker: Tracker, clock: Clock) {
    this.#tracker = tracker
    this.#clock = clock
  }

  /** Publishes an order until `withdraw`. Throws as `tracker.track`. */
  publish(order: Order): void {
    const { id, spec } = order
    this.#tracker.track(this.#monitor, LEVER_TOPIC, id, orderMeta(order, spec.forMs))
    this.#tracker.flush()
    this.#refreshLater(order, this.#clock.now() + spec.forMs)
  }

  /**
   * Publishes that a lever has ended, in place of its order if it is one of this node. The entry stays as long as that lever could
   * last anywhere. For the lever of another node, it throws as `tracker.track`.
   */
  publishRelease(id: string, leftMs: number): void {
    this.#timers.get(id)?.cancel()
    if (this.has(id)) this.#tracker.update(this.#monitor, LEVER_TOPIC, id, RELEASE_META, { urgent: true })
    else this.#tracker.track(this.#monitor, LEVER_TOPIC, id, RELEASE_META)
    this.#tracker.flush()
    this.#after(leftMs + 2 * REFRESH_MS, id, () => this.withdraw(id, 'expired'))
    this.#releases.set(id, true)
  }

  /** Whether this node publishes an order or a release with this id. */
  has(id: string): boolean {
    return this.#timers.has(id)
  }

  /** Removes an entry. Other nodes receive the reason. */
  withdraw(id: string, reason: LeverEndReason): void {
    this.#timers.get(id)?.cancel()
    this.#releases.delete(id)
    if (!this.#timers.delete(id)) return
    this.#tracker.untrack(this.#monitor, LEVER_TOPIC, id, reason)
    this.#tracker.flush()
  }

  /** Call it after the tracker has begun to close. */
  stop(): void {
    for (const timer of this.#timers.values()) timer.cancel()
    this.#timers.clear()
    this.#monitor.close()
  }

  #refreshLater(order: Order, endsAt: number): void {
    this.#after(REFRESH_MS, order.id, () => {
      this.#refreshLater(order, endsAt)
      const leftMs = Math.max(0, Math.floor(endsAt - this.#clock.now()))
      this.#tracker.update(this.#monitor, LEVER_TOPIC, order.id, orderMeta(order, leftMs), { urgent: true })
    })
  }

  #after(ms: number, id: string, run: () => void): void {
    if (this.#tracker.closed) return
    const timer = this.#clock.setTimer(() => {
      if (!this.#tracker.closed) run()
    }, ms)
    this.#timers.set(id, timer)
  }
}
