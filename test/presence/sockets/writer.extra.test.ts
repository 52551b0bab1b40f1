import { join } from 'node:path'
import pg from 'pg'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createTracker, Monitor } from '../../../src/index.ts'
import { createPresence, type Presence, type StatusEvent } from '../../../src/presence/index.ts'
import {
  lastSeenSchema,
  readLastSeen,
  recordLastSeen,
  type RecordOptions,
} from '../../../src/presence/postgres/index.ts'
import { quoted, Table } from '../../../src/presence/postgres/table.ts'
import { StatusReporter } from '../../../src/presence/status/reporter.ts'
import { recipe } from '../../embedding/recipes.ts'
import { lacksHistory, LAST_RELEASE, releasedProject } from '../../released/project.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { mustSkip } from '../../support/programs.ts'
import { missingPostgres, startPostgres } from './postgres.ts'

const HOUR_MS = 3_600_000
const NEVER = { comparePeriodMs: HOUR_MS }
const OFTEN = { comparePeriodMs: 200 }

const isHousekeeping = ({ text }: pg.QueryConfig) => /now\(\)|pg_class/.test(text)

/** A database, and a server in this process. `statements` has those that its writer has begun, except those for marks and for the identity of the table. */
async function setUp({ schema = lastSeenSchema(), graceMs = 0 } = {}) {
  const postgres = await startPostgres()
  await postgres.pool.query(schema)
  const pool = new pg.Pool(postgres.database).on('error', () => undefined)
  const query = vi.fn((statement: pg.QueryConfig) => pool.query(statement))
  const statements = query.mock.calls
  const watched = {
    query: (statement: pg.QueryConfig) =>
      isHousekeeping(statement) ? pool.query(statement) : query(statement),
    get ending() {
      return pool.ending
    },
  }
  const tracker = await createTracker({ cluster: CLUSTER, broadcastPeriodMs: 50, downPeriodMs: 1_000 })
  const presence = createPresence(tracker, { graceMs })
  const problems: string[] = []
  presence.on('problem', ({ topic, error }) => problems.push(`${error.code} ${topic}: ${error.message}`))
  onTestFinished(async () => {
    await tracker.close()
    if (!pool.ending) await pool.end()
  })
  const sql = async (text: string) => (await postgres.pool.query<Record<string, string>>(text)).rows
  return {
    postgres,
    pool,
    query,
    statements,
    tracker,
    presence,
    sql,
    problems,
    log: () => problems.join('\n'),
    record: (options: RecordOptions) => recordLastSeen(presence, watched, options),
    enter: (...keys: string[]) => {
      const tab = new Monitor()
      for (const key of keys) presence.set(tab, 'room', key)
      onTestFinished(() => tab.close())
      return tab
    },
    states: async () =>
      (await sql("SELECT * FROM last_seen WHERE topic NOT LIKE 'rollcall/%' ORDER BY key")).map(
        ({ key, online }) => `${key} ${online}`,
      ),
    sinceOf: async (key: string) =>
      Number((await sql(`SELECT since FROM last_seen WHERE key = '${key}'`))[0].since),
  }
}

const usersOf = (count: number) => Array.from({ length: count }, (_, at) => `u${at}`)
/** The next status that the writer of a table gets. */
const nextStatus = (presence: Presence, table?: string) =>
  new Promise<StatusEvent>((resolve) => void presence.reportTo(quoted(table), resolve))

test('the guide shows the schema', () => {
  expect(recipe('CREATE TABLE')).toBe(lastSeenSchema())
})

describe.skipIf(mustSkip('last seen', missingPostgres))('last seen in PostgreSQL', () => {
  test('saves only the latest status of each user after an outage, in batches', async () => {
    const { postgres, pool, query, presence, record, enter, sql, log, problems, statements } = await setUp()
    const saved = record(NEVER)
    let count = 0
    presence.on('status', () => count++)
    await postgres.stop()
    for (const round of [1, 2, 3]) {
      const tab = enter(...usersOf(2_500))
      await expect.poll(() => count).toBe((2 * round - 1) * 2_500)
      await expect.poll(log).toContain('ECONNREFUSED')
      tab.close()
      await expect.poll(() => count).toBe(2 * round * 2_500)
    }
    const attempts = statements.length
    await expect
      .poll(() => statements.length, { message: 'a batch with final states has failed' })
      .toBeGreaterThan(attempts + 1)
    expect(problems.filter((text) => /^ROLLCALL_LAST_SEEN_QUERY.*ECONNREFUSED/.test(text))).toHaveLength(1)
    await postgres.start()
    await saved()
    expect(await sql('SELECT online, count(*)::int FROM last_seen GROUP BY 1')).toEqual([
      { online: false, count: 2_500 },
    ])
    expect(query.mock.settledResults.filter(({ type }) => type === 'fulfilled')).toHaveLength(3)
    expect(pool.totalCount).toBe(1)
  })

  test('a table has one identity in all sessions, and another in each other schema, database and server', async () => {
    const [one, two] = [await startPostgres(), await startPostgres()]
    await one.pool.query('CREATE DATABASE other')
    await one.pool.query('CREATE SCHEMA shop; CREATE ROLE app LOGIN')
    const identityAt = async (config: pg.PoolConfig, schema = '') => {
      const pool = new pg.Pool(config)
      try {
        await pool.query(schema)
        return await new Table(pool, undefined).identity()
      } finally {
        await pool.end()
      }
    }
    expect(await identityAt(one.database)).toBeUndefined()
    const first = await identityAt(one.database, lastSeenSchema())
    const session = { user: 'app', options: '-c timezone=Asia/Tokyo -c datestyle=German' }
    expect(await identityAt({ ...one.database, ...session })).toEqual(first)
    const others = [
      await identityAt({ ...one.database, options: '-c search_path=shop' }, lastSeenSchema()),
      await identityAt({ ...one.database, database: 'other' }, lastSeenSchema()),
      await identityAt(two.database, lastSeenSchema()),
    ]
    expect(new Set([first, ...others].map((each) => each!.instance)).size).toBe(4)
    expect(others.map((each) => each!.place === first!.place)).toEqual([false, false, true])
  })

  test('ignores a late event, and keeps since at a repeat that knows less', async () => {
    const { presence, record, sql } = await setUp()
    const reportTo = vi.spyOn(presence, 'reportTo')
    const saved = record(NEVER)
    const report = reportTo.mock.calls[0][1] as (status: object) => void
    const rowAfter = async (online: boolean, since: number, at: number) => {
      report({ topic: 'room', key: 'ada', online, since, at })
      await saved()
      const [row] = await sql('SELECT * FROM last_seen')
      return [row.online, Number(row.since)]
    }
    expect(await rowAfter(true, 10, 10)).toEqual([true, 10])
    expect(await rowAfter(true, 20, 20)).toEqual([true, 10])
    expect(await rowAfter(false, 30, 35)).toEqual([false, 30])
    expect(await rowAfter(true, 10, 25)).toEqual([false, 30])
    expect(await rowAfter(false, 15, 40)).toEqual([false, 30])
    expect(await rowAfter(false, 50, 55)).toEqual([false, 50])
    expect(await rowAfter(true, 60, 60)).toEqual([true, 60])
  })

  test.each([
    ['a constraint', "ALTER TABLE last_seen ADD CHECK (key <> 'bad')"],
    ['the type of the column', 'ALTER TABLE last_seen ALTER key TYPE bigint USING key::bigint'],
  ])('drops only the row that %s rejects, in events and in corrections', async (_, change) => {
    const { record, enter, sql, log } = await setUp()
    await sql(change)
    record(OFTEN)
    enter('1', '2', 'bad', '3', '4')
    const count = async () => (await sql('SELECT FROM last_seen WHERE online')).length
    await expect.poll(count).toBe(4)
    expect(log()).toContain('ROLLCALL_LAST_SEEN_LOST room: the row of "bad"')
    await sql('DELETE FROM last_seen')
    await expect.poll(count).toBe(4)
  })

  const AS_APP =
    'CREATE ROLE app; GRANT SELECT, INSERT, UPDATE ON last_seen TO app; ALTER ROLE test SET role = app'
  const POLICY = `${AS_APP}; ALTER TABLE last_seen ENABLE ROW LEVEL SECURITY; CREATE POLICY ids ON last_seen USING (key !~ 'u')`

  test.each([
    ['the type of the column', 'ALTER TABLE last_seen ALTER key TYPE bigint USING key::bigint'],
    ['a policy', POLICY],
    [
      'a deferred foreign key',
      `CREATE TABLE users (id text PRIMARY KEY); INSERT INTO users VALUES ('1'), ('2'), (repeat('0', 32));
      ALTER TABLE last_seen ADD FOREIGN KEY (key) REFERENCES users INITIALLY DEFERRED`,
    ],
  ])('guests whom %s rejects cost two connections a batch, and one problem', async (_, change) => {
    const { pool, presence, record, enter, sql, states, problems, statements } = await setUp()
    await sql(change)
    let connections = 0
    pool.on('connect', () => connections++)
    record(OFTEN)
    const tab = enter('1', ...usersOf(500), '2')
    const comparisons = () =>
      statements.filter((call) => JSON.stringify(call).includes('WHERE online')).length
    await expect.poll(states).toEqual(['1 true', '2 true'])
    const count = comparisons()
    await expect.poll(comparisons).toBeGreaterThan(count + 2)
    expect(connections).toBeLessThanOrEqual(3 + 2 * comparisons())
    tab.close()
    await nextStatus(presence)
    await expect.poll(states).toEqual(['1 false', '2 false'])
    // A comparison tries the leaves before it reads the table, so one more may have begun.
    expect(connections).toBeLessThanOrEqual(5 + 2 * (comparisons() + 1))
    expect(problems).toEqual([
      expect.stringMatching(/^ROLLCALL_LAST_SEEN_LOST room: the row of "u0" in "room" and 499 more/),
    ])
  })

  test('finds the rejected rows among odd keys, in a table with an odd name', async () => {
    const table = "$$'\\; --"
    const { pool, presence, record, enter, problems, statements } = await setUp({
      schema: lastSeenSchema({ table }).replace('key text', "key text CHECK (key !~ 'bad')"),
    })
    const saved = record({ ...NEVER, table })
    const keys = ["');--", '$$', '\\', 'é']
    enter("bad'", ...keys, 'bad\\')
    await nextStatus(presence, table)
    await saved()
    expect([statements.length, problems.length]).toEqual([3, 1])
    expect([...(await readLastSeen(pool, 'room', keys, { table })).keys()].sort()).toEqual(keys.toSorted())
  })

  test.each([
    ['the table', 'REVOKE UPDATE ON last_seen FROM app', 'GRANT UPDATE ON last_seen TO app'],
    [
      'the table of a trigger',
      `CREATE TABLE audit (key text);
      CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (NEW.key); RETURN NEW; END';
      CREATE TRIGGER note AFTER INSERT ON last_seen FOR EACH ROW EXECUTE FUNCTION note()`,
      'GRANT INSERT ON audit TO app',
    ],
  ])('a missing grant on %s drops no row, also beside a policy', async (_, damage, cure) => {
    const { record, enter, sql, states, log } = await setUp()
    await sql(`${POLICY}; ${damage}`)
    record(NEVER)
    enter('u1', '1', '2')
    await expect.poll(log).toMatch(/ROLLCALL_LAST_SEEN_QUERY.*permission denied/)
    await sql(`SET role = test; ${cure}`)
    await expect.poll(states).toEqual(['1 true', '2 true'])
  })

  test.each([
    ['uuid', 'ALTER TABLE last_seen ALTER key TYPE uuid USING key::uuid'],
    [
      'a trigger',
      `CREATE FUNCTION low() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.key = lower(NEW.key); RETURN NEW; END';
      CREATE TRIGGER low BEFORE INSERT ON last_seen FOR EACH ROW EXECUTE FUNCTION low()`,
    ],
  ])('says once that %s changes a key, and keeps its row true', async (_, change) => {
    const key = '3f2b8c1e-0000-4000-8000-000000000017'
    const { presence, record, enter, sql, states, sinceOf, problems, statements } = await setUp()
    await sql(`${change}; ALTER TABLE last_seen ADD CONSTRAINT stays CHECK (online OR topic <> 'room')`)
    record(OFTEN)
    const tab = enter(key.toUpperCase())
    const { since } = await nextStatus(presence)
    await expect.poll(() => statements.length).toBeGreaterThan(12)
    expect(await sinceOf(key)).toBe(since)
    expect(problems).toEqual([expect.stringMatching(`^ROLLCALL_LAST_SEEN_SCHEMA room: .*"${key}"`)])
    await sql('ALTER TABLE last_seen DROP CONSTRAINT stays')
    tab.close()
    await expect.poll(states).toEqual([`${key} false`])
  })

  test.each(['text', 'bigint'])('reads the other keys if a column of %s cannot hold some', async (type) => {
    const { pool, sql } = await setUp({ schema: lastSeenSchema().replace('key text', `key ${type}`) })
    await sql(
      "INSERT INTO last_seen VALUES ('room', '17', true, now(), now()), ('other', '18', true, now(), now())",
    )
    for (const odd of ['a\0', 'guest', '9'.repeat(30)])
      expect([...(await readLastSeen(pool, 'room', [odd, 17, 18])).keys()]).toEqual(['17'])
    expect(await readLastSeen(pool, 'room\0', [17])).toEqual(new Map())
  })

  test('gives up a statement that hangs, and tries again with the newer status', async () => {
    const { postgres, presence, pool, enter, states, log } = await setUp()
    const query = vi.fn((config: pg.QueryConfig & { query_timeout?: number }) =>
      pool.query({ ...config, query_timeout: config.query_timeout! / 30 } as pg.QueryConfig),
    )
    const saved = recordLastSeen(presence, { query }, NEVER)
    const locker = await postgres.pool.connect()
    await locker.query('BEGIN; LOCK last_seen')
    const tab = enter('ada')
    await expect.poll(() => query.mock.calls.length).toBe(1)
    tab.close()
    await expect
      .poll(log)
      .toContain('timeout')
      .finally(() => locker.release(true))
    await expect.poll(states).toEqual(['ada false'])
    await saved()
  })

  test('corrects wrong rows in both directions, whatever clock wrote them, and leaves the others alone', async () => {
    const { presence, record, enter, sql, states, sinceOf, statements } = await setUp()
    const saved = record(OFTEN)
    const tab = enter('ahead')
    enter('behind', 'missing', 'right')
    await nextStatus(presence)
    await saved()
    const right = await sql("SELECT * FROM last_seen WHERE key = 'right'")
    await sql(`DELETE FROM last_seen WHERE key = 'missing';
      UPDATE last_seen SET online = false, at = at + interval '1 hour' WHERE key = 'ahead';
      UPDATE last_seen SET online = false, at = at - interval '1 hour' WHERE key = 'behind';
      INSERT INTO last_seen VALUES ('empty room', 'gone', true, '2020-01-02Z', '2020-01-01Z'),
        ('room', 'gone ahead', true, now() + interval '1 hour', now() + interval '1 hour')`)
    await expect
      .poll(states)
      .toEqual(['ahead true', 'behind true', 'gone false', 'gone ahead false', 'missing true', 'right true'])
    expect(await sinceOf('gone ahead')).toBeLessThanOrEqual(Date.now())
    expect(await sql("SELECT * FROM last_seen WHERE key = 'right'")).toEqual(right)

    // The corrected row takes events again, and a table that is right costs no write for a user.
    tab.close()
    const { since } = await nextStatus(presence)
    await expect.poll(() => sinceOf('ahead')).toBe(since)
    const count = statements.length
    await expect.poll(() => statements.length).toBeGreaterThan(count + 5)
    expect(JSON.stringify(statements.slice(count))).not.toMatch(/"room/)
  })

  test('leaves a user online who is in the grace, also as the last one of a room', async () => {
    const { presence, record, enter, sql, states } = await setUp({ graceMs: 3_000 })
    record(OFTEN)
    const tab = enter('ada')
    await expect.poll(() => presence.authoritative).toBe(true)
    tab.close()
    await sql("INSERT INTO last_seen VALUES ('other', 'gone', true, now(), now())")
    await expect.poll(states).toEqual(['ada true', 'gone false'])
  })

  test.each([
    ['before', 0],
    ['while', 1],
  ])(
    'corrects nothing on a server that is no longer authoritative %s it reads the table',
    async (_, reads) => {
      const { record, sql, states, statements } = await setUp()
      await sql("INSERT INTO last_seen VALUES ('room', 'elsewhere', true, now(), now())")
      const asked = vi
        .spyOn(StatusReporter.prototype, 'isAuthoritative', 'get')
        .mockImplementation(() => statements.length < reads)
      onTestFinished(() => asked.mockRestore())
      record(OFTEN)
      await expect.poll(() => asked.mock.calls.length).toBeGreaterThan(6)
      expect([statements.length, await states()]).toEqual([2 * reads, ['elsewhere true']])
    },
  )

  test('gives the users of a killed server the time of its last comparison, or of a later join', async () => {
    const { record, sql, states, sinceOf } = await setUp()
    await sql(`INSERT INTO last_seen VALUES ('room', 'early', true, '2020-01-01Z', '2020-01-01Z'),
      ('rollcall/last-seen', repeat('0', 32), false, '2020-01-02Z', '2020-01-02Z'),
      ('room', 'late', true, '2020-01-03Z', '2020-01-03Z')`)
    record(OFTEN)
    await expect.poll(states).toEqual(['early false', 'late false'])
    expect([await sinceOf('early'), await sinceOf('late')]).toEqual(
      ['2020-01-02', '2020-01-03'].map(Date.parse),
    )
  })

  test.each([
    ['text', 'Ada'],
    ['bigint', '17'],
    ['uuid', '3f2b8c1e-0000-4000-8000-000000000017'],
  ])('writes and reads a table with an odd name, whose keys are %s', async (type, key) => {
    const table = 'Chat.seen"; DROP TABLE x; --'
    const schema = `CREATE SCHEMA "Chat"; ${lastSeenSchema({ table }).replace('key text', `key ${type}`)}`
    const { pool, presence, record, enter, sql, problems } = await setUp({ schema })
    const saved = record({ ...OFTEN, table })
    const tab = enter(key)
    await expect
      .poll(() => sql('SELECT topic FROM "Chat"."seen""; DROP TABLE x; --" ORDER BY topic'))
      .toEqual([{ topic: 'rollcall/last-seen' }, { topic: 'rollcall/last-seen' }, { topic: 'room' }])
    tab.close()
    const { since } = await nextStatus(presence, table)
    await saved()
    const keys = [key, key.replace(/.$/, '8')]
    expect(await readLastSeen(pool, 'room', keys, { table })).toEqual(
      new Map([[key, { online: false, since }]]),
    )
    expect(await readLastSeen(pool, 'other', keys, { table })).toEqual(new Map())
    expect(problems).toEqual([])
  })

  test.each([
    [
      'a foreign key',
      `CREATE TABLE users (id text PRIMARY KEY); INSERT INTO users VALUES ('ada'), ('bob');
      ALTER TABLE last_seen ADD FOREIGN KEY (key) REFERENCES users`,
    ],
    [
      'an enum',
      "CREATE TYPE room AS ENUM ('room'); ALTER TABLE last_seen ALTER topic TYPE room USING topic::room",
    ],
    [
      'a policy',
      `CREATE ROLE app; GRANT ALL ON last_seen TO app; ALTER ROLE test SET role = app;
      ALTER TABLE last_seen ENABLE ROW LEVEL SECURITY; CREATE POLICY rooms ON last_seen USING (topic = 'room')`,
    ],
  ])('says once that %s rejects the row of the comparison, and goes on', async (_, change) => {
    const { record, enter, sql, problems, statements } = await setUp()
    await sql(change)
    record(OFTEN)
    enter('ada')
    await expect.poll(() => statements.length).toBeGreaterThan(10)
    enter('bob')
    await expect
      .poll(() => sql('SELECT key FROM last_seen ORDER BY key'))
      .toEqual([{ key: 'ada' }, { key: 'bob' }])
    expect(problems).toEqual([
      expect.stringMatching(/^ROLLCALL_LAST_SEEN_QUERY rollcall\/last-seen.*too early/),
    ])
  })

  test('replaces the time of a comparison that a fast clock has written', async () => {
    const { record, enter, sql } = await setUp()
    await sql(
      "INSERT INTO last_seen VALUES ('rollcall/last-seen', repeat('0', 32), false, '2999-01-01Z', '2999-01-01Z')",
    )
    record(OFTEN)
    enter('ada')
    await expect.poll(() => sql("SELECT FROM last_seen WHERE at > '2900-01-01Z'")).toEqual([])
  })

  test.each([
    ['table', 'DROP TABLE last_seen', /CREATE TABLE[^]*/],
    ['column', 'ALTER TABLE last_seen DROP since', /ALTER TABLE.*/],
  ])('a missing %s gives one error, whose SQL lets the writer go on', async (_, damage, cure) => {
    const { pool, record, enter, sql, states, problems, statements } = await setUp()
    await sql(damage)
    await expect(readLastSeen(pool, 'room', ['ada'])).rejects.toMatchObject({
      code: 'ROLLCALL_LAST_SEEN_SCHEMA',
    })
    record(OFTEN)
    enter('ada')
    await expect.poll(() => statements.length).toBeGreaterThan(5)
    expect(problems).toEqual([expect.stringMatching(/^ROLLCALL_LAST_SEEN_SCHEMA/)])
    await sql(cure.exec(problems[0])![0])
    await expect.poll(states).toEqual(['ada true'])
  })

  /** A server with the same settings that has joined nobody, and writes the same table. */
  async function startOther(
    pool: pg.Pool,
    key: string,
    library = { createTracker, createPresence, recordLastSeen },
  ) {
    const tracker = await library.createTracker({
      cluster: CLUSTER,
      broadcastPeriodMs: 50,
      downPeriodMs: 1_000,
    })
    onTestFinished(() => tracker.close())
    const presence = library.createPresence(tracker, { graceMs: 0 })
    const codes: string[] = []
    presence.on('problem', ({ error }) => codes.push(error.code))
    library.recordLastSeen(presence, pool, OFTEN)
    const tab = new AbortController()
    onTestFinished(() => tab.abort())
    presence.set(tab.signal, 'room', key)
    return { tracker, presence, codes }
  }

  test.each([
    ['text', 'ada', 'bob', 'eve'],
    ['bigint', '1', '2', '3'],
    ['uuid', ...[1, 2, 3].map((n) => `3f2b8c1e-0000-4000-8000-00000000000${n}`)],
  ])(
    'two clusters set nobody offline until one ends, with keys of %s and the grants of the guide',
    async (type, own, others, stuck) => {
      const { pool, record, enter, sql, states, problems, statements } = await setUp({
        schema: lastSeenSchema().replace('key text', `key ${type}`),
      })
      await sql(AS_APP)
      record(OFTEN)
      enter(own)
      const other = await startOther(pool, others)
      await expect
        .poll(() => [problems.length, other.codes, other.presence.authoritative])
        .toEqual([1, ['ROLLCALL_LAST_SEEN_SHARED'], true])
      await sql(`INSERT INTO last_seen VALUES ('room', '${stuck}', true, now(), now())`)
      const count = statements.length
      await expect.poll(() => statements.length).toBeGreaterThan(count + 6)
      expect(await states()).toEqual([`${own} true`, `${others} true`, `${stuck} true`])
      await other.tracker.close()
      await expect.poll(states).toEqual([`${own} true`, `${others} false`, `${stuck} false`])
      expect(problems).toEqual([
        expect.stringMatching(/^ROLLCALL_LAST_SEEN_SHARED .*"last_seen".*option table/),
      ])
    },
  )

  test('goes on without marks if a trigger changes their times', async () => {
    const { record, enter, sql, states, problems } = await setUp()
    await sql(`CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.since = now(); RETURN NEW; END';
      CREATE TRIGGER stamp BEFORE INSERT OR UPDATE ON last_seen FOR EACH ROW EXECUTE FUNCTION stamp();
      INSERT INTO last_seen VALUES ('room', 'stuck', true, now(), now())`)
    record(OFTEN)
    enter('ada')
    await expect.poll(states).toEqual(['ada true', 'stuck false'])
    expect(problems).toEqual([])
  })

  test.skipIf(lacksHistory(LAST_RELEASE))(
    'a writer of the last release in another cluster and this one notice each other, and set nobody offline',
    async () => {
      const { pool, record, enter, states, log } = await setUp()
      record(OFTEN)
      enter('ada')
      await expect.poll(states).toEqual(['ada true'])
      const dist = join(await releasedProject(LAST_RELEASE), 'node_modules/rollcall/dist')
      const parts = await Promise.all(
        ['', 'presence', 'presence/postgres'].map(
          (part) => import(join(dist, part, 'index.js')) as Promise<object>,
        ),
      )
      const old = await startOther(pool, 'bob', Object.assign({}, ...parts) as never)
      await expect.poll(() => old.codes).toEqual(['ROLLCALL_LAST_SEEN_SHARED'])
      await expect.poll(log).toContain('ROLLCALL_LAST_SEEN_SHARED')
      expect(await states()).toEqual(['ada true', 'bob true'])
    },
  )
})
