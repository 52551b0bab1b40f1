import type { Timer } from '../base/time/clock.ts'
import type { Entry } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import type { PresenceNode } from './node.ts'
import { CANDIDACY_TOPICS, NOTE_TOPICS } from '../tracker/trust/entry-kinds.ts'
import type { Diff } from '../tracker/types.ts'
import { idOf, Notes, readNote } from './notes.ts'

/** Time for a beat to reach the other nodes, ms. */
const TRANSIT_MS = 250

/**
 * Makes the grace of a key end at about the same time on all nodes, although they learn of this node's writes only with
 * its beats. A join and a leave between two beats cancel each other, so a note tells the others of that visit. And when
 * a user returns shortly before the grace ends, the beat is sent early, so that no other node reports the user as
 * offline.
 */
export class Visits {
  readonly #local: PresenceNode
  readonly #graceMs: number
  readonly #notes: Notes
  /** The keys of the notes that wait for the next beat, and the ref of the last one. */
  readonly #unsent = new Set<string>()
  #lastRef = 0
  #flush: { readonly at: number; readonly timer: Timer } | undefined

  constructor(local: PresenceNode, graceMs: number) {
    this.#local = local
    this.#graceMs = graceMs
    // A note must stay for one period until it is sent, and for another until a node that missed that beat has synced.
    this.#notes = new Notes(local, NOTE_TOPICS.visits, 2 * local.options.broadcastPeriodMs + TRANSIT_MS)
  }

  /** An entry of this node has left. */
  ended(entry: Entry<Json>): void {
    const { progress } = this.#local
    if (!progress.isUnsent(entry.ref)) return
    if (this.#graceMs === 0 && this.#local.tracker.count(CANDIDACY_TOPICS.status) === 0) return
    if (!progress.isUnsent(this.#lastRef)) this.#unsent.clear()
    if (this.#unsent.has(idOf(entry))) return
    const ref = this.#notes.tellOf(entry)
    if (ref === undefined) return
    this.#lastRef = ref
    this.#unsent.add(idOf(entry))
  }

  /** A key that left at `leftAt` has an entry on this node again. */
  returned(leftAt: number): void {
    const { clock, options } = this.#local
    const leftMs = leftAt + this.#graceMs - clock.now()
    if (this.#graceMs === 0 || leftMs > options.broadcastPeriodMs + TRANSIT_MS) return
    const delayMs = Math.max(0, leftMs - TRANSIT_MS) / 2
    if (this.#flush !== undefined && this.#flush.at <= clock.now() + delayMs) return
    this.#flush?.timer.cancel()
    const flush = (): void => {
      this.#flush = undefined
      this.#local.tracker.flush()
    }
    this.#flush = { at: clock.now() + delayMs, timer: clock.setTimer(flush, delayMs) }
  }

  /** The entries of another node that came and went unseen. */
  of({ node, joins, leaves }: Diff): Entry<Json>[] {
    const notes =
      node === this.#local.tracker.id ? [] : joins.filter(({ topic }) => topic === NOTE_TOPICS.visits)
    // A diff that joins `$node` is that of a node which comes up, with all its entries. Its notes tell of old visits,
    // which are ignored like all other leaves from that time.
    if (notes.length === 0 || joins.some(({ topic }) => topic === '$node')) return []
    // A sync can bring an entry before the beat that would have had it. This node has then seen the visit itself, and
    // the note comes together with the leave.
    const seen = new Set(leaves.map(({ ref }) => ref))
    return notes.flatMap((note) => readNote(note) ?? []).filter(({ ref }) => !seen.has(ref))
  }

  close(): void {
    this.#flush?.timer.cancel()
    this.#notes.close()
  }
}
