import { setTimeout } from 'node:timers/promises'
import { cpuSecondsOf } from '../cluster/cpu.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { measure } from '../peers/measure.ts'
import { inTurns, medianOf } from '../runs.ts'
import { askAll, startServers, type Cluster, type System } from './commands.ts'
import { installed, phoenix, redis, rollcall } from './systems.ts'

interface Load {
  readonly count: number
  readonly perSecond: number
}

interface Result {
  readonly cpuMs: number
  readonly delayMs: number
}

const EIGHT: Load = { count: 8, perSecond: 50 }
const LOADS: readonly Load[] = [{ count: 4, perSecond: 50 }, EIGHT, { count: 16, perSecond: 20 }]
const USERS_EACH = 1_000
/** Servers run for days, so the time to compile their code must not count. */
const WARM_UP_SECONDS = 45
const SECONDS = 10
/** Start, warm-up and load take half as long, unless the machine is overloaded. */
const PATIENCE_MS = 150_000

export const writers = (): Promise<string> =>
  compare(installed([redis, phoenix, rollcall('period'), rollcall('eager')]), LOADS)

/** Two cells of `writers`, in a sixth of its time. */
export const period = (): Promise<string> => compare(installed([redis, rollcall('period')]), [EIGHT])

/** Users come and go at every server. Each cell has the CPU of all processes, its ratio to Redis, and the delay. */
async function compare(systems: readonly System[], loads: readonly Load[]): Promise<string> {
  const rows: string[][] = []
  for (const load of loads) {
    const results = await inTurns(systems, (system) => {
      const work = system === phoenix ? measureUnlessOverloaded : measureLoad
      return measure(system, (cluster) => work(cluster, load))
    })
    const medians = results.map((runs) => ({
      cpuMs: medianOf(runs, (run) => run?.cpuMs ?? Infinity),
      delayMs: medianOf(runs, (run) => run?.delayMs ?? Infinity),
    }))
    const redisMs = medians[systems.indexOf(redis)]?.cpuMs
    const cells = medians.map(({ cpuMs, delayMs }, at) => {
      const ratio =
        redisMs === undefined || systems[at] === redis ? '' : ` (${(cpuMs / redisMs).toFixed(2)} ×)`
      return cpuMs === Infinity ? 'did not finish' : `${formatTime(cpuMs)}${ratio}, ${formatTime(delayMs)}`
    })
    rows.push([`${load.count} × ${load.perSecond}`, ...cells])
  }
  return markdownTable(['servers × joins a second each', ...systems.map(({ name }) => name)], rows)
}

/** Many nodes of Phoenix.Tracker can overload a small machine. Then their calls time out. That is a result too. */
async function measureUnlessOverloaded(cluster: Cluster, load: Load): Promise<Result | undefined> {
  try {
    return await Promise.race([
      measureLoad(cluster, load),
      setTimeout(PATIENCE_MS, undefined, { ref: false }),
    ])
  } catch (error) {
    console.log(`  ${String(error)}`)
    return undefined
  }
}

async function measureLoad(cluster: Cluster, { count, perSecond }: Load): Promise<Result> {
  const servers = await startServers(cluster, count, USERS_EACH)
  const pids = servers.map(({ pid }) => pid).concat(cluster.databasePid ?? [])
  const readCpuMs = async (): Promise<number> =>
    (await Promise.all(pids.map(cpuSecondsOf))).reduce((sum, seconds) => sum + 1_000 * seconds, 0)
  const churn = async (seconds: number): Promise<void> => {
    await askAll(servers, 'forgetDelays')
    await askAll(servers, 'churn', perSecond, seconds)
    await askAll(servers, 'until', count * USERS_EACH, count - 1)
  }
  await churn(WARM_UP_SECONDS)
  const beforeMs = await readCpuMs()
  await churn(SECONDS)
  const cpuMs = (await readCpuMs()) - beforeMs
  return { cpuMs, delayMs: Math.max(...(await askAll(servers, 'delayMs', 99))) }
}
