import type { NodeId } from '../../../core/frame.ts'
import { isLibp2pId, noIdWarning } from '../../../core/node-id.ts'
import { RollcallError } from '../../../base/errors.ts'
import type { Random } from '../../../base/time/clock.ts'
import type { RegistryNode } from '../../api/node.ts'
import { printValue } from '../../../base/validation.ts'
import type { Registrations } from '../../registration/registrations.ts'
import type { RegistryLog } from '../../observers/registry-log.ts'
import { OrderBook } from './order-book.ts'
import { OwnOrders } from './own-orders.ts'
import { PeerOrders } from './peer-orders.ts'
import { MAX_LEVER_MS, MAX_LEVERS, readSpec } from './spec.ts'
import type { Lever, LeverAuthor, LeverEndReason, Levers, LeverSpec } from '../../api/levers.ts'
import type { AuditTrail } from '../../observers/audit-trail.ts'
import type { Outlet } from '../../observers/outlet.ts'
import type { Line } from '../../stages/line.ts'
import type { Journal } from '../journal/journal.ts'
import { LEVER_ID, LEVER_TOPIC } from './order-entry.ts'
import { reportedLevers, type ReportedLever } from './reports.ts'
import type { ExaminedNode } from '../../../tracker/views/types.ts'
import type { Overlay } from './overlay.ts'

export interface LeverDeskParts extends Pick<RegistryNode, 'tracker' | 'clock' | 'nodeInfo'> {
  readonly random: Random
  readonly log: RegistryLog
  readonly administrators: ReadonlySet<NodeId>
  readonly line: Pick<Line, 'enqueue' | 'override'>
  readonly overlay: Overlay
  readonly audit: AuditTrail
  readonly journal: Journal
  readonly outlet: Outlet
  readonly registrations: Registrations
}

/** See `Levers`. Takes the orders of this node and of administrators, applies them, and reports them. */
export class LeverDesk implements Levers {
  readonly #parts: LeverDeskParts
  readonly #book: OrderBook
  readonly #own: OwnOrders
  readonly #peers: PeerOrders
  #administrators: ReadonlySet<NodeId>
  #reported: readonly ReportedLever[] = []
  #rejected = 0
  #lastAt = -1

  constructor(parts: LeverDeskParts) {
    const { tracker, nodeInfo, clock, random, log, line, audit, outlet } = parts
    this.#parts = parts
    this.#administrators = parts.administrators
    this.#own = new OwnOrders(tracker, clock)
    this.#book = new OrderBook({
      clock,
      began: (lever) => this.#began(lever),
      ended: (lever, reason, by) => this.#ended(lever, reason, by),
      delayEnded: () => this.apply(),
    })
    this.#peers = new PeerOrders({
      tracker,
      nodeInfo,
      book: this.#book,
      clock,
      random,
      isAdministrator: (node) => this.#administrators.has(node),
      rejected: (event) => {
        this.#rejected++
        line.enqueue(() => {
          log.leverRejected(event)
          audit.leverRejected(event)
          outlet.dispatch('lever_rejected', event)
        })
      },
    })
  }

  /** Number of orders of peers that were ignored. */
  get rejected(): number {
    return this.#rejected
  }

  /** Call it after `line.start()`. */
  start(): void {
    this.#warnOfNames()
    this.#peers.start()
  }

  /** Call it after the tracker has begun to close. */
  stop(): void {
    this.#peers.stop()
    this.#own.stop()
    this.#book.clear()
    this.#parts.overlay.clear()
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
    // Of two levers that conflict, the later one wins. So two levers that are pulled in the same millisecond get
    // different times.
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
    if (lever === undefined) return this.#releaseElsewhere(id)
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

  /** Returns the levers that only other nodes obey. They never come into force here, but `release` knows them from now on. */
  noteReports(views: readonly ExaminedNode[]): readonly ReportedLever[] {
    const isNews = (id: string): boolean => this.#book.get(id) === undefined && !this.#own.has(id)
    this.#reported = reportedLevers(views, this.#parts.clock.wallNow()).filter(({ lever }) =>
      isNews(lever.id),
    )
    return this.#reported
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

  /** Ends the levers of authors that are no longer allowed. No event tells that of one that has stopped. */
  endUnless(isAllowed: (node: NodeId) => boolean): void {
    for (const { id, by } of this.list())
      if (by.id !== this.#parts.tracker.id && !isAllowed(by.id)) this.#book.end(id, 'disallowed')
  }

  /** Applies the orders of the book, and then reports. So a lookup inside a listener agrees with the event. */
  apply(report?: () => void): void {
    const { line, overlay, registrations } = this.#parts
    line.enqueue(() => {
      const orders = this.#book.acting()
      line.override(overlay.obey(orders))
      registrations.ignoreProbes(orders.flatMap(({ spec }) => (spec.kind === 'ignore-probe' ? [spec] : [])))
      report?.()
    })
  }

  /** Other nodes may still obey a lever that this one lacks: they have missed its release, or its author has stopped. */
  #releaseElsewhere(id: string): Lever {
    const { tracker, clock } = this.#parts
    const ended = this.#book.endedEarly(id)
    const isOrphan = ended?.scope === 'cluster' && tracker.getByKey(LEVER_TOPIC, id).length === 0
    const known = isOrphan
      ? ended
      : this.#reported.find(({ lever }) => lever.id === id && lever.until > clock.wallNow())?.lever
    const isUnseen =
      ended === undefined && typeof id === 'string' && LEVER_ID.test(id) && !this.#book.isBarred(id)
    const isTold =
      (known !== undefined || isUnseen) && this.#administrators.has(tracker.id) && !this.#own.has(id)
    // The time in a report may be wrong.
    if (isTold) this.#own.publishRelease(id, isOrphan ? ended.leftMs : MAX_LEVER_MS)
    if (isTold && known !== undefined) return known
    const others = isTold ? ' on this node. Nodes that still have it are told to end it' : ''
    throw new RollcallError(
      'ROLLCALL_LEVER_UNKNOWN',
      `No lever with the id ${printValue(id)} is in force${others}`,
    )
  }

  /**
   * Warns of items of `administrators` that are no node ids, such as names. That can be told only with libp2p, because
   * the ids of other transports may have any form.
   */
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
    const { log, audit, journal, outlet } = this.#parts
    journal.leverChanged(lever, lever.by)
    this.apply(() => {
      log.leverPulled(lever)
      audit.lever('lever_pull', lever, lever.by, lever.reason)
      outlet.dispatch('lever_pulled', { lever })
    })
  }

  #ended(lever: Lever, reason: LeverEndReason, by: LeverAuthor): void {
    const { tracker, log, audit, journal, outlet } = this.#parts
    if (lever.by.id === tracker.id && lever.scope === 'cluster') {
      if (reason === 'released') this.#own.publishRelease(lever.id, lever.leftMs)
      else this.#own.withdraw(lever.id, reason)
    }
    journal.leverChanged(lever, by, reason)
    this.apply(() => {
      log.leverEnded(lever, reason, by)
      audit.lever('lever_end', lever, by, reason)
      outlet.dispatch('lever_ended', { lever, reason, by })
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
