import { readSettings, ANY, between } from '../../base/option-table.ts'
import { argumentError, checkOptions, hasMethods } from '../../base/validation.ts'
import { checkTopic, keysOf } from '../arguments.ts'
import type { Presence } from '../presence.ts'
import type { PresenceKey } from '../types.ts'
import { quoted, schemaOf, Table, type Queryable } from './table.ts'
import { filterOf } from './topics.ts'
import { Writer } from './writer.ts'

export interface TableOptions {
  /**
   * `name` or `schema.name`. It is quoted, so its case counts. Default: `last_seen`.
   *
   * `recordLastSeen`, `lastSeenSchema` and `readLastSeen` all take this option.
   */
  readonly table?: string | undefined
}

export interface RecordOptions extends TableOptions {
  /** Time between two comparisons of the table with the cluster, ms. Each reads all online rows. Default: 60,000. */
  readonly comparePeriodMs?: number | undefined
  /**
   * The exact names of the topics to write, or a function that chooses them. Give all servers the same. Default: all
   * topics.
   *
   * Use it to keep short-lived topics such as `typing:1` out of the table. The writer never touches rows of other
   * topics, so delete those that the table already has.
   *
   * The function must not be async. If it throws, that topic is not written, and the first such error goes to the event
   * `problem`.
   */
  readonly topics?: readonly string[] | ((topic: string) => boolean) | undefined
}

export interface LastSeen {
  readonly online: boolean
  /**
   * When the user came or left, in ms since the epoch. If the event of a leave was lost, it can be too early by the time since the
   * last comparison that saw the user, or too late by `graceMs` plus `downPeriodMs`.
   */
  readonly since: number
}

/** Returns the SQL that creates the table and its index. Throws `ROLLCALL_INVALID_ARGUMENT` and `ROLLCALL_INVALID_OPTION`. */
export function lastSeenSchema(options: TableOptions = {}): string {
  checkOptions(options, ['table'])
  return schemaOf(quoted(options.table))
}

/**
 * Keeps a table of who is online, and of when the others left. Call it on every server. Failures of the database go to the event
 * `problem` of the presence.
 *
 * The writers of one table choose one of them to write. At the first user or comparison, each asks its database which table it
 * has. It writes by itself until it knows, so the first rows may be written more than once.
 *
 * The last writer of a table sets the users offline when it stops, except those with a connection on a node that stays up.
 *
 * A node that stops waits until all events are saved, so end the pool in `after`. A shutdown waits until 1.5 s after its
 * `graceMs`, and `close` for a minute. Neither waits after an error that a retry cannot fix, such as a missing table. Both log the
 * number of unsaved rows.
 *
 * Returns a function that waits for the rows, for at most a minute. Await it in `after` to give them longer, or after
 * `presence.close()`. That leaves the users of its node online, unless the node closes within a second. Throws `ROLLCALL_INVALID_ARGUMENT` and `ROLLCALL_INVALID_OPTION`.
 */
export function recordLastSeen<Topics>(
  presence: Presence<Topics>,
  pool: Queryable,
  options: RecordOptions = {},
): () => Promise<void> {
  if (!hasMethods(presence, ['reportProblem']))
    throw argumentError('The presence', presence, 'must be a result of createPresence, of this version')
  const { table, comparePeriodMs } = readSettings(
    { table: [ANY], comparePeriodMs: [between(1), 60_000], topics: [ANY] },
    options,
  )
  const isWanted = filterOf(options.topics, presence as Presence)
  const writer = new Writer(presence as Presence, new Table(pool, table), isWanted, comparePeriodMs)
  return () => writer.saved()
}

/**
 * Reads the rows of some users in one topic. The keys of the result are strings, and a user who was never seen is not in it.
 *
 * Rejects with `ROLLCALL_LAST_SEEN_SCHEMA`, `ROLLCALL_LAST_SEEN_QUERY`, `ROLLCALL_INVALID_ARGUMENT` and `ROLLCALL_INVALID_OPTION`.
 */
export async function readLastSeen(
  pool: Queryable,
  topic: string,
  keys: Iterable<PresenceKey>,
  options: TableOptions = {},
): Promise<Map<string, LastSeen>> {
  checkTopic(topic)
  checkOptions(options, ['table'])
  const rows = await new Table(pool, options.table).read(topic, keysOf(keys))
  return new Map(rows.map(({ key, online, since }) => [key, { online, since }]))
}
