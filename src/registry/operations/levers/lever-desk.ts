import type { NodeId } from '../../../core/frame.ts'
import { isLibp2pId, noIdWarning } from '../../../core/node-id.ts'
import { RollcallError } from '../../../errors.ts'
import type { Clock, Random } from '../../../tracker/ports.ts'
import type { Tracker } from '../../../tracker/tracker.ts'
import { printValue } from '../../../tracker/validation.ts'
import type { Registrations } from '../../registration/registrations.ts'
import type { RegistryLog } from '../../observers/registry-log.ts'
import type { ServiceState, ServiceStatePorts } from '../../state/service-state.ts'
import { OrderBook } from './order-book.ts'
import { OwnOrders } from './own-orders.ts'
import { PeerOrders } from './peer-orders.ts'
import { MAX_LEVERS, readSpec } from './spec.ts'
import type { Lever, LeverAuthor, LeverEndReason, Levers, LeverSpec } from '../../api/levers.ts'

export interface LeverDeskParts extends Pick<ServiceStatePorts, 'dispatch'> {
  readonly tracker: Tracker
  readonly clock: Clock
  readonly random: Random
  readonly log: RegistryLog
  readonly administrators: ReadonlySet<NodeId>
  readonly services: ServiceState
  readonly registrations: Registrations
}

/** See `Levers`. Takes the orders of this node and of administrators, applies them, and reports them. */
export class LeverDesk implements Levers {
  readonly #parts: LeverDeskParts
  readonly #book: OrderBook
  readonly #own: OwnOrders
  readonly #peers: PeerOrders
  #administrators: ReadonlySet<NodeId>
  #rejected = 0
  #lastAt = -1

  constructor(parts: LeverDeskParts) {
    const { tracker, clock, random, log, services, dispatch } = parts
    this.#parts = parts
    this.#administrators = parts.administrators
    this.#own = new OwnOrders(tracker, clock)
    this.#book = new OrderBook({
      clock,
      began: (lever) => this.#began(lever),
      ended: (lever, reason, by) => this.#ended(lever, reason, by),
      delayEnded: () => this.#apply(() => undefined),
    })
    this.#peers = new PeerOrders({
      tracker,
      book: this.#book,
      clock,
      random,
      isAdministrator: (node) => this.#administrators.has(node),
      rejected: (event) => {
        this.#rejected++
        log.leverRejected(event)
        services.audit.leverRejected(event)
        dispatch('lever_rejected', event)
      },
    })
  }

  /** Number of orders of peers that were ignored. */
  get rejected(): number {
    return this.#rejected
  }

  /** Call it after `services.start()`. */
  start(): void {
    this.#warnOfNames()
    this.#peers.start()
  }

  /** Call it after the tracker has begun to close. */
  stop(): void {
    this.#peers.stop()
    this.#own.stop()
    this.#book.clear()
  }

  pull(given: LeverSpec): Lever {
    const spec = readSpec(given)
    if (typeof spec === 'string')
      throw new RollcallError('ROLLCALL_INVALID_ARGUMENT', `The lever is not valid: ${spec}`)
    this.#checkOpen()
    const by = this.#self
    const isShared = spec.scope === 'cluster'
    if (isShared) this.#checkAdministrator('pull a lever with the scope node')
    if (this.#book.idsOf(by.id).length >= MAX_LEVERS) {
      const message = `This node has ${MAX_LEVERS} levers, which is the limit: release one first`
      throw new RollcallError('ROLLCALL_LIMIT_EXCEEDED', message)
    }
    // The later of two levers wins, so no two of them have the same time.
    this.#lastAt = Math.max(this.#lastAt + 1, this.#parts.clock.wallNow())
    const order = { id: this.#newId(), spec, by, at: this.#lastAt }
    if (isShared) this.#own.publish(order)
    // A listener of the write may have closed the registry.
    this.#checkOpen()
    return this.#book.add(order, spec.forMs)
  }

  release(id: string): Lever {
    this.#checkOpen()
    const lever = this.#book.get(id)
    if (lever === undefined)
      throw new RollcallError('ROLLCALL_LEVER_UNKNOWN', `No lever with the id ${printValue(id)} is in force`)
    const by = this.#self
    if (lever.by.id !== by.id) {
      this.#checkAdministrator('release the lever on an administrator')
      this.#own.publishRelease(id, lever.leftMs)
    }
    this.#book.end(id, 'released', by)
    return lever
  }

  list(): readonly Lever[] {
    return this.#book.list()
  }

  get administrators(): ReadonlySet<NodeId> {
    return this.#administrators
  }

  /** Replaces the option `administrators`. The orders of nodes that it no longer lists end. */
  changeAdministrators(administrators: ReadonlySet<NodeId>): void {
    const before = this.#administrators
    this.#administrators = administrators
    this.#warnOfNames()
    const all = [...before, ...administrators]
    this.#peers.reconsider(all.filter((node) => before.has(node) !== administrators.has(node)))
  }

  /** Other transports have ids of any form. */
  #warnOfNames(): void {
    const { tracker, log } = this.#parts
    if (!isLibp2pId(tracker.id)) return
    for (const item of this.#administrators)
      if (!isLibp2pId(item)) log.uselessOption(noIdWarning('administrators', item))
  }

  get #self(): LeverAuthor {
    const { id, name } = this.#parts.tracker
    return Object.freeze({ id, name })
  }

  #began(lever: Lever): void {
    const { log, services, dispatch } = this.#parts
    services.journal.leverChanged(lever, lever.by)
    this.#apply(() => {
      log.leverPulled(lever)
      services.audit.lever('lever_pull', lever, lever.by, lever.reason)
      dispatch('lever_pulled', { lever })
    })
  }

  #ended(lever: Lever, reason: LeverEndReason, by: LeverAuthor): void {
    const { tracker, log, services, dispatch } = this.#parts
    if (lever.by.id === tracker.id) this.#own.withdraw(lever.id, reason)
    services.journal.leverChanged(lever, by, reason)
    this.#apply(() => {
      log.leverEnded(lever, reason, by)
      services.audit.lever('lever_end', lever, by, reason)
      dispatch('lever_ended', { lever, reason, by })
    })
  }

  /** Applies the orders of the book, and then reports. So a lookup inside a listener agrees with the event. */
  #apply(report: () => void): void {
    const { services, registrations } = this.#parts
    services.betweenDiffs(() => {
      const orders = this.#book.acting()
      services.obey(orders)
      registrations.ignoreProbes(orders.flatMap(({ spec }) => (spec.kind === 'ignore-probe' ? [spec] : [])))
      report()
    })
  }

  #newId(): string {
    let number = Math.floor(this.#parts.random.next() * 2 ** 32)
    for (;;) {
      const id = (number++ % 2 ** 32).toString(16).padStart(8, '0')
      if (this.#book.get(id) === undefined && !this.#book.isBarred(id)) return id
    }
  }

  #checkAdministrator(otherWay: string): void {
    const { id } = this.#parts.tracker
    if (this.#administrators.has(id)) return
    const message = `This node is no administrator: add ${id} to the option administrators of every node, or ${otherWay}`
    throw new RollcallError('ROLLCALL_LEVER_FORBIDDEN', message)
  }

  #checkOpen(): void {
    if (this.#parts.tracker.closed) throw new RollcallError('ROLLCALL_CLOSED')
  }
}
