import { monotonicNow } from '../../test/processes/child-protocol.ts'
import { totalCpuOf } from '../cluster/cpu.ts'
import { quantile } from '../cluster/report.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { measure } from '../peers/measure.ts'
import { medianOf, RUNS } from '../runs.ts'
import type { Cluster, System } from './systems.ts'

/** `perSecond` is the even load of each server, by their number. Both clusters deliver about as much, which two cores can bear. */
const SIZES = [
  { name: '200 bytes', bytes: 200, perSecond: { 4: 500, 12: 50 } },
  { name: '64 KiB', bytes: 65_536, perSecond: { 4: 50, 12: 5 } },
] as const
const ROUND_MS = 1_000
/** Servers run for days, so the time to compile their code must not count. They share the cores, so more of them need longer. */
const WARM_UP_MS_EACH = 500
const EVEN_WARM_UP_MS = 2_000

const sum = (counts: readonly number[]): number => counts.reduce((total, count) => total + count, 0)

/** The messages a second that reach all servers. */
async function atFullSpeed({ servers }: Cluster, bytes: number, ms: number): Promise<number> {
  await Promise.all(servers.map((server) => server.ask('prepare', bytes, false)))
  const startAt = monotonicNow()
  const counts = await Promise.all(servers.map((server) => server.ask('burst', startAt + ms)))
  await Promise.all(servers.map((server) => server.ask('receive', counts)))
  return (1_000 * sum(counts)) / (monotonicNow() - startAt)
}

async function atEvenLoad(
  { servers, processes }: Cluster,
  bytes: number,
  perSecond: number,
  ms: number,
): Promise<{ readonly cpuMs: number; readonly delayMs: number }> {
  await Promise.all(servers.map((server) => server.ask('prepare', bytes, true)))
  const before = await totalCpuOf(processes)
  const startAt = monotonicNow()
  const counts = await Promise.all(
    servers.map((server) => server.ask('pace', startAt, startAt + ms, perSecond)),
  )
  const delays = await Promise.all(servers.map((server) => server.ask('receive', counts)))
  const cpuMs = (1_000 * ((await totalCpuOf(processes)) - before)) / sum(counts)
  return { cpuMs, delayMs: quantile(delays.flat(), 0.99) }
}

/** Returns the results of the rounds after the first one. */
async function inRounds<Result>(round: (ms: number) => Promise<Result>): Promise<Result[]> {
  await round(ROUND_MS)
  const results: Result[] = []
  while (results.length < RUNS) results.push(await round(ROUND_MS))
  console.log(`  ${JSON.stringify(results)}`)
  return results
}

async function warmUp(cluster: Cluster, servers: 4 | 12): Promise<void> {
  const [{ bytes, perSecond }] = SIZES
  await atFullSpeed(cluster, bytes, servers * WARM_UP_MS_EACH)
  await atEvenLoad(cluster, bytes, perSecond[servers], EVEN_WARM_UP_MS)
}

async function columnOf(cluster: Cluster, servers: 4 | 12): Promise<string[]> {
  await warmUp(cluster, servers)
  const cells: string[] = []
  for (const { bytes, perSecond } of SIZES) {
    const speeds = await inRounds((ms) => atFullSpeed(cluster, bytes, ms))
    const costs = await inRounds((ms) => atEvenLoad(cluster, bytes, perSecond[servers], ms))
    cells.push(
      quantile(speeds, 0.5).toLocaleString('en', { maximumSignificantDigits: 3 }),
      formatTime(medianOf(costs, ({ cpuMs }) => cpuMs)),
      formatTime(medianOf(costs, ({ delayMs }) => delayMs)),
    )
  }
  return cells
}

/** Returns a table with a column for each system. */
export async function compare(systems: readonly System[], servers: 4 | 12): Promise<string> {
  const columns: string[][] = []
  for (const system of systems) {
    const sized = { name: `${system.name}, ${servers} servers`, open: () => system.open(servers) }
    columns.push(await measure(sized, (cluster) => columnOf(cluster, servers)))
  }
  const names = SIZES.flatMap(({ name, perSecond }) => [
    `${name}: messages a second`,
    `… at ${perSecond[servers]} a second each: CPU`,
    '… delay',
  ])
  return markdownTable(
    [`${servers} servers`, ...systems.map(({ name }) => name)],
    names.map((name, row) => [name, ...columns.map((cells) => cells[row] ?? '')]),
  )
}
