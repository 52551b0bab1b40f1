import { RollcallError, toError } from '../../base/errors.ts'
import { argumentError, checkOption, hasMethods } from '../../base/validation.ts'
import { identityOf, type TableIdentity } from '../status/table-identity.ts'

/** A pool or a client of the package `pg`, or another object with its method `query`. */
export interface Queryable {
  query(query: { text: string; values: unknown[] }): PromiseLike<{ readonly rows: readonly unknown[] }>
  /** A pool sets it in `end()`. Then the writer stops trying. */
  readonly ending?: boolean
}

/** The times are in ms since the epoch. */
export interface Row {
  readonly topic: string
  readonly key: string
  readonly online: boolean
  readonly at: number
  readonly since: number
}

const QUERY_TIMEOUT_MS = 30_000
/** PostgreSQL cuts a longer name, so two names could mean one table. */
const MAX_NAME_BYTES = 63

/**
 * The row whose `at` says when the table was last compared with the cluster. No user has such a topic. Its key also fits a column
 * of the type uuid or bigint. It is never online, so a writer that does not know it leaves it alone.
 */
export const COMPARISON = { topic: 'rollcall/last-seen', key: '0'.repeat(32), online: false } as const

/**
 * The sign that a cluster writes the table. It is a row beside `COMPARISON`, with the same topic and never online. The last digit
 * of its key is the slot, `at` is when it expires by the clock of the database, and `since` holds the owner as seconds since the
 * epoch.
 */
export interface Mark {
  readonly slot: number
  readonly owner: number
  readonly expiresAt: number
}

export const MARK_SLOTS: readonly number[] = [1, 2, 3, 4, 5, 6, 7, 8]
/** As a time, this is in 2001. So a row into which a trigger has put the present time is no mark. */
export const MAX_MARK_OWNER = 1_000_000_000

const keyOfSlot = (slot: number): string => String(slot).padStart(COMPARISON.key.length, '0')

/** Quotes `table` or `schema.table` for SQL. Throws `ROLLCALL_INVALID_OPTION`. */
export function quoted(table: unknown = 'last_seen'): string {
  const parts = typeof table === 'string' ? table.split('.') : ['']
  const isName = (part: string): boolean => /^[^\0]+$/.test(part) && Buffer.byteLength(part) <= MAX_NAME_BYTES
  const rule = `must be a name or schema.name, with 1 to ${MAX_NAME_BYTES} bytes in each and no NUL`
  checkOption(parts.length <= 2 && parts.every(isName), 'table', table, rule)
  return parts.map((part) => `"${part.replaceAll('"', '""')}"`).join('.')
}

export const schemaOf = (name: string): string => `CREATE TABLE ${name} (
  topic text, key text, online boolean NOT NULL, at timestamptz NOT NULL, since timestamptz,
  PRIMARY KEY (topic, key)
);
CREATE INDEX ON ${name} (topic) WHERE online;`

const msOf = (time: string): string => `date_part('epoch', ${time}) * 1000`
/** Rows from before the column `since` have none. */
const COLUMNS = `topic::text, key::text, online, ${msOf('at')} AS at, ${msOf('coalesce(since, at)')} AS since`

export const codeOf = (error: unknown): string =>
  String((error as { readonly code?: unknown } | undefined)?.code)

/**
 * Whether the fault lies in a row, so that a retry would fail too. These classes of codes mean a bad value, a violated constraint or
 * check of a view, or an exception of a trigger.
 */
export const isAboutData = ({ cause }: RollcallError): boolean =>
  /^(?:21|22|23|44|54|P0)/.test(codeOf(cause)) || isOfPolicy(cause)

/**
 * Whether only a person can end this failure. These classes of codes mean a refused login, or a missing database, schema, table,
 * column or grant. A client of `pg` that has ended cannot connect again, and its error has no code.
 */
export const isLasting = ({ cause }: RollcallError): boolean =>
  /^(?:28|3D|3F|42)/.test(codeOf(cause)) || /is not queryable|after calling end/.test(toError(cause).message)

/** A row policy has the same code as a missing grant. `routine` tells them apart in every language, but not every client has it. */
function isOfPolicy(error: unknown): boolean {
  const { routine, message } = (error ?? {}) as { readonly routine?: unknown; readonly message?: unknown }
  return (
    routine === 'ExecWithCheckOptions' || String(message).startsWith('new row violates row-level security')
  )
}

/** A literal that is safe in SQL whatever the text is. `decoded` reads it. */
const hexOf = (text: string): string => `'${Buffer.from(text).toString('hex')}'`
const decoded = (hex: string): string => `convert_from(decode(${hex}, 'hex'), 'UTF8')`

const jsonOf = (rows: readonly Row[]): string =>
  JSON.stringify(rows.map((row) => ({ ...row, at: new Date(row.at), since: new Date(row.since) })))

/** PostgreSQL words one fault differently for each statement. */
export const isSameFailure = (a: RollcallError, b: RollcallError): boolean =>
  a.code === 'ROLLCALL_LAST_SEEN_SCHEMA' ? codeOf(a.cause) === codeOf(b.cause) : a.message === b.message

/** The SQL for one table. Unless they say otherwise, its methods reject with `ROLLCALL_LAST_SEEN_SCHEMA` or `ROLLCALL_LAST_SEEN_QUERY`. */
export class Table {
  /** Quoted for SQL. */
  readonly name: string
  readonly #pool: Queryable

  /** Throws `ROLLCALL_INVALID_ARGUMENT` and `ROLLCALL_INVALID_OPTION`. */
  constructor(pool: Queryable, table: string | undefined) {
    if (!hasMethods(pool, ['query']))
      throw argumentError('The pool', pool, 'must have the method query of the package pg')
    this.#pool = pool
    this.name = quoted(table)
  }

  get isClosed(): boolean {
    return this.#pool.ending === true
  }

  /**
   * `since` keeps its earliest value while a user stays online, and takes the latest one for a user who has left. A correction also
   * replaces a row with a later `at`, which a server with a fast clock has written. Returns the written rows as the table spells them.
   */
  save(rows: readonly Row[], isCorrection: boolean): Promise<Pick<Row, 'topic' | 'key'>[]> {
    return this.#query(`${this.#upsert('$1', '$2')} RETURNING topic::text, key::text`, [
      jsonOf(rows),
      isCorrection,
    ])
  }

  /**
   * Finds the rows that fail as their batch did, and saves nothing. A pool closes its connection after each error, so one block of
   * PL/pgSQL tries them all. It returns none if it cannot run, and never rejects.
   */
  async findRejected(
    rows: readonly Row[],
    isCorrection: boolean,
    { cause }: RollcallError,
  ): Promise<Set<Row>> {
    // A policy shares its code with a missing grant, but its text is the same for all rows.
    const isSame = isOfPolicy(cause)
      ? `SQLERRM = ${decoded(hexOf(toError(cause).message))}`
      : `SQLSTATE = ${decoded(hexOf(codeOf(cause)))}`
    // A block has no parameters and no result. So the rows are part of it, and it answers with the text of an error.
    const block = `DECLARE tried_row text; row_verdicts text := '';
      BEGIN
        SET CONSTRAINTS ALL IMMEDIATE;
        FOREACH tried_row IN ARRAY ARRAY[${rows.map((row) => hexOf(jsonOf([row]))).join()}] LOOP
          BEGIN
            ${this.#upsert(`${decoded('tried_row')}::json`, String(isCorrection))};
            RAISE SQLSTATE 'RC000'; -- undoes the row
          EXCEPTION WHEN OTHERS THEN row_verdicts := row_verdicts || (${isSame})::int;
          END;
        END LOOP;
        RAISE 'rollcall has tried each row: %', row_verdicts;
      END`
    const message = await this.#query(`DO E'${block.replaceAll(/['\\]/g, '$&$&')}'`, []).then(
      () => '',
      (error: unknown) => toError(error).message,
    )
    const verdicts = /each row: ([01]+)/.exec(message)?.[1] ?? ''
    return new Set(rows.filter((_, index) => verdicts[index] === '1'))
  }

  /**
   * Undefined if the table does not exist, or if the database does not tell. Never rejects.
   *
   * The time of its start, in µs, stands for the server. The `system_identifier` would not do, because a server that is restored
   * from a backup of another has the same one.
   */
  async identity(): Promise<TableIdentity | undefined> {
    const rows = await this.#query<Record<string, unknown>>(
      `SELECT to_char(pg_postmaster_start_time() AT TIME ZONE 'UTC', 'YYYYMMDDHH24MISSUS') AS server,
        current_database() AS database, relnamespace::regnamespace::text AS schema
      FROM pg_class WHERE oid = to_regclass($1)`,
      [this.name],
    ).catch(() => undefined)
    const { server, database, schema } = rows?.[0] ?? {}
    const isKnown = typeof server === 'string' && typeof database === 'string' && typeof schema === 'string'
    return isKnown ? identityOf(server, database, schema) : undefined
  }

  online(): Promise<Row[]> {
    return this.#query(`SELECT ${COLUMNS} FROM ${this.name} WHERE online`, [])
  }

  /** The time of the last comparison. 0 if there was none, or if the types of the columns cannot hold its row. */
  async comparedAt(): Promise<number> {
    try {
      return (await this.#readByIndex(COMPARISON.topic, [COMPARISON.key]))[0]?.at ?? 0
    } catch (error) {
      if (isAboutData(error as RollcallError)) return 0
      throw error
    }
  }

  /** The marks that have not expired. */
  async marks(): Promise<Mark[]> {
    const rows = await this.#query(
      `SELECT ${COLUMNS} FROM ${this.name} WHERE topic = $1 AND key = ANY($2) AND at > now()`,
      [COMPARISON.topic, MARK_SLOTS.map(keyOfSlot)],
    )
    return rows
      .map(({ key, at, since }) => ({ slot: Number(key.at(-1)), owner: since / 1_000, expiresAt: at }))
      .filter(({ owner }) => owner < MAX_MARK_OWNER)
  }

  async saveMark(slot: number, owner: number, lifeMs: number): Promise<void> {
    await this.#query(
      `INSERT INTO ${this.name} (topic, key, online, at, since)
      SELECT topic, key, online, now() + $2 * interval '1 millisecond', since FROM json_populate_recordset(NULL::${this.name}, $1)
      ON CONFLICT (topic, key) DO UPDATE SET at = excluded.at, since = excluded.since`,
      [jsonOf([{ ...COMPARISON, key: keyOfSlot(slot), at: 0, since: owner * 1_000 }]), lifeMs],
    )
  }

  /** A key or a topic that the table cannot hold has no row. */
  async read(topic: string, keys: readonly string[]): Promise<Row[]> {
    // No type of PostgreSQL holds a NUL.
    if (topic.includes('\0')) return []
    const valid = keys.filter((key) => !key.includes('\0'))
    try {
      return await this.#readByIndex(topic, valid)
    } catch (error) {
      if (!isAboutData(error as RollcallError)) throw error
      // Such as `guest` for a uuid. Any key can be compared as text, but then all rows of the topic are read.
      return this.#query(
        `SELECT ${COLUMNS} FROM ${this.name} WHERE topic::text = $1 AND key::text = ANY($2)`,
        [topic, valid],
      )
    }
  }

  #upsert(json: string, isCorrection: string): string {
    return `INSERT INTO ${this.name} AS saved (topic, key, online, at, since)
      SELECT topic, key, online, at, since FROM json_populate_recordset(NULL::${this.name}, ${json}) ORDER BY topic, key
      ON CONFLICT (topic, key) DO UPDATE SET online = excluded.online, at = excluded.at, since = CASE
        WHEN NOT excluded.online THEN least(greatest(saved.since, excluded.since), excluded.at)
        WHEN saved.online THEN least(saved.since, excluded.since)
        ELSE excluded.since END
      WHERE saved.at <= excluded.at OR ${isCorrection}`
  }

  #readByIndex(topic: string, keys: readonly string[]): Promise<Row[]> {
    return this.#query(`SELECT ${COLUMNS} FROM ${this.name} WHERE topic = $1 AND key = ANY($2)`, [
      topic,
      keys,
    ])
  }

  async #query<Result = Row>(text: string, values: unknown[]): Promise<Result[]> {
    try {
      const query = { text, values, query_timeout: QUERY_TIMEOUT_MS }
      return (await this.#pool.query(query)).rows as Result[]
    } catch (cause) {
      throw this.#explain(cause)
    }
  }

  #explain(cause: unknown): RollcallError {
    const name = this.name
    // If all addresses of a host refuse, the error has only a code.
    const reason = toError(cause).message || codeOf(cause)
    const advice = {
      '42P01': `Create the table:\n${schemaOf(name)}`,
      '42703': `If the column is since, run:\nALTER TABLE ${name} ADD COLUMN since timestamptz;\nThe whole table is:\n${schemaOf(name)}`,
    }[codeOf(cause)]
    return advice === undefined
      ? new RollcallError('ROLLCALL_LAST_SEEN_QUERY', `a query on ${name} failed: ${reason}`, { cause })
      : new RollcallError('ROLLCALL_LAST_SEEN_SCHEMA', `${reason}. ${advice}`, { cause })
  }
}
