import { expect, onTestFinished } from 'vitest'
import { createRegistry } from '../../src/index.ts'
import { CLUSTER } from '../support/cluster-name.ts'
import { startStopwatch } from '../support/stopwatch.ts'
import { onUnix } from '../support/systems.ts'
import { waitFor } from '../support/wait-for.ts'
import { temporaryDatabase } from './database.ts'
import { Run } from './run.ts'

const PERIOD_MS = 250
/** Far below the 7 s of `graceMs`. */
const STOP_MS = 2_000

async function setUp(periodMs: number) {
  const { file, database } = temporaryDatabase()
  const seed = await createRegistry({ cluster: CLUSTER, logger: false })
  onTestFinished(() => seed.close())
  const joined = { ROLLCALL_CLUSTER: CLUSTER, ROLLCALL_JOIN: seed.addresses.join() }
  async function start(env: Record<string, string> = joined) {
    const run = new Run('job.ts', [file, String(periodMs)], env)
    return { run, pid: Number((await run.line(/^worker (\d+) has started/))[1]) }
  }
  const reports = () =>
    database.prepare('SELECT * FROM reports ORDER BY due').all() as { due: number; worker: number }[]
  return { seed, database, start, reports }
}

async function stop(run: Run): Promise<void> {
  const elapsedMs = startStopwatch()
  run.signal('SIGTERM')
  expect(await run.end()).toMatchObject({ signal: 'SIGTERM' })
  expect(elapsedMs()).toBeLessThan(STOP_MS)
}

const runsOf = ({ lines }: Run): string[] => lines.filter((line) => line.startsWith('writing'))

onUnix('signals')(
  'each period has one report, through a handover, a kill and a time without workers',
  async () => {
    const { seed, start, reports } = await setUp(PERIOD_MS)
    const first = await start()
    await waitFor(() => expect(reports()).not.toEqual([]))
    const standbys = await Promise.all([start(), start()])
    await waitFor(() => expect(seed.lookupAll('Reports')).toHaveLength(3))
    const count = reports().length
    await waitFor(() => expect(reports().length).toBeGreaterThan(count + 3))
    expect(standbys.flatMap(({ run }) => runsOf(run))).toEqual([])

    const nextRun = async (run: Run): Promise<void> => {
      const before = runsOf(run).length
      await waitFor(() => expect(runsOf(run).length).toBeGreaterThan(before), { interval: 1 })
    }
    await nextRun(first.run)
    await stop(first.run)
    // It has finished the run that it had begun.
    expect(reports().filter(({ worker }) => worker === first.pid)).toHaveLength(runsOf(first.run).length)

    await waitFor(() => expect(reports().at(-1)?.worker).not.toBe(first.pid))
    const second = standbys.find(({ pid }) => pid === reports().at(-1)?.worker)!
    const third = standbys.find((each) => each !== second)!
    await nextRun(second.run)
    second.run.signal('SIGKILL')
    await waitFor(() => expect(reports().at(-1)?.worker).toBe(third.pid))

    await stop(third.run)
    await waitFor(() => expect(Date.now()).toBeGreaterThan(reports().at(-1)!.due + 4 * PERIOD_MS))
    const fourth = await start()
    const startedAt = Date.now()
    await waitFor(() => expect(reports().at(-1)?.due).toBeGreaterThan(startedAt))
    await stop(fourth.run)

    const all = reports()
    const workers = [first, second, third, fourth]
    expect(all.map(({ due }) => due)).toEqual(all.map((_, at) => all[0]!.due + at * PERIOD_MS))
    const turns = all.map(({ worker }) => worker).filter((pid, at, pids) => pid !== pids[at - 1])
    expect(turns).toEqual(workers.map(({ pid }) => pid))
    expect(workers.flatMap(({ run }) => run.lines).filter((line) => line.includes('stale'))).toEqual([])
  },
)

onUnix('signals')('a stop waits neither for the next run nor for a turn', async () => {
  const { seed, start, reports } = await setUp(3_600_000)
  const holder = await start()
  await waitFor(() => expect(reports()).not.toEqual([]))
  const standby = await start()
  await waitFor(() => expect(seed.lookupAll('Reports')).toHaveLength(2))
  await stop(standby.run)
  await stop(holder.run)
})

onUnix('signals')('the database refuses the second report of two workers that have not met', async () => {
  const { start, reports } = await setUp(PERIOD_MS)
  const workers = await Promise.all([start(), start({ ROLLCALL_CLUSTER: `${CLUSTER}-apart` })])
  const lines = () => workers.flatMap(({ run }) => run.lines)
  const refusals = () => lines().filter((line) => line === 'the database refused a stale write').length
  await waitFor(() => expect(refusals()).toBeGreaterThan(0))
  await Promise.all(workers.map(({ run }) => stop(run)))
  expect(reports()).toHaveLength(workers.flatMap(({ run }) => runsOf(run)).length - refusals())
})

onUnix('signals')(
  'a worker that is stopped in an outage of the database keeps its key until it has saved',
  async () => {
    const { seed, database, start, reports } = await setUp(PERIOD_MS)
    const { run } = await start()
    await waitFor(() => expect(reports()).not.toEqual([]))
    database.exec(`CREATE TRIGGER outage BEFORE INSERT ON reports BEGIN SELECT RAISE(FAIL, 'an outage'); END`)
    const failures = () => run.lines.filter((line) => line.startsWith('the database has failed')).length
    await waitFor(() => expect(failures()).toBeGreaterThan(0))
    run.signal('SIGTERM')
    const before = failures()
    await waitFor(() => expect(failures()).toBeGreaterThan(before + 1))
    await waitFor(() => expect(seed.tracker.count('$hold')).toBe(1))
    database.exec('DROP TRIGGER outage')
    await run.end()
    expect(reports()).toHaveLength(runsOf(run).length)
  },
)
