import { RollcallError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import { inBackground } from '../../base/time/system.ts'
import { printValue } from '../../base/validation.ts'
import { isUserTopic } from '../arguments.ts'
import { idOf } from '../notes.ts'
import type { Presence } from '../presence.ts'
import { COMPARISON, isAboutData, isSameFailure, type Row, type Table } from './table.ts'

const BATCH_SIZE = 1_000
/** Time in which events collect for a batch, ms. */
const COLLECT_MS = 100
const RETRY_MS = 1_000
const STOP_TIMEOUT_MS = 60_000

const sleep = (clock: Clock, ms: number): Promise<void> =>
  new Promise((resolve) => clock.setTimer(resolve, ms))

/** Saves the `status` events of a presence, one statement at a time, and corrects the rows that are wrong nevertheless. */
export class Writer {
  readonly #presence: Presence
  readonly #table: Table
  readonly #clock: Clock
  /** For the waits that must not keep the process alive. */
  readonly #background: Clock
  /** The latest status of each user. */
  readonly #unsaved = new Map<string, Row>()
  #isWriting = false
  #mustCompare = false
  /** The failure of the last attempt. A repeat of it is not reported. */
  #failure: RollcallError | undefined
  /** The time of the last comparison could not be saved, and that was reported. */
  #isTimeFailing = false

  constructor(presence: Presence, table: Table, comparePeriodMs: number) {
    this.#presence = presence
    this.#table = table
    this.#clock = presence.clock
    this.#background = inBackground(presence.clock)
    presence.on('status', ({ topic, key, online, at, since }) => {
      this.#unsaved.set(idOf({ topic, key }), { topic, key, online, at, since })
      void this.#write()
    })
    void this.#compareEvery(comparePeriodMs)
  }

  async saved(): Promise<void> {
    for (let waitedMs = 0; this.#isWriting && waitedMs < STOP_TIMEOUT_MS; waitedMs += COLLECT_MS)
      await sleep(this.#clock, COLLECT_MS)
    if (!this.#isWriting && this.#unsaved.size === 0) return
    const message = `some events of last seen are not saved: ${this.#failure?.message ?? 'the database has not answered'}`
    this.#presence.reportProblem('', new RollcallError('ROLLCALL_LAST_SEEN_LOST', message))
  }

  async #compareEvery(periodMs: number): Promise<void> {
    while (!this.#presence.closed) {
      await sleep(this.#background, periodMs)
      this.#mustCompare = this.#presence.authoritative
      if (this.#mustCompare) void this.#write()
    }
  }

  async #write(): Promise<void> {
    if (this.#isWriting) return
    this.#isWriting = true
    await sleep(this.#clock, COLLECT_MS)
    while ((this.#unsaved.size > 0 || this.#mustCompare) && !this.#table.isClosed) {
      try {
        await (this.#mustCompare ? this.#compare() : this.#saveBatch())
        this.#failure = undefined
      } catch (cause) {
        const error = cause as RollcallError
        if (this.#failure === undefined || !isSameFailure(error, this.#failure))
          this.#presence.reportProblem('', error)
        this.#failure = error
        await sleep(this.#background, RETRY_MS)
      }
    }
    this.#isWriting = false
  }

  async #saveBatch(): Promise<void> {
    const batch: Row[] = []
    for (const [id, row] of this.#unsaved) {
      this.#unsaved.delete(id)
      if (batch.push(row) === BATCH_SIZE) break
    }
    try {
      await this.#save(batch, false)
    } catch (error) {
      for (const row of batch) if (!this.#unsaved.has(idOf(row))) this.#unsaved.set(idOf(row), row)
      throw error
    }
  }

  async #compare(): Promise<void> {
    const isAuthoritative = (): boolean => this.#presence.authoritative
    this.#mustCompare = false
    if (!isAuthoritative()) return
    // The saved time will claim that every online row was true. So the leaves that are still waiting must be saved first.
    for (let left = this.#unsaved.size; left > 0; left -= BATCH_SIZE) await this.#saveBatch()
    const comparedAt = await this.#table.comparedAt()
    const rows = await this.#table.online()
    const at = this.#clock.wallNow()
    const all = correctionsOf(rows, this.#presence, comparedAt, at)
    const wrong = all.filter((row) => !this.#unsaved.has(idOf(row)))
    while (wrong.length > 0 && isAuthoritative()) await this.#save(wrong.splice(-BATCH_SIZE), true)
    if (rows.length > 0 && isAuthoritative()) await this.#saveTimeOfComparison(at)
  }

  /** A constraint or a policy may forbid this row. So it has a statement of its own, and is not tried again before the next comparison. */
  async #saveTimeOfComparison(at: number): Promise<void> {
    try {
      await this.#table.save([{ ...COMPARISON, at, since: at }], true)
      this.#isTimeFailing = false
    } catch (error) {
      const { code, message, cause } = error as RollcallError
      const text = `the time of the comparison is not saved: ${message}. While that lasts, last seen is too early after a kill of all servers`
      if (!this.#isTimeFailing)
        this.#presence.reportProblem(COMPARISON.topic, new RollcallError(code, text, { cause }))
      this.#isTimeFailing = true
    }
  }

  /** If PostgreSQL rejects the data, this halves the batch until it has found the bad rows, and drops those. */
  async #save(rows: readonly Row[], isCorrection: boolean): Promise<void> {
    try {
      await this.#table.save(rows, isCorrection)
    } catch (cause) {
      const error = cause as RollcallError
      if (!isAboutData(error)) throw error
      const half = Math.ceil(rows.length / 2)
      if (rows.length === 1) this.#drop(rows[0] as Row, error)
      else for (const part of [rows.slice(0, half), rows.slice(half)]) await this.#save(part, isCorrection)
    }
  }

  #drop({ topic, key }: Row, { message, cause }: RollcallError): void {
    const text = `the row of ${printValue(key)} in ${printValue(topic)} is not saved: ${message}`
    this.#presence.reportProblem(topic, new RollcallError('ROLLCALL_LAST_SEEN_LOST', text, { cause }))
  }
}

/** Returns a new row for each user who is online only in the table, or only in the cluster. */
function correctionsOf(
  onlineRows: readonly Row[],
  presence: Presence,
  comparedAt: number,
  at: number,
): Row[] {
  const keysOf = (topic: string): Set<string> => new Set(isUserTopic(topic) ? presence.online(topic) : [])
  const unmatched = new Map(presence.topics().map((topic) => [topic, keysOf(topic)]))
  const corrections: Row[] = []
  for (const { topic, key, at: savedAt } of onlineRows) {
    const keys = unmatched.get(topic) ?? keysOf(topic)
    unmatched.set(topic, keys)
    if (!keys.delete(key))
      corrections.push({ topic, key, online: false, at, since: Math.max(savedAt, comparedAt) })
  }
  for (const [topic, keys] of unmatched)
    for (const key of keys) corrections.push({ topic, key, online: true, at, since: at })
  return corrections
}
