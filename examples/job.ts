import { DatabaseSync } from 'node:sqlite'
import { setTimeout as sleep } from 'node:timers/promises'
import { startRegistry } from 'rollcall/service'

// One of several workers writes a report for each period, by default each minute. The file stands for a database that they share.
//
//   ROLLCALL_LISTEN=127.0.0.1:7400 node examples/job.ts reports.db
//   ROLLCALL_JOIN=127.0.0.1:7400 node examples/job.ts reports.db

const [file = 'reports.db', period = '60000'] = process.argv.slice(2)
const periodMs = Number(period)
const database = new DatabaseSync(file, { timeout: 5_000 })
database.exec('CREATE TABLE IF NOT EXISTS reports (due INTEGER PRIMARY KEY, worker INTEGER NOT NULL)')

const Reports = { name: 'Reports', version: '1.0.0' }
// Without `until`, a service that has no server waits all of `graceMs`. That time must be longer than one run.
const registry = await startRegistry({ settleMs: 0, until: () => working })
registry.register(Reports)
const working = work()
console.log(`worker ${process.pid} has started`)

async function work(): Promise<void> {
  // A hold can also end without a stop, such as in a split. The worker then waits for its next turn.
  for (;;) {
    using hold = await registry.hold(Reports, 'report', { wait: true })
    if (hold === undefined) return
    while (!hold.signal.aborted) {
      const due = await retrying(nextDue, hold.signal)
      if (due === undefined) break
      if (due <= Date.now()) await report(due)
      else await sleep(due - Date.now(), undefined, { signal: hold.signal }).catch(() => undefined)
    }
  }
}

/** It follows the last run in the database, and not the clock. So a new holder makes up for the runs that were missed. */
function nextDue(): number {
  const { last } = database.prepare('SELECT max(due) AS last FROM reports').get() as { last: number | null }
  return last === null ? Math.floor(Date.now() / periodMs) * periodMs : last + periodMs
}

/** A run that a crash has cut is repeated, so its result and its record are one write. */
async function report(due: number): Promise<void> {
  console.log(`writing the report of ${new Date(due).toISOString()}`)
  await sleep(100) // stands for the work
  // Rarely, a key has two holders. The primary key lets only one of them write.
  const insert = 'INSERT INTO reports VALUES (?, ?) ON CONFLICT DO NOTHING'
  // It goes on after an abort, because an outage of the database also fails the probes of all workers.
  const saved = await retrying(() => database.prepare(insert).run(due, process.pid))
  if (saved?.changes === 0) console.log('the database refused a stale write')
}

/** Returns undefined if the signal aborts first. */
async function retrying<Result>(query: () => Result, signal?: AbortSignal): Promise<Result | undefined> {
  while (signal?.aborted !== true) {
    try {
      return query()
    } catch (error) {
      console.error('the database has failed, so this worker tries again:', error)
      await sleep(500)
    }
  }
  return undefined
}
