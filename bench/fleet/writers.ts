import { setTimeout } from 'node:timers/promises'
import { cpuSecondsOf } from '../cluster/cpu.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { measure } from '../peers/measure.ts'
import { askAll, startServers, type Cluster } from './commands.ts'
import { installed, phoenix, redis, rollcall } from './systems.ts'

interface Load {
  readonly count: number
  readonly perSecond: number
}

interface Result {
  readonly cpuMs: number
  readonly delayMs: number
}

const LOADS: readonly Load[] = [
  { count: 4, perSecond: 50 },
  { count: 8, perSecond: 50 },
  { count: 16, perSecond: 20 },
]
const USERS_EACH = 1_000
const WARM_UP_SECONDS = 5
const SECONDS = 10
/** Start, warm-up and load take half as long, unless the machine is overloaded. */
const PATIENCE_MS = 90_000

/** Users come and go at every server. Each cell has the CPU of all processes, its ratio to Redis, and the delay. */
export async function writers(): Promise<string> {
  const systems = installed([redis, phoenix, rollcall('period'), rollcall('eager')])
  const rows: string[][] = []
  for (const load of LOADS) {
    const row = [`${load.count} × ${load.perSecond}`]
    let redisMs: number | undefined
    for (const system of systems) {
      const work = system === phoenix ? measureUnlessOverloaded : measureLoad
      const result = await measure(system, (cluster) => work(cluster, load))
      if (result === undefined) {
        row.push('did not finish')
        continue
      }
      const { cpuMs, delayMs } = result
      const ratio = redisMs === undefined ? '' : ` (${(cpuMs / redisMs).toFixed(2)} ×)`
      if (system === redis) redisMs = cpuMs
      row.push(`${formatTime(cpuMs)}${ratio}, ${formatTime(delayMs)}`)
      console.log(`  ${row[0]}: ${row.at(-1)}`)
    }
    rows.push(row)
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
    await askAll(servers, 'until', count * USERS_EACH, (count - 1) * perSecond * seconds)
  }
  await churn(WARM_UP_SECONDS)
  const beforeMs = await readCpuMs()
  await churn(SECONDS)
  const cpuMs = (await readCpuMs()) - beforeMs
  return { cpuMs, delayMs: Math.max(...(await askAll(servers, 'delayMs', 99))) }
}
