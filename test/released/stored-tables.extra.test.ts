import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createTracker, Monitor } from '../../src/index.ts'
import { createPresence } from '../../src/presence/index.ts'
import { readLastSeen, recordLastSeen } from '../../src/presence/postgres/index.ts'
import { recipe } from '../embedding/recipes.ts'
import { missingPostgres, startPostgres } from '../presence/sockets/postgres.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { mustSkip } from '../support/programs.ts'

const USERS = ['ada', 'bob', 'zoë']

test.skipIf(mustSkip('last seen', missingPostgres)).each(['0.3.0', '0.4.0', '0.5.0', '0.11.0'])(
  'the table of last seen of %s can be read whole, written and corrected',
  async (release) => {
    const dump = await readFile(join(import.meta.dirname, 'stored', release, 'last-seen.sql'), 'utf8')
    // The last column is `since`, or `at` in a table without it.
    const stored = Object.fromEntries(
      Array.from(dump.matchAll(/\('room', '(.+?)', (\w+), .*'(.+)'\);/g), ([, key, online, since]) => [
        key!,
        { online: online === 'true', since: Date.parse(since!) },
      ]),
    )
    expect(Object.keys(stored).sort()).toEqual(USERS)
    const { pool } = await startPostgres()
    await pool.query(dump)
    if (!dump.includes('since'))
      for (const statement of recipe('ADD COLUMN since').split('\n')) await pool.query(statement)
    const read = async () => Object.fromEntries(await readLastSeen(pool, 'room', USERS))
    expect(await read()).toEqual(stored)

    const tracker = await createTracker({ cluster: CLUSTER, broadcastPeriodMs: 50, downPeriodMs: 1_000 })
    onTestFinished(() => tracker.close())
    const presence = createPresence(tracker, { graceMs: 0 })
    const problems: string[] = []
    presence.on('problem', ({ error }) => problems.push(error.message))
    recordLastSeen(presence, pool, { comparePeriodMs: 200 })
    using tab = new Monitor()
    presence.set(tab, 'room', 'ada')
    await expect
      .poll(read)
      .toMatchObject({ ada: { online: true }, bob: { online: false }, zoë: stored['zoë'] })
    expect(problems).toEqual([])
  },
)
