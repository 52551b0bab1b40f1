import type { Entry, NodeId } from '../../../core/frame.ts'
import type { Json } from '../../../core/json.ts'
import type { Random } from '../../../base/time/clock.ts'
import type { RegistryNode } from '../../api/node.ts'
import type { Diff, DownReason, NodeInfo } from '../../../tracker/types.ts'
import { NODE_TOPIC } from '../../../tracker/membership/node-entry.ts'
import { printValue } from '../../../base/validation.ts'
import type { RejectedLever } from '../../api/events.ts'
import { Answers } from './answers.ts'
import { Challenges } from './challenges.ts'
import type { Order, OrderBook } from './order-book.ts'
import { isRelease, LEVER_TOPIC, readOrderEntry } from './order-entry.ts'
import { MAX_LEVERS } from './spec.ts'
import type { LeverAuthor, LeverEndReason } from '../../api/levers.ts'

/**
 * A node that meets an administrator during a freeze has just joined, or was cut off. It reads the cluster for so many
 * ms before it freezes. Otherwise it would keep an empty view. A join of 100,000 entries takes 2 s.
 */
const CATCH_UP_MS = 5_000

/** A new order that waits for its confirmation (L6). Times are ms on the monotonic clock of this node. */
interface Unconfirmed {
  readonly order: Order
  readonly actsAt: number
  endsAt: number
}

export interface PeerOrdersPorts extends Pick<RegistryNode, 'tracker' | 'clock' | 'nodeInfo'> {
  readonly book: OrderBook
  readonly random: Random
  readonly isAdministrator: (node: NodeId) => boolean
  readonly rejected: (event: RejectedLever) => void
}

/**
 * Reads the orders of other nodes into the book, and answers their challenges. It follows the tracker itself, so orders arrive
 * during a freeze too. Cost: a few comparisons for each entry of a diff.
 */
export class PeerOrders {
  readonly #ports: PeerOrdersPorts
  readonly #challenges: Challenges
  readonly #answers: Answers
  /** By `keyOf`. */
  readonly #unconfirmed = new Map<string, Unconfirmed>()
  /** Each write counts once. An entry that is shown again says nothing new about its time. */
  #read = new WeakSet<Entry<Json>>()
  #detach: () => void = () => undefined

  constructor(ports: PeerOrdersPorts) {
    this.#ports = ports
    this.#challenges = new Challenges(ports.tracker, ports.clock, ports.random)
    this.#answers = new Answers(ports.tracker, ports.clock)
  }

  /** Reads what the tracker already holds, and follows it until `stop`. */
  start(): void {
    const { tracker } = this.#ports
    const onDiff = (diff: Diff): void => {
      this.#receive(diff)
      this.#readNonces(diff)
    }
    const onUp = ({ node }: { readonly node: NodeInfo }): void => this.#compare(node.id, CATCH_UP_MS)
    // A node that is down for another reason may have stopped, or be cut off. Its orders stay (L5).
    const onDown = ({ node, reason }: { readonly node: NodeInfo; readonly reason: DownReason }): void => {
      if (reason === 'disallowed') this.#endAll(node.id)
    }
    tracker.on('diff', onDiff).on('node_up', onUp).on('node_down', onDown).on('node_dead', onDown)
    this.#detach = () =>
      void tracker.off('diff', onDiff).off('node_up', onUp).off('node_down', onDown).off('node_dead', onDown)
    const entries = tracker.list(LEVER_TOPIC)
    for (const entry of entries) this.#checkAuthor(entry, true)
    for (const node of new Set(entries.map((entry) => entry.node))) this.#compare(node, CATCH_UP_MS)
  }

  stop(): void {
    this.#detach()
    this.#challenges.stop()
    this.#answers.stop()
  }

  /** These nodes became administrators, or are none any longer. */
  reconsider(nodes: readonly NodeId[]): void {
    this.#read = new WeakSet()
    for (const node of nodes) {
      if (this.#ports.isAdministrator(node)) this.#compare(node, 0)
      else this.#endAll(node)
    }
  }

  #receive({ node, joins, leaves, updates, reason, reasons }: Diff): void {
    if (reason !== undefined) return
    const joined = joins.filter(isOrder)
    const comesUp = joined.length > 0 && joins.some(({ topic }) => topic === NODE_TOPIC)
    for (const entry of joined) this.#checkAuthor(entry, comesUp)
    if (!this.#obeys(node)) return
    const left = leaves.filter(isOrder)
    for (const { key, ref } of left) if (reasons?.get(ref) === 'expired') this.#end(node, key, 'expired')
    if (joined.length + left.length > 0 || updates.some(({ entry }) => isOrder(entry))) this.#compare(node, 0)
  }

  #obeys(node: NodeId): boolean {
    const { tracker, isAdministrator } = this.#ports
    return node !== tracker.id && isAdministrator(node) && !tracker.closed
  }

  #readNonces({ joins }: Diff): void {
    for (const entry of joins) {
      this.#answers.read(entry)
      this.#challenges.read(entry)
    }
  }

  /** Makes the book agree with the entries of an administrator that is up. A new freeze acts after `delayMs`. */
  #compare(node: NodeId, delayMs: number): void {
    const { tracker, book } = this.#ports
    const info = this.#obeys(node) ? this.#ports.nodeInfo(node) : undefined
    if (info?.status !== 'up') return
    const entries = tracker.entriesOf(node).filter(isOrder)
    const by = Object.freeze({ id: node, name: info.name })
    const isTaken = ({ key }: Entry<Json>): boolean =>
      book.get(key)?.by.id === node || this.#unconfirmed.has(keyOf(node, key))
    let taken = entries.filter(isTaken).length
    for (const entry of entries) {
      if (this.#read.has(entry) || book.isBarred(entry.key) || !this.#obeys(node)) continue
      this.#read.add(entry)
      const isNew = !isTaken(entry)
      const fault = this.#take(entry, by, delayMs, taken < MAX_LEVERS)
      if (isNew && isTaken(entry)) taken++
      if (fault === undefined) continue
      // The author rewrites its entry for as long as the lever lasts. The id is barred, so that an invalid order is
      // reported only once.
      book.bar(entry.key)
      this.#reject(entry, 'ROLLCALL_LEVER_INVALID', fault)
    }
    const orders = new Set(entries.flatMap((entry) => (isRelease(entry) ? [] : entry.key)))
    const released = new Set(entries.filter(isRelease).map(({ key }) => key))
    // New orders first, so that no lookup falls between a lever and its successor.
    for (const id of book.idsOf(node)) {
      // An author that has restarted has lost its orders, and has not released them.
      const isWithdrawn = !orders.has(id) && book.incarnationOf(id) === info.incarnation
      if (isWithdrawn || released.has(id))
        this.#challenges.afterwards(node, () => this.#end(node, id, 'released'))
    }
  }

  /** Returns the rule that the entry breaks, if any. */
  #take(entry: Entry<Json>, by: LeverAuthor, delayMs: number, hasRoom: boolean): string | undefined {
    const { tracker, book, clock } = this.#ports
    const { key: id, node } = entry
    const read = readOrderEntry(entry)
    if (typeof read === 'string') return read
    const known = book.get(id)
    if (read.kind === 'release') {
      book.bar(id)
      // `#compare` ends the levers of this administrator itself.
      if (known?.scope === 'cluster' && known.by.id !== node) book.end(id, 'released', by)
      return undefined
    }
    // The entry says how much time was left when its author wrote it. That was before the author was last heard, so at
    // least this silence has passed since.
    const leftMs = read.leftMs - tracker.silenceOf(node)
    const { spec, at } = read
    const endsAt = clock.now() + leftMs
    const waiting = this.#unconfirmed.get(keyOf(node, id))
    if (known !== undefined) {
      if (known.by.id === node) book.renew(id, leftMs, entry.incarnation)
    } else if (waiting !== undefined) waiting.endsAt = Math.min(waiting.endsAt, endsAt)
    else if (leftMs <= 0) book.bar(id)
    else if (!hasRoom) return `its node has more than ${MAX_LEVERS} levers`
    else {
      const actsAt = clock.now() + (spec.kind === 'freeze' ? delayMs : 0)
      this.#beginWhenConfirmed({ order: { id, spec, by, at }, actsAt, endsAt })
    }
    return undefined
  }

  /** Without a confirmation the order is forgotten. Its next write asks again. */
  #beginWhenConfirmed(waiting: Unconfirmed): void {
    const { tracker, book, clock } = this.#ports
    const { order, actsAt } = waiting
    const [node, id] = [order.by.id, order.id]
    this.#unconfirmed.set(keyOf(node, id), waiting)
    this.#challenges.ask(node, (fault) => {
      this.#unconfirmed.delete(keyOf(node, id))
      if (!this.#obeys(node) || book.isBarred(id) || book.get(id) !== undefined) return
      const entry = tracker.getByKey(LEVER_TOPIC, id).find((entry) => entry.node === node)
      if (entry === undefined) return
      const now = clock.now()
      if (fault !== undefined) this.#reject(entry, 'ROLLCALL_LEVER_UNCONFIRMED', fault)
      else if (waiting.endsAt <= now) book.bar(id)
      else book.add(order, waiting.endsAt - now, actsAt - now, entry.incarnation)
    })
  }

  #end(node: NodeId, id: string, reason: LeverEndReason): void {
    const { book } = this.#ports
    if (book.get(id)?.by.id === node) book.end(id, reason)
  }

  #endAll(node: NodeId): void {
    const { book } = this.#ports
    for (const id of book.idsOf(node)) if (book.get(id)?.scope === 'cluster') book.end(id, 'disallowed')
  }

  /** @param isOld - a release stays for up to a day, and means nothing to a node that has never had its lever */
  #checkAuthor(entry: Entry<Json>, isOld: boolean): void {
    const { tracker, book, isAdministrator } = this.#ports
    if (entry.node === tracker.id || isAdministrator(entry.node)) return
    if (isOld && isRelease(entry) && book.get(entry.key) === undefined) return
    this.#reject(entry, 'ROLLCALL_LEVER_FORBIDDEN', 'the option administrators does not list its node')
  }

  #reject({ node, key }: Entry<Json>, code: RejectedLever['code'], fault: string): void {
    const name = this.#ports.nodeInfo(node)?.name || node
    const message = `${name} published the lever ${printValue(key)}, which is ignored: ${fault}`
    this.#ports.rejected(Object.freeze({ node, code, message }))
  }
}

const isOrder = ({ topic }: Entry<Json>): boolean => topic === LEVER_TOPIC

/** The key includes the node, because two administrators may choose the same id for their levers. */
const keyOf = (node: NodeId, id: string): string => `${id} ${node}`
