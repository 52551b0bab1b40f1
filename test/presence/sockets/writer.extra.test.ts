import { execFileSync } from 'node:child_process'
import { mkdtemp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import pg from 'pg'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createTracker, Monitor } from '../../../src/index.ts'
import { createPresence, type Presence, type StatusEvent } from '../../../src/presence/index.ts'
import { recipe } from '../../embedding/recipes.ts'
import { lacksHistory } from '../../released/project.ts'
import { projectWithPackage } from '../../support/bundled.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { mustSkip } from '../../support/programs.ts'
import { missingPostgres, startPostgres } from './postgres.ts'
import { writerWith } from './writer.ts'

const HOUR_MS = 3_600_000
const NEVER = { COMPARE_EVERY_MS: HOUR_MS }
const OFTEN = { COMPARE_EVERY_MS: 200 }

interface Writer {
  readonly recordLastSeen: (presence: object, pool: pg.Pool) => () => Promise<void>
}

async function load(code: string) {
  const file = join(await mkdtemp(join(await projectWithPackage(), 'writer-')), 'last-seen.mjs')
  await writeFile(file, code)
  return (await import(file)) as Writer
}

/** A database, and a server in this process. `statements` has those that its writer has begun. */
async function setUp({ schema = recipe('CREATE TABLE last_seen'), graceMs = 0 } = {}) {
  const postgres = await startPostgres()
  await postgres.pool.query(schema)
  const pool = new pg.Pool(postgres.database).on('error', () => undefined)
  const statements = vi.spyOn(pool, 'query').mock.calls
  const logged = vi.spyOn(console, 'error').mockImplementation(() => undefined)
  const tracker = await createTracker({ cluster: CLUSTER, broadcastPeriodMs: 50, downPeriodMs: 1_000 })
  const presence = createPresence(tracker, { graceMs })
  onTestFinished(async () => {
    await tracker.close()
    if (!pool.ending) await pool.end()
    logged.mockRestore()
  })
  const sql = async (text: string) => (await postgres.pool.query<Record<string, string>>(text)).rows
  return {
    postgres,
    pool,
    statements,
    tracker,
    presence,
    sql,
    log: () => logged.mock.calls.join('\n'),
    record: async (constants: Record<string, number>) =>
      (await load(writerWith(constants))).recordLastSeen(presence, pool),
    enter: (...keys: string[]) => {
      const tab = new Monitor()
      for (const key of keys) presence.set(tab, 'room', key)
      onTestFinished(() => tab.close())
      return tab
    },
    states: async () =>
      (await sql('SELECT * FROM last_seen ORDER BY key')).map(({ key, online }) => `${key} ${online}`),
    sinceOf: async (key: string) =>
      Number((await sql(`SELECT since FROM last_seen WHERE key = '${key}'`))[0].since),
  }
}

const usersOf = (count: number) => Array.from({ length: count }, (_, at) => `u${at}`)
const nextStatus = (presence: Presence) =>
  new Promise<StatusEvent>((resolve) => presence.once('status', resolve))

describe.skipIf(mustSkip('last seen', missingPostgres))('the writer of the guide', () => {
  test('saves only the latest status of each user after an outage, in batches', async () => {
    const { postgres, pool, presence, record, enter, sql, log, statements } = await setUp()
    const saved = await record(NEVER)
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
    const before = log()
    await expect.poll(log, { message: 'a batch with final states has failed' }).not.toBe(before)
    await postgres.start()
    await saved()
    expect(await sql('SELECT online, count(*)::int FROM last_seen GROUP BY 1')).toEqual([
      { online: false, count: 2_500 },
    ])
    expect(statements.length - log().split('\n').length).toBe(3)
    expect(pool.totalCount).toBe(1)
  })

  test('ignores a late event, and keeps since at a repeat that knows less', async () => {
    const { pool, sql } = await setUp()
    let report: (status: object) => void
    const presence = { closed: true, on: (_: string, listener: typeof report) => (report = listener) }
    const saved = (await load(writerWith(NEVER))).recordLastSeen(presence, pool)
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
    await record(OFTEN)
    enter('1', '2', 'bad', '3', '4')
    const count = async () => (await sql('SELECT FROM last_seen WHERE online')).length
    await expect.poll(count).toBe(4)
    expect(log()).toContain('dropped bad')
    await sql('DELETE FROM last_seen')
    await expect.poll(count).toBe(4)
  })

  test('gives up a statement that hangs, and tries again with the newer status', async () => {
    const { postgres, record, enter, states, log, statements } = await setUp()
    const saved = await record({ ...NEVER, QUERY_TIMEOUT_MS: 1_000 })
    const locker = await postgres.pool.connect()
    await locker.query('BEGIN; LOCK last_seen')
    const tab = enter('ada')
    await expect.poll(() => statements.length).toBe(1)
    tab.close()
    await expect
      .poll(log)
      .toContain('timeout')
      .finally(() => locker.release(true))
    await expect.poll(states).toEqual(['ada false'])
    await saved()
  })

  test('stops although the database is away', async () => {
    const { postgres, tracker, record, enter, log } = await setUp()
    const saved = await record({ ...NEVER, STOP_TIMEOUT_MS: 500 })
    await postgres.stop()
    enter('ada')
    await tracker.close()
    await saved()
    expect(log()).toContain('not saved')
  })

  test('corrects wrong rows in both directions, whatever clock wrote them, and leaves the others alone', async () => {
    const { presence, record, enter, sql, states, sinceOf, statements } = await setUp()
    const saved = await record(OFTEN)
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
    expect(await sinceOf('gone')).toBe(Date.parse('2020-01-02'))
    expect(await sinceOf('gone ahead')).toBeLessThanOrEqual(Date.now())
    expect(await sql("SELECT * FROM last_seen WHERE key = 'right'")).toEqual(right)

    // The corrected row takes events again, and a table that is right costs no write.
    tab.close()
    const { since } = await nextStatus(presence)
    await expect.poll(() => sinceOf('ahead')).toBe(since)
    const count = statements.length
    await expect.poll(() => statements.length).toBeGreaterThan(count + 1)
    expect(JSON.stringify(statements.slice(count))).not.toContain('INSERT')
  })

  test('leaves a user online who is in the grace, also as the last one of a room', async () => {
    const { presence, record, enter, sql, states } = await setUp({ graceMs: 3_000 })
    await record(OFTEN)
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
      const { presence, record, sql, states, statements } = await setUp()
      await sql("INSERT INTO last_seen VALUES ('room', 'elsewhere', true, now(), now())")
      const asked = vi
        .spyOn(presence, 'authoritative', 'get')
        .mockImplementation(() => statements.length < reads)
      await record(OFTEN)
      await expect.poll(() => asked.mock.calls.length).toBeGreaterThan(6)
      expect([statements.length, await states()]).toEqual([reads, ['elsewhere true']])
    },
  )

  test.skipIf(lacksHistory('d5246d0'))(
    'takes over the table and the rows of the guide of 0.3.0',
    async () => {
      const guide = execFileSync('git', ['show', 'd5246d0:docs/presence.md'], { encoding: 'utf8' })
      const [schema, oldWriter] = [/^CREATE TABLE.*/m, /^\/\/ last-seen.mjs[^]*?(?=^```)/m].map(
        (block) => block.exec(guide)![0],
      )
      const { presence, pool, record, enter, sql, states, sinceOf } = await setUp({ schema })
      await sql(
        "INSERT INTO last_seen VALUES ('room', 'left', false, '2020-01-01Z'), ('room', 'stuck', true, '2020-01-02Z')",
      )
      const old = await load(oldWriter)
      old.recordLastSeen(presence, pool)
      const tab = enter('ada')
      await expect.poll(states).toContain('ada true')
      await sql(recipe('ADD COLUMN since'))
      enter('bob')
      await expect.poll(states).toContain('bob true')

      presence.removeAllListeners('status')
      await record(OFTEN)
      await expect.poll(states).toEqual(['ada true', 'bob true', 'left false', 'stuck false'])
      tab.close()
      const { since } = await nextStatus(presence)
      await expect.poll(() => sinceOf('ada')).toBe(since)
      const seen = await sql("SELECT coalesce(since, at) AS seen FROM last_seen WHERE key > 'k' ORDER BY key")
      expect(seen.map((row) => Number(row.seen))).toEqual(['2020-01-01', '2020-01-02'].map(Date.parse))
    },
  )
})
