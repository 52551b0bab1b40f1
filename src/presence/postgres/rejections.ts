import { RollcallError } from '../../base/errors.ts'
import { printValue } from '../../base/validation.ts'
import { idOf } from '../notes.ts'
import type { Presence } from '../presence.ts'
import { codeOf, type Row } from './table.ts'

/**
 * The rows that the table has rejected, so that they are neither tried nor reported again. It holds one row for each such user who
 * is online, in the cluster or in the table.
 */
export class Rejections {
  readonly #presence: Presence
  readonly #rows = new Map<string, Row>()
  /** By the code of PostgreSQL. */
  readonly #unreported = new Map<string, { readonly error: RollcallError; readonly rows: Row[] }>()

  constructor(presence: Presence) {
    this.#presence = presence
  }

  /** Whether the table has rejected the same status of this user. */
  has(row: Row): boolean {
    return this.#rows.get(idOf(row))?.online === row.online
  }

  add(row: Row, error: RollcallError): void {
    const isKnown = this.#rows.has(idOf(row))
    this.#rows.set(idOf(row), row)
    if (isKnown) return
    const group = this.#unreported.get(codeOf(error.cause)) ?? { error, rows: [] }
    this.#unreported.set(codeOf(error.cause), group)
    group.rows.push(row)
  }

  delete(row: Row): void {
    this.#rows.delete(idOf(row))
  }

  keepOnly(rows: readonly Row[]): void {
    const kept = rows.filter((row) => this.has(row))
    this.#rows.clear()
    for (const row of kept) this.#rows.set(idOf(row), row)
  }

  /** Forgets the users who are not online in the cluster. */
  forgetAbsent(): void {
    const joins = [...this.#rows.values()].filter(({ online }) => online)
    const topics = new Set(joins.map(({ topic }) => topic))
    const keys = new Map([...topics].map((topic) => [topic, new Set(this.#presence.online(topic))]))
    this.keepOnly(joins.filter(({ topic, key }) => keys.get(topic)?.has(key)))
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
}
