import { RollcallError } from '../../base/errors.ts'
import { printValue } from '../../base/validation.ts'
import { idOf } from '../notes.ts'
import type { Presence } from '../presence.ts'
import { codeOf, type Row } from './table.ts'

/** No comparison can find out that a user without a row was here. So rejected leaves are kept, as many as a full node has users. */
const MAX_LEAVES = 250_000
/** If the table takes other rows so long after a leave and still rejects it, it is meant to. */
const LEAVE_MS = 3_600_000

/**
 * The rows that the table has rejected, so that only comparisons try them again, and report nothing new.
 *
 * A pool closes its connection after each error, so a batch costs up to two connections for each kind of error in it. It costs
 * far more if the role may not use PL/pgSQL. Kept leaves are lost if the server stops before a comparison has saved them. If
 * thousands stay rejected, a valid one can wait for several comparisons, or be forgotten first.
 */
export class Rejections {
  readonly #presence: Presence
  /** One for each such user who is online, in the cluster or in the table. */
  readonly #rows = new Map<string, Row>()
  /** The events of users who have left, oldest first. */
  readonly #leaves = new Map<string, Row>()
  /** By the code of PostgreSQL. */
  readonly #unreported = new Map<string, { readonly error: RollcallError; readonly rows: Row[] }>()
  /** When the table last took a row. */
  #acceptedAt = -Infinity

  constructor(presence: Presence) {
    this.#presence = presence
  }

  /** Whether the table has rejected the same status of this user. */
  has(row: Row): boolean {
    return this.#rows.get(idOf(row))?.online === row.online
  }

  add(row: Row, error: RollcallError): void {
    if (this.#leaves.get(idOf(row)) === row) return
    this.#leaves.delete(idOf(row))
    const isKnown = this.#rows.has(idOf(row))
    this.#rows.set(idOf(row), row)
    if (isKnown) return
    this.#unreported.getOrInsert(codeOf(error.cause), { error, rows: [] }).rows.push(row)
  }

  accept(rows: readonly Row[]): void {
    this.#acceptedAt = this.#presence.clock.wallNow()
    for (const row of rows) {
      this.#rows.delete(idOf(row))
      this.#leaves.delete(idOf(row))
    }
  }

  /** Takes leaves that were just tried, and keeps the rejected ones. The next visit is reported again. */
  endVisits(leaves: readonly Row[]): void {
    for (const leave of leaves) if (this.#rows.delete(idOf(leave))) this.#leaves.set(idOf(leave), leave)
    for (const id of this.#leaves.keys()) {
      if (this.#leaves.size <= MAX_LEAVES) break
      this.#leaves.delete(id)
    }
  }

  get leaveCount(): number {
    return this.#leaves.size
  }

  /** Returns the leaves to try again, oldest first. Forgets those whose users are back. */
  dueLeaves(): Row[] {
    const isOnline = this.#onlineTest()
    for (const [id, leave] of this.#leaves) if (isOnline(leave)) this.#leaves.delete(id)
    return [...this.#leaves.values()]
  }

  forgetOldLeaves(): void {
    for (const [id, { at }] of this.#leaves) if (at < this.#acceptedAt - LEAVE_MS) this.#leaves.delete(id)
  }

  /**
   * Forgets the rows that need no correction. Returns the corrections with the `since` of their first attempt, and without those
   * that a kept leave will make.
   */
  merge(corrections: readonly Row[]): Row[] {
    const rows = corrections
      .filter((row) => row.online || !this.#leaves.has(idOf(row)))
      .map((row) => (this.has(row) ? { ...row, since: (this.#rows.get(idOf(row)) as Row).since } : row))
    this.#keepOnly(rows)
    return rows
  }

  /** Forgets the rows of users who are not online in the cluster. */
  forgetAbsent(): void {
    const isOnline = this.#onlineTest()
    this.#keepOnly([...this.#rows.values()].filter((row) => row.online && isOnline(row)))
  }

  /** Reports the new rows, with one problem for each reason. */
  report(): void {
    for (const { error, rows } of this.#unreported.values()) {
      const { topic, key } = rows[0] as Row
      const more = rows.length === 1 ? 'is' : `and ${rows.length - 1} more are`
      const text = `the row of ${printValue(key)} in ${printValue(topic)} ${more} not saved: ${error.message}`
      this.#presence.reportProblem(
        rows.every((row) => row.topic === topic) ? topic : '',
        new RollcallError('ROLLCALL_LAST_SEEN_LOST', text, { cause: error.cause }),
      )
    }
    this.#unreported.clear()
  }

  #keepOnly(rows: readonly Row[]): void {
    const kept = rows.filter((row) => this.has(row))
    this.#rows.clear()
    for (const row of kept) this.#rows.set(idOf(row), row)
  }

  /** Reads each topic once. */
  #onlineTest(): (row: Row) => boolean {
    const keys = new Map<string, Set<string>>()
    return ({ topic, key }) =>
      keys.getOrInsertComputed(topic, () => new Set(this.#presence.online(topic))).has(key)
  }
}
