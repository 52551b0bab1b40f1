import { cpuSecondsOf } from '../cluster/cpu.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { measure } from '../peers/measure.ts'
import { askAll, startServers, type Cluster } from './commands.ts'
import { installed, phoenix, redis, rollcall } from './systems.ts'

interface Load {
  readonly count: number
  readonly perSecond: number
}

const LOADS: readonly Load[] = [
  { count: 4, perSecond: 50 },
  { count: 8, perSecond: 50 },
  { count: 16, perSecond: 20 },
]
const USERS_EACH = 1_000
const WARM_UP_SECONDS = 5
const SECONDS = 10

/** Users come and go at every server. Each cell has the CPU of all processes, its ratio to Redis, and the delay. */
export async function writers(): Promise<string> {
  const systems = installed([redis, phoenix, rollcall('period'), rollcall('eager')])
  const rows: string[][] = []
  for (const load of LOADS) {
    const row = [`${load.count} × ${load.perSecond}`]
    let redisMs: number | undefined
    for (const system of systems) {
      const { cpuMs, delayMs } = await measure(system, (cluster) => measureLoad(cluster, load))
      const ratio = redisMs === undefined ? '' : ` (${(cpuMs / redisMs).toFixed(2)} ×)`
      if (system === redis) redisMs = cpuMs
      row.push(`${formatTime(cpuMs)}${ratio}, ${formatTime(delayMs)}`)
    }
    rows.push(row)
  }
  return markdownTable(['servers × joins a second each', ...systems.map(({ name }) => name)], rows)
}

async function measureLoad(
  cluster: Cluster,
  { count, perSecond }: Load,
): Promise<{ cpuMs: number; delayMs: number }> {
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
