import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Pool } from 'pg'
import { expect, onTestFinished } from 'vitest'
import * as rollcall from '../../src/index.ts'
import * as presence from '../../src/presence/index.ts'
import * as postgres from '../../src/presence/postgres/index.ts'
import { missingPostgres, startPostgres } from '../presence/sockets/postgres.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { mustSkip } from '../support/programs.ts'
import { testWithRelease } from './release.ts'

const PRESENT = { ...rollcall, ...presence, ...postgres }
type Package = typeof PRESENT

async function load(project: string): Promise<Package> {
  const entries = ['index.js', 'presence/index.js', 'presence/postgres/index.js'].map(
    (entry) =>
      import(pathToFileURL(join(project, 'node_modules/rollcall/dist', entry)).href) as Promise<object>,
  )
  return Object.assign({}, ...(await Promise.all(entries))) as Package
}

/** A server that records last seen. `enter` brings a user online, and returns the monitor of the visit. */
async function startServer(code: Package, pool: Pool, join: readonly string[] = []) {
  const tracker = await code.createTracker({
    cluster: CLUSTER,
    join,
    broadcastPeriodMs: 50,
    downPeriodMs: 1_000,
  })
  onTestFinished(() => tracker.close())
  const users = code.createPresence(tracker, { graceMs: 0 })
  const problems: string[] = []
  users.on('problem', ({ error }) => problems.push(error.message))
  code.recordLastSeen(users, pool)
  const enter = (key: string): rollcall.Monitor => {
    const tab = new code.Monitor()
    users.set(tab, 'room', key)
    onTestFinished(() => tab.close())
    return tab
  }
  return { tracker, users, enter, problems }
}

async function expectTableToOpen(project: string): Promise<void> {
  const released = await load(project)
  const { pool } = await startPostgres()
  await pool.query(released.lastSeenSchema())
  const read = async (code: Package) =>
    Object.fromEntries(await code.readLastSeen(pool, 'room', ['ada', 'bob']))

  const old = await startServer(released, pool)
  const tabs = [old.enter('ada'), old.enter('bob')]
  await expect.poll(() => read(released)).toMatchObject({ ada: { online: true }, bob: { online: true } })
  for (const tab of tabs) tab.close()
  await expect.poll(() => read(released)).toMatchObject({ ada: { online: false }, bob: { online: false } })
  await old.tracker.close()
  const stored = await read(released)
  expect(await read(PRESENT)).toEqual(stored)

  const young = await startServer(PRESENT, pool)
  young.enter('ada')
  await expect.poll(() => read(PRESENT)).toMatchObject({ ada: { online: true }, bob: stored['bob'] })
  expect(young.problems).toEqual([])
}

testWithRelease(
  'the table of last seen that a released writer has filled can be read and written',
  (released, { skip }) => {
    skip(mustSkip('last seen', missingPostgres))
    return expectTableToOpen(released)
  },
)

for (const first of ['released', 'present'] as const) {
  testWithRelease(
    `its writer shares the cluster and the table, and the ${first} one, which starts and stops first, sets nobody else offline`,
    async (project, { skip }) => {
      skip(mustSkip('last seen', missingPostgres))
      const released = await load(project)
      const { pool } = await startPostgres()
      await pool.query(`${released.lastSeenSchema()}
        CREATE TABLE leaves (key text);
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO leaves VALUES (NEW.key); RETURN NEW; END';
        CREATE TRIGGER note AFTER INSERT OR UPDATE ON last_seen FOR EACH ROW WHEN (NEW.topic = 'room' AND NOT NEW.online) EXECUTE FUNCTION note()`)
      const rows = async (text: string) =>
        (await pool.query<{ key: string }>(text)).rows.map(({ key }) => key)
      const online = () => rows("SELECT key FROM last_seen WHERE topic = 'room' AND online ORDER BY key")

      const [firstCode, secondCode] = first === 'released' ? [released, PRESENT] : [PRESENT, released]
      const one = await startServer(firstCode, pool)
      const other = await startServer(secondCode, pool, one.tracker.addresses)
      // The released writer does not say which table it has, so both write.
      await expect.poll(() => [one.users.authoritative, other.users.authoritative]).toEqual([true, true])
      one.enter('ada')
      other.enter('bob')
      await expect.poll(online).toEqual(['ada', 'bob'])

      await one.tracker.close()
      other.enter('cy')
      await expect.poll(online).toEqual(['bob', 'cy'])
      expect(await rows('SELECT DISTINCT key FROM leaves')).toEqual(['ada'])
      expect([...one.problems, ...other.problems]).toEqual([])
    },
  )
}
