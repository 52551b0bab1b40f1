import { join } from 'node:path'
import type pg from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createTracker, Monitor } from '../../../src/index.ts'
import { createPresence } from '../../../src/presence/index.ts'
import { lastSeenSchema, recordLastSeen } from '../../../src/presence/postgres/index.ts'
import { lacksHistory, LAST_RELEASE, releasedProject } from '../../released/project.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { mustSkip } from '../../support/programs.ts'
import { missingPostgres, startPostgres } from './postgres.ts'

const PRESENT = { createTracker, createPresence, recordLastSeen, Monitor }
type Code = 'present' | 'released'

async function load(code: Code): Promise<typeof PRESENT> {
  if (code === 'present') return PRESENT
  const dist = join(await releasedProject(LAST_RELEASE), 'node_modules/rollcall/dist')
  const parts = ['', 'presence', 'presence/postgres'].map(
    (part) => import(join(dist, part, 'index.js')) as Promise<object>,
  )
  return Object.assign({}, ...(await Promise.all(parts))) as typeof PRESENT
}

async function emptyTable(): Promise<pg.Pool> {
  const { pool } = await startPostgres()
  await pool.query(lastSeenSchema())
  return pool
}

/** A server that records the topic of its application. No comparison runs during a test. */
async function startServer(code: Code, pool: pg.Pool, topic: string, seeds: readonly string[] = []) {
  const library = await load(code)
  const options = { cluster: CLUSTER, join: seeds, broadcastPeriodMs: 50, downPeriodMs: 1_000 }
  const tracker = await library.createTracker(options)
  onTestFinished(() => tracker.close())
  const presence = library.createPresence(tracker, { graceMs: 0 })
  library.recordLastSeen(presence, pool, { topics: [topic], comparePeriodMs: 3_600_000 })
  const rows = async () =>
    (await pool.query<object>('SELECT key, online FROM last_seen WHERE topic = $1', [topic])).rows
  return { tracker, presence, rows, tab: new library.Monitor(), topic }
}

describe.skipIf(mustSkip('last seen', missingPostgres))('writers of one cluster', () => {
  test.for<[Code, Code]>([
    ['present', 'present'],
    ['present', 'released'],
    ['released', 'present'],
  ])(
    'fill a database each, if the first has the %s code and the second the %s one',
    async (codes, { skip }) => {
      skip(codes.includes('released') && lacksHistory(LAST_RELEASE))
      const chat = await startServer(codes[0], await emptyTable(), 'chat')
      const docs = await startServer(codes[1], await emptyTable(), 'docs', chat.tracker.addresses)
      await expect
        .poll(() => [chat.presence.authoritative, docs.presence.authoritative])
        .toEqual([true, true])
      for (const { presence, tab, topic, rows } of [chat, docs]) {
        presence.set(tab, topic, 'ada')
        await expect.poll(rows).toEqual([{ key: 'ada', online: true }])
        tab.close()
        await expect.poll(rows).toEqual([{ key: 'ada', online: false }])
      }
    },
  )

  test('choose one reporter if they share the table', async () => {
    const pool = await emptyTable()
    const first = await startServer('present', pool, 'chat')
    const second = await startServer('present', pool, 'chat', first.tracker.addresses)
    // Only a deputy confirms the writes of a reporter, with the field `of` in its claim.
    const deputies = () =>
      first.tracker
        .list('rollcall/presence/status')
        .flatMap(({ node, meta }) => ('of' in (meta as object) ? node : []))
    second.presence.set(second.tab, 'chat', 'ada')
    await expect.poll(deputies).toContain(second.tracker.id)
    await expect.poll(first.rows).toEqual([{ key: 'ada', online: true }])
  })
})
