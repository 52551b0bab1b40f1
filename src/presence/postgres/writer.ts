import { RollcallError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import { inBackground } from '../../base/time/system.ts'
import { sleep } from '../../base/time/waits.ts'
import { printValue } from '../../base/validation.ts'
import { localNodeOf } from '../../tracker/local-node.ts'
import type { Diff } from '../../tracker/types.ts'
import { isUserTopic } from '../arguments.ts'
import { idOf } from '../notes.ts'
import type { Presence, ReporterRole } from '../presence.ts'
import { Marks } from './marks.ts'
import { Rejections } from './rejections.ts'
import { COMPARISON, isAboutData, isLasting, isSameFailure, type Row, type Table } from './table.ts'
import type { TopicFilter } from './topics.ts'

const BATCH_SIZE = 1_000
/** Time in which events collect for a batch, ms. */
const COLLECT_MS = 100
const RETRY_MS = 1_000
/** Longest pause between two attempts to identify the table, ms. Each error costs the pool a connection. */
const MAX_IDENTIFY_PAUSE_MS = 60_000
/** How long the last rows are awaited outside of a shutdown, ms. */
const STOP_TIMEOUT_MS = 60_000

/**
 * Saves the `status` events of a presence, one statement at a time, and corrects the rows that are wrong nevertheless.
 *
 * Each comparison saves its time in one extra row (`COMPARISON`). If a server is killed before it can write that a user has
 * left, this time becomes the user's `since`. If the table rejects that row, the writer reports that once and goes on. Such
 * users then get the time at which they came.
 *
 * While another cluster writes the table (`Marks`), a comparison sets nobody offline, because it cannot tell that cluster's users
 * from rows that are left over. The events are still saved: each is about a user of this cluster.
 *
 * A table may change keys. For example, a column of the type uuid turns capitals into small letters. The writer reports that
 * once, with `ROLLCALL_LAST_SEEN_SCHEMA`. The rows stay right, but each comparison writes them again, and `readLastSeen`
 * returns the table's spelling. So a program should track its users with that spelling.
 */
export class Writer {
  readonly #presence: Presence
  readonly #table: Table
  readonly #isWanted: TopicFilter
  readonly #rejections: Rejections
  readonly #role: ReporterRole
  readonly #marks: Marks
  readonly #warn: (line: string) => void
  readonly #clock: Clock
  /** For the waits that must not keep the process alive. */
  readonly #background: Clock
  /** The latest status of each user. */
  readonly #unsaved = new Map<string, Row>()
  #isWriting = false
  /** The last attempt failed in a way that no retry will change. The writer tries on, but nobody waits for it. */
  #isStuck = false
  /** The number of rows in the running statement. */
  #sending = 0
  /** The wait of a node that closes without a shutdown. A later call of `saved` must not wait a second minute. */
  #savedAtClose: Promise<void> | undefined
  #mustCompare = false
  #retries = 0
  /** The earliest time for the next attempt to identify the table. Infinity once it is known. */
  #identifyAt = -Infinity
  #identifyPauseMs = RETRY_MS
  /** The failure of the last attempt. A repeat of it is not reported. */
  #failure: RollcallError | undefined
  /** The time of the last comparison could not be saved, and that was reported. */
  #isTimeFailing = false
  /** The table has changed a key, and that was reported. */
  #changesKeys = false

  constructor(presence: Presence, table: Table, isWanted: TopicFilter, comparePeriodMs: number) {
    this.#presence = presence
    this.#table = table
    this.#isWanted = isWanted
    this.#rejections = new Rejections(presence)
    this.#warn = localNodeOf(presence.tracker).warn
    this.#clock = presence.clock
    this.#background = inBackground(presence.clock)
    const note = ({ topic, key, online, at, since }: Row): void => {
      if (!isWanted(topic)) return
      this.#unsaved.set(idOf({ topic, key }), { topic, key, online, at, since })
      void this.#write()
    }
    this.#role = presence.reportTo(table.name, note, () => {
      this.#identifyAt = -Infinity
      void this.#write()
    })
    this.#marks = new Marks(presence, this.#role, table, isWanted, comparePeriodMs)
    this.#identifyAtFirstUser()
    void this.#compareEvery(comparePeriodMs)
    void this.#markRegularly()
  }

  saved(): Promise<void> {
    return this.#savedAtClose ?? this.#untilSaved()
  }

  #savedBeforeClose(deadline: number): Promise<void> {
    return deadline === Infinity ? (this.#savedAtClose = this.#untilSaved()) : this.#untilSaved(deadline)
  }

  async #untilSaved(deadline = this.#clock.now() + STOP_TIMEOUT_MS): Promise<void> {
    while (this.#isWriting && !this.#isStuck && this.#clock.now() < deadline)
      await sleep(this.#clock, Math.min(COLLECT_MS, deadline - this.#clock.now()))
    const count = this.#unsaved.size + this.#sending
    if (count === 0) return
    const rows = count === 1 ? '1 row of last seen is' : `${count} rows of last seen are`
    const message = `${rows} not saved: ${this.#failure?.message ?? 'the database has not answered in time'}`
    this.#warn(message)
    if (this.#presence.listenerCount('problem') > 0)
      this.#presence.reportProblem('', new RollcallError('ROLLCALL_LAST_SEEN_LOST', message))
  }

  /** A server that joins a cluster with users can then give way before it has written them all again. */
  #identifyAtFirstUser(): void {
    const presence = this.#presence
    const stop = (): void => void presence.tracker.off('diff', onDiff)
    const onDiff = ({ joins }: Diff): void => {
      if (!joins.some(({ topic }) => isUserTopic(topic) && this.#isWanted(topic))) return
      stop()
      void this.#write()
    }
    if (presence.closed) return
    if (presence.topics().some(this.#isWanted)) void this.#write()
    else {
      presence.tracker.on('diff', onDiff)
      presence.once('close', stop)
    }
  }

  /**
   * Only a writer that has work asks. `pool.end()` waits for each query, so a database that hangs would otherwise hold up the stop
   * of an idle server.
   *
   * After a restart or a failover of the database, writers that ask later get another identity. Those that see it ask again.
   */
  async #identify(): Promise<void> {
    if (!this.#mustIdentify) return
    this.#identifyAt = Infinity
    const identity = await this.#table.identity()
    if (identity !== undefined) this.#role.identify(identity)
    else {
      this.#identifyAt = this.#clock.now() + this.#identifyPauseMs
      this.#identifyPauseMs = Math.min(2 * this.#identifyPauseMs, MAX_IDENTIFY_PAUSE_MS)
    }
  }

  get #mustIdentify(): boolean {
    return !this.#presence.closed && this.#clock.now() >= this.#identifyAt
  }

  async #compareEvery(periodMs: number): Promise<void> {
    while (!this.#presence.closed) {
      await sleep(this.#background, periodMs)
      this.#mustCompare = this.#role.isAuthoritative()
      if (this.#mustCompare) void this.#write()
      // Another server may be the reporter by now, and then this one gets no event of their leaves.
      else this.#rejections.forgetAbsent()
    }
  }

  async #markRegularly(): Promise<void> {
    while (!this.#presence.closed) {
      await sleep(this.#background, this.#marks.periodMs)
      this.#marks.tick()
      if (this.#marks.isDue) void this.#write()
    }
  }

  async #write(): Promise<void> {
    if (this.#isWriting) return
    this.#isWriting = true
    const release = this.#presence.tracker.awaitAtClose((deadline) => this.#savedBeforeClose(deadline))
    await sleep(this.#clock, COLLECT_MS)
    while (!this.#table.isClosed) {
      await this.#identify()
      // The mark comes first, so that whoever reads the rows of this cluster finds it too.
      await this.#marks.refresh()
      if (this.#identifyAt === -Infinity && this.#mustIdentify) continue
      if (this.#unsaved.size === 0 && !this.#mustCompare) break
      try {
        await (this.#mustCompare ? this.#compare() : this.#saveBatch())
        this.#failure = undefined
      } catch (cause) {
        const error = cause as RollcallError
        if (this.#failure === undefined || !isSameFailure(error, this.#failure))
          this.#presence.reportProblem('', error)
        this.#failure = error
        this.#isStuck = isLasting(error)
        await sleep(this.#background, RETRY_MS)
        this.#isStuck = false
      }
      this.#rejections.report()
    }
    this.#isWriting = false
    release()
  }

  async #saveBatch(): Promise<void> {
    const batch: Row[] = []
    for (const [id, row] of this.#unsaved) {
      this.#unsaved.delete(id)
      if (batch.push(row) === BATCH_SIZE) break
    }
    this.#sending = batch.length
    try {
      await this.#save(
        batch.filter((row) => !row.online || !this.#rejections.has(row)),
        false,
      )
      this.#rejections.endVisits(batch.filter((row) => !row.online))
    } catch (error) {
      for (const row of batch) this.#unsaved.getOrInsert(idOf(row), row)
      throw error
    } finally {
      this.#sending = 0
    }
  }

  async #compare(): Promise<void> {
    this.#mustCompare = false
    if (!this.#role.isAuthoritative()) return
    // The saved time will say that every online row was true. So the leaves that are still waiting must be saved first.
    for (let left = this.#unsaved.size; left > 0; left -= BATCH_SIZE) await this.#saveBatch()
    await this.#retryLeaves()
    const comparedAt = await this.#table.comparedAt()
    const rows = await this.#table.online()
    const at = this.#clock.wallNow()
    const wrong = this.#rejections.merge(correctionsOf(rows, this.#presence, this.#isWanted, comparedAt, at))
    const missing = wrong.filter(({ online }) => online)
    // If the table changes a key, its user seems to be missing and its row seems to be left over. Saving the user reveals the row.
    const written = await this.#correct(missing)
    const leftOver = wrong.filter((row) => !row.online && !written.has(idOf(row)))
    if (leftOver.length > 0 && (await this.#marks.isShared())) return
    await this.#correct(leftOver)
    if (rows.length > 0 && this.#role.isAuthoritative()) await this.#saveTimeOfComparison(at)
  }

  /**
   * A table may reject guests for good, and each rejected batch costs connections. So this tries the newest batch and one other in
   * turn, and goes on from each for as long as the table takes rows.
   */
  async #retryLeaves(): Promise<void> {
    const leaves = this.#rejections.dueLeaves()
    const turn = this.#retries++ % Math.ceil(leaves.length / BATCH_SIZE)
    for (let index = 0, takesRows = true; leaves.length > 0; index++) {
      const [batch, count] = [leaves.splice(-BATCH_SIZE), this.#rejections.leaveCount]
      // Not as corrections, because another server may have saved a later visit.
      if (takesRows || index === turn) await this.#save(batch, false)
      takesRows = this.#rejections.leaveCount < count
    }
    this.#rejections.forgetOldLeaves()
  }

  /** Returns the ids that the table has written. */
  async #correct(rows: readonly Row[]): Promise<Set<string>> {
    const due = rows.filter((row) => !this.#unsaved.has(idOf(row)))
    const written = new Set<string>()
    while (due.length > 0 && this.#role.isAuthoritative())
      for (const id of await this.#save(due.splice(-BATCH_SIZE), true)) written.add(id)
    return written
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

  /**
   * Returns the ids that the table has written. Sets aside the rows that it rejects. If they cannot be found with one statement, this
   * halves the batch until they are alone.
   */
  async #save(rows: readonly Row[], isCorrection: boolean, maySearch = true): Promise<string[]> {
    if (rows.length === 0) return []
    try {
      const written = await this.#table.save(rows, isCorrection)
      this.#rejections.accept(rows)
      this.#checkKeys(rows, written)
      return written.map(idOf)
    } catch (cause) {
      const error = cause as RollcallError
      if (!isAboutData(error)) throw error
      let rejected = new Set(rows.length === 1 ? rows : [])
      if (rows.length > 1 && maySearch) rejected = await this.#table.findRejected(rows, isCorrection, error)
      for (const row of rejected) this.#rejections.add(row, error)
      if (rejected.size > 0)
        return this.#save(
          rows.filter((row) => !rejected.has(row)),
          isCorrection,
        )
      const half = Math.ceil(rows.length / 2)
      const first = await this.#save(rows.slice(0, half), isCorrection, false)
      return [...first, ...(await this.#save(rows.slice(half), isCorrection, false))]
    }
  }

  #checkKeys(sent: readonly Row[], written: readonly Pick<Row, 'topic' | 'key'>[]): void {
    if (this.#changesKeys) return
    const ids = new Set(sent.map(idOf))
    const changed = written.find((row) => !ids.has(idOf(row)))
    if (changed === undefined) return
    this.#changesKeys = true
    const text =
      `the table changes keys or topics: it has saved a user as ${printValue(changed.key)} in ${printValue(changed.topic)}. ` +
      'readLastSeen returns that spelling, and each comparison writes such rows again. Track users with the spelling of the table'
    this.#presence.reportProblem(changed.topic, new RollcallError('ROLLCALL_LAST_SEEN_SCHEMA', text))
  }
}

/** Returns a new row for each user who is online only in the table, or only in the cluster. */
function correctionsOf(
  onlineRows: readonly Row[],
  presence: Presence,
  isWanted: TopicFilter,
  comparedAt: number,
  at: number,
): Row[] {
  const keysOf = (topic: string): Set<string> => new Set(isUserTopic(topic) ? presence.online(topic) : [])
  const unmatched = new Map(
    presence
      .topics()
      .filter(isWanted)
      .map((topic) => [topic, keysOf(topic)]),
  )
  const corrections: Row[] = []
  for (const { topic, key, at: savedAt } of onlineRows) {
    if (!unmatched.has(topic) && !isWanted(topic)) continue
    if (!unmatched.getOrInsertComputed(topic, keysOf).delete(key))
      corrections.push({ topic, key, online: false, at, since: Math.max(savedAt, comparedAt) })
  }
  for (const [topic, keys] of unmatched)
    for (const key of keys) corrections.push({ topic, key, online: true, at, since: at })
  return corrections
}
