import { setTimeout } from 'node:timers/promises'
import { cpuSecondsOf } from '../cluster/cpu.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { measure } from '../peers/measure.ts'
import { inTurns, medianOf, RUNS } from '../runs.ts'
import { askAll, startServers, type Cluster, type System } from './commands.ts'
import { installed, phoenix, redis, rollcall } from './systems.ts'

interface Result {
  readonly cpuMs: number
  readonly delayMs: number
}

const SERVERS = 8
const JOINS_PER_SECOND = 50
const USERS_EACH = 1_000
/** Servers run for days, so the time to compile their code must not count. */
const WARM_UP_SECONDS = 45
const SECONDS = 10
/** Start, warm-up and load take half as long, unless the machine is overloaded. */
const PATIENCE_MS = 150_000

export const writers = (): Promise<string> =>
  compare(installed([redis, phoenix, rollcall('period'), rollcall('eager')]))

/** Two cells of `writers`, in half of its time. The manual does not have them twice. */
export const period = (): Promise<string> => compare(installed([redis, rollcall('period')]))

/** Users come and go at every server. Each cell has the CPU of all processes, its ratio to Redis, and the delay. */
async function compare(systems: readonly System[]): Promise<string> {
  const results = await inTurns(systems, (system) =>
    measure(system, system === phoenix ? measureUnlessOverloaded : measureLoad),
  )
  const medians = results.map((runs) => ({
    cpuMs: medianOf(runs, (run) => run?.cpuMs ?? Infinity),
    delayMs: medianOf(runs, (run) => run?.delayMs ?? Infinity),
  }))
  const redisMs = medians[systems.indexOf(redis)]?.cpuMs
  const cells = medians.map(({ cpuMs, delayMs }, at) => {
    const ratio = redisMs === undefined || systems[at] === redis ? '' : ` (${(cpuMs / redisMs).toFixed(2)} ×)`
    return cpuMs === Infinity ? 'did not finish' : `${formatTime(cpuMs)}${ratio}, ${formatTime(delayMs)}`
  })
  const table = markdownTable(
    ['servers × joins a second each', ...systems.map(({ name }) => name)],
    [[`${SERVERS} × ${JOINS_PER_SECOND}`, ...cells]],
  )
  return `${table}\n\nA random user leaves, and the servers warm up for ${WARM_UP_SECONDS} s. Each cell is the median of ${RUNS} runs.`
}

/** Many nodes of Phoenix.Tracker can overload a small machine. Then their calls time out. That is a result too. */
async function measureUnlessOverloaded(cluster: Cluster): Promise<Result | undefined> {
  try {
    return await Promise.race([measureLoad(cluster), setTimeout(PATIENCE_MS, undefined, { ref: false })])
  } catch (error) {
    console.log(`  ${String(error)}`)
    return undefined
  }
}

async function measureLoad(cluster: Cluster): Promise<Result> {
  const servers = await startServers(cluster, SERVERS, USERS_EACH)
  const pids = servers.map(({ pid }) => pid).concat(cluster.databasePid ?? [])
  const readCpuMs = async (): Promise<number> =>
    (await Promise.all(pids.map(cpuSecondsOf))).reduce((sum, seconds) => sum + 1_000 * seconds, 0)
  const churn = async (seconds: number): Promise<void> => {
    await askAll(servers, 'forgetDelays')
    await askAll(servers, 'churn', JOINS_PER_SECOND, seconds)
    await askAll(servers, 'until', SERVERS * USERS_EACH, SERVERS - 1)
  }
  await churn(WARM_UP_SECONDS)
  const beforeMs = await readCpuMs()
  await churn(SECONDS)
  const cpuMs = (await readCpuMs()) - beforeMs
  return { cpuMs, delayMs: Math.max(...(await askAll(servers, 'delayMs', 99))) }
}
