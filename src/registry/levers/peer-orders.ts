import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import type { Diff, DownReason, NodeInfo } from '../../tracker/types.ts'
import { printValue } from '../../tracker/validation.ts'
import type { RejectedLever } from '../events.ts'
import type { OrderAges } from './order-ages.ts'
import type { OrderBook } from './order-book.ts'
import { LEVER_TOPIC, readOrderEntry } from './order-entry.ts'
import { MAX_LEVERS } from './spec.ts'
import type { LeverAuthor, LeverEndReason } from './types.ts'

/**
 * A node that meets an administrator during a freeze has just joined, or was cut off. It reads the cluster for so many
 * ms before it freezes. Otherwise it would keep an empty view. A join of 100,000 entries takes 2 s.
 */
const CATCH_UP_MS = 5_000

/** A node that is down for another reason may only be cut off, so its orders stay (L5). */
const ENDS: Partial<Record<DownReason, LeverEndReason>> = {
  left: 'abandoned',
  replaced: 'abandoned',
  disallowed: 'disallowed',
}

/** A new order whose write does not seem recent. */
const IN_DOUBT = Symbol('in doubt')

export interface PeerOrdersPorts {
  readonly tracker: Tracker
  readonly book: OrderBook
  readonly ages: OrderAges
  readonly isAdministrator: (node: NodeId) => boolean
  readonly rejected: (event: RejectedLever) => void
}

/**
 * Reads the orders of other nodes into the book. It follows the tracker itself, so orders arrive during a freeze too.
 * Cost: one comparison for each entry of a diff.
 */
export class PeerOrders {
  readonly #ports: PeerOrdersPorts
  /** Each write counts once. An entry that is shown again says nothing new about its time. */
  #read = new WeakSet<Entry<Json>>()
  #detach: () => void = () => undefined

  constructor(ports: PeerOrdersPorts) {
    this.#ports = ports
  }

  /** Reads what the tracker already holds, and follows it until `stop`. */
  start(): void {
    const { tracker } = this.#ports
    const onDiff = (diff: Diff): void => this.#receive(diff)
    const onUp = ({ node }: { readonly node: NodeInfo }): void => this.#compare(node.id, CATCH_UP_MS)
    const onDown = ({ node, reason }: { readonly node: NodeInfo; readonly reason: DownReason }): void => {
      const end = ENDS[reason]
      if (end !== undefined) this.#endAll(node.id, end)
    }
    tracker.on('diff', onDiff).on('node_up', onUp).on('node_down', onDown).on('node_dead', onDown)
    this.#detach = () =>
      void tracker.off('diff', onDiff).off('node_up', onUp).off('node_down', onDown).off('node_dead', onDown)
    const entries = tracker.list(LEVER_TOPIC)
    for (const entry of entries) this.#checkAuthor(entry)
    for (const node of new Set(entries.map((entry) => entry.node))) this.#compare(node, CATCH_UP_MS)
  }

  stop(): void {
    this.#detach()
  }

  /** These nodes became administrators, or are none any longer. */
  reconsider(nodes: readonly NodeId[]): void {
    this.#read = new WeakSet()
    for (const node of nodes) {
      if (this.#ports.isAdministrator(node)) this.#compare(node, 0)
      else {
        this.#ports.ages.forget(node)
        this.#endAll(node, 'disallowed')
      }
    }
  }

  #receive({ node, joins, leaves, updates, reason, reasons }: Diff): void {
    if (reason !== undefined) return
    const joined = joins.filter(isOrder)
    for (const entry of joined) this.#checkAuthor(entry)
    if (!this.#obeys(node)) return
    const left = leaves.filter(isOrder)
    for (const { key, ref } of left) if (reasons?.get(ref) === 'expired') this.#end(node, key, 'expired')
    if (joined.length + left.length > 0 || updates.some(({ entry }) => isOrder(entry))) this.#compare(node, 0)
  }

  #obeys(node: NodeId): boolean {
    const { tracker, isAdministrator } = this.#ports
    return node !== tracker.id && isAdministrator(node) && !tracker.closed
  }

  /**
   * Makes the book agree with the entries of an administrator that is up. A new freeze acts after `delayMs`.
   *
   * @param wasAsked - the administrator has just been asked for its time
   */
  #compare(node: NodeId, delayMs: number, wasAsked = false): void {
    const { tracker, book, ages } = this.#ports
    const info = this.#obeys(node) ? tracker.nodeInfo(node) : undefined
    if (info?.status !== 'up') return
    const entries = tracker.entriesOf(node).filter(isOrder)
    const present = new Set(entries.map(({ key }) => key))
    const missing = book.idsOf(node).filter((id) => !present.has(id))
    const by = Object.freeze({ id: node, name: info.name })
    // New orders first, so that no lookup falls between a lever and its successor.
    for (const entry of entries) {
      if (this.#read.has(entry) || book.isBarred(entry.key) || !this.#obeys(node)) continue
      this.#read.add(entry)
      const fault = this.#take(entry, by, delayMs, MAX_LEVERS + missing.length)
      if (fault === IN_DOUBT && wasAsked) {
        this.#reject(
          entry,
          'ROLLCALL_LEVER_INVALID',
          'it seems old, and its node does not confirm that it is recent',
        )
      } else if (fault === IN_DOUBT) {
        this.#read.delete(entry)
        ages.ask(node, () => this.#compare(node, delayMs, true))
      } else if (fault !== undefined) {
        // Its author writes it again and again.
        book.bar(entry.key)
        this.#reject(entry, 'ROLLCALL_LEVER_INVALID', fault)
      }
    }
    for (const id of missing) book.end(id, 'released')
  }

  /** Returns the rule that the entry breaks, if any. */
  #take(
    entry: Entry<Json>,
    by: LeverAuthor,
    delayMs: number,
    limit: number,
  ): string | typeof IN_DOUBT | undefined {
    const { tracker, book, ages } = this.#ports
    const { key: id, node } = entry
    const read = readOrderEntry(entry)
    if (typeof read === 'string') return read
    const known = book.get(id)
    if (read.kind === 'release') {
      book.bar(id)
      if (known?.scope === 'cluster') book.end(id, 'released', by)
      return undefined
    }
    // The author wrote the number before it was last heard.
    const leftMs = read.leftMs - tracker.silenceOf(node)
    const { spec, at } = read
    if (known !== undefined) {
      if (known.by.id === node) book.shorten(id, leftMs)
    } else if (leftMs <= 0) book.bar(id)
    else if (!ages.isRecent(node, read)) return IN_DOUBT
    else if (book.idsOf(node).length >= limit) return `its node has more than ${MAX_LEVERS} levers`
    else book.add({ id, spec, by, at }, leftMs, spec.kind === 'freeze' ? delayMs : 0)
    return undefined
  }

  #end(node: NodeId, id: string, reason: LeverEndReason): void {
    const { book } = this.#ports
    if (book.get(id)?.by.id === node) book.end(id, reason)
  }

  #endAll(node: NodeId, reason: LeverEndReason): void {
    const { book } = this.#ports
    for (const id of book.idsOf(node)) if (book.get(id)?.scope === 'cluster') book.end(id, reason)
  }

  #checkAuthor(entry: Entry<Json>): void {
    const { tracker, isAdministrator } = this.#ports
    if (entry.node === tracker.id || isAdministrator(entry.node)) return
    this.#reject(entry, 'ROLLCALL_LEVER_FORBIDDEN', 'the option administrators does not list its node')
  }

  #reject({ node, key }: Entry<Json>, code: RejectedLever['code'], fault: string): void {
    const name = this.#ports.tracker.nodeInfo(node)?.name || node
    const message = `${name} published the lever ${printValue(key)}, which is ignored: ${fault}`
    this.#ports.rejected(Object.freeze({ node, code, message }))
  }
}

const isOrder = ({ topic }: Entry<Json>): boolean => topic === LEVER_TOPIC
