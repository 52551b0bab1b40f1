import { BoundedMap } from '../../../base/bounded-map.ts'
import type { NodeId } from '../../../core/frame.ts'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import type { CheckedSpec } from './spec.ts'
import type { Lever, LeverAuthor, LeverEndReason } from '../../api/levers.ts'

/** A lever as its author gave it. It never changes. */
export interface Order {
  readonly id: string
  readonly spec: CheckedSpec
  readonly by: LeverAuthor
  /** Ms since the epoch, on the clock of its author. */
  readonly at: number
}

/** An order in force. Times are ms on the monotonic clock of this node. */
interface InForce {
  readonly order: Order
  /** It never moves to a later time (L3). */
  endsAt: number
  /** The life of its author in which this node last saw the order. 0 for its own orders. */
  incarnation: number
  /** Undefined: the order acts already. */
  actsAt: number | undefined
}

export interface OrderBookPorts {
  readonly clock: Clock
  readonly began: (lever: Lever) => void
  /** @param by - who released it; otherwise its author */
  readonly ended: (lever: Lever, reason: LeverEndReason, by: LeverAuthor) => void
  /** An order that was added with a delay acts now. */
  readonly delayEnded: () => void
}

/** Ids of ended orders that are remembered. They take about 250 KB. */
const MAX_BARRED = 4_096
/** Ended orders that are remembered in full. */
const MAX_ENDED = 256

/** The orders in force on this node. It ends each one on this node's own clock. Without orders it has no timer. */
export class OrderBook {
  readonly #ports: OrderBookPorts
  readonly #inForce = new Map<string, InForce>()
  readonly #barred = new BoundedMap<string, true>(MAX_BARRED)
  readonly #ended = new BoundedMap<string, InForce>(MAX_ENDED)
  #timer: Timer | undefined

  constructor(ports: OrderBookPorts) {
    this.#ports = ports
  }

  /** Undefined unless the order is in force. */
  get(id: string): Lever | undefined {
    const held = this.#inForce.get(id)
    return held && this.#toLever(held)
  }

  /** An order that has ended here, and whose time is not over. */
  endedEarly(id: string): Lever | undefined {
    const held = this.#ended.get(id)
    return held !== undefined && held.endsAt > this.#ports.clock.now() ? this.#toLever(held) : undefined
  }

  /** Oldest first, in the same order on every node. */
  list(): readonly Lever[] {
    return Object.freeze(this.#sorted().map((held) => this.#toLever(held)))
  }

  /** The orders that act now, sorted as `list`. */
  acting(): readonly Order[] {
    return this.#sorted().flatMap(({ order, actsAt }) => (actsAt === undefined ? [order] : []))
  }

  /** Ids of the orders of one node. */
  idsOf(node: NodeId): string[] {
    return [...this.#inForce].flatMap(([id, { order }]) => (order.by.id === node ? [id] : []))
  }

  /** Whether this id must never come into force again (L4). */
  isBarred(id: string): boolean {
    return this.#barred.has(id)
  }

  bar(id: string): void {
    this.#barred.set(id, true)
  }

  /** Puts an order in force for `leftMs`. It acts after `delayMs`. */
  add(order: Order, leftMs: number, delayMs = 0, incarnation = 0): Lever {
    const now = this.#ports.clock.now()
    const held = { order, endsAt: now + leftMs, incarnation, actsAt: delayMs > 0 ? now + delayMs : undefined }
    const lever = this.#toLever(held)
    this.#inForce.set(order.id, held)
    this.#schedule()
    this.#ports.began(lever)
    return lever
  }

  /** See `InForce.incarnation`. */
  incarnationOf(id: string): number | undefined {
    return this.#inForce.get(id)?.incarnation
  }

  /** Its author has written the order again. It ends after `leftMs` at the latest. */
  renew(id: string, leftMs: number, incarnation: number): void {
    const held = this.#inForce.get(id)
    if (held === undefined) return
    held.incarnation = incarnation
    held.endsAt = Math.min(held.endsAt, this.#ports.clock.now() + leftMs)
    this.#schedule()
  }

  /** Does nothing unless the order is in force. */
  end(id: string, reason: LeverEndReason, by?: LeverAuthor): void {
    const held = this.#inForce.get(id)
    if (held === undefined) return
    this.#inForce.delete(id)
    this.#ended.set(id, held)
    // An author that only took a new incarnation, or is listed again, still holds its order.
    if (reason === 'expired' || reason === 'released') this.bar(id)
    this.#schedule()
    this.#ports.ended(this.#toLever(held), reason, by ?? held.order.by)
  }

  /** Forgets all orders, and reports nothing. */
  clear(): void {
    this.#inForce.clear()
    this.#schedule()
  }

  #schedule(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    if (this.#inForce.size === 0) return
    const { clock } = this.#ports
    let dueAt = Infinity
    for (const { endsAt, actsAt = Infinity } of this.#inForce.values())
      dueAt = Math.min(dueAt, endsAt, actsAt)
    this.#timer = clock.setTimer(() => this.#tick(), Math.max(0, dueAt - clock.now()))
  }

  #tick(): void {
    const now = this.#ports.clock.now()
    for (const [id, held] of this.#inForce) {
      if (held.endsAt <= now) this.end(id, 'expired')
      else if (held.actsAt !== undefined && held.actsAt <= now) {
        held.actsAt = undefined
        this.#ports.delayEnded()
      }
    }
    this.#schedule()
  }

  #sorted(): InForce[] {
    return [...this.#inForce.values()].sort(
      ({ order: a }, { order: b }) => a.at - b.at || (a.id < b.id ? -1 : 1),
    )
  }

  #toLever({ order: { id, spec, by, at }, endsAt }: InForce): Lever {
    const { clock } = this.#ports
    const leftMs = Math.max(0, Math.round(endsAt - clock.now()))
    return Object.freeze({ id, ...spec, by, at, leftMs, until: clock.wallNow() + leftMs })
  }
}
