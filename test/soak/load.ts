import type { SeededRandom } from '../../src/testing/index.ts'
import type { Checks } from './checks.ts'
import { PERIODS, type SoakCluster } from './soak-cluster.ts'
import type { Operations } from './operations.ts'
import type { Reading, Write } from './messages.ts'

const CHANGES_PER_S = 5_000
const READ_MS = 3_000
const INSTANCES = 500
/** Lookups may be this much slower under load, because other processes need the CPUs as well. */
const MAX_SLOWDOWN = 10
/** Lookups up to this time are always fast enough. */
const FAST_US = 20

export interface LoadFigures {
  readonly quiet: Reading
  readonly busy: Reading
  readonly writes: number
}

/** Measures lookups of a resident, first without changes, then while another node makes 5,000 changes a second. */
export async function load(
  cluster: SoakCluster,
  checks: Checks,
  operations: Operations,
  random: SeededRandom,
): Promise<LoadFigures> {
  const [reader] = cluster.residents
  // The writer must send each change at once. Otherwise, several changes would be merged.
  const writer = cluster.guests.find(
    ({ settings, running }) => settings.flush === 'eager' && running !== undefined,
  )
  if (reader?.life === undefined || writer?.life === undefined) throw new Error('all must be running')
  operations.note('load round', writer.name)
  const monitor = -1
  const writes = Array.from({ length: INSTANCES }, (_, index) => ({
    ...writer.registration(random, monitor),
    name: `busy-${index}`,
  }))
  await writer.apply(writes)
  await checks.quiet()

  const names = writes.map(({ name }) => name)
  const quiet = await reader.life.child.ask('read', names, READ_MS)
  const [busy, written] = await Promise.all([
    reader.life.child.ask('read', names, READ_MS),
    writer.life.child.ask(
      'churn',
      writes.map(({ key }) => key),
      CHANGES_PER_S,
      READ_MS,
    ),
  ])
  // `churn` has changed the metadata, so set it to values that are known here.
  const last: Write[] = writes.map(({ key }) => ({ kind: 'update', key, metadata: writer.metadata(random) }))
  await writer.apply(last)
  await checks.quiet()
  await writer.apply([{ kind: 'close monitor', monitor }])

  const figures = { quiet, busy, writes: written }
  const wrong = faultsOf(figures)
  if (wrong.length > 0) throw new Error(['load:', ...wrong, ...loadLines(figures)].join('\n  '))
  return figures
}

function faultsOf({ quiet, busy }: LoadFigures): string[] {
  const wrong: string[] = []
  for (const figure of ['medianUs', 'p99Us'] as const) {
    if (busy[figure] > Math.max(FAST_US, MAX_SLOWDOWN * quiet[figure])) {
      wrong.push(`${figure} of lookups rose from ${quiet[figure].toFixed(2)} to ${busy[figure].toFixed(2)}`)
    }
  }
  if (busy.longestOwnGapMs > 2 * PERIODS.broadcastPeriodMs) {
    wrong.push(`a broadcast was more than a period late: ${gapsOf(busy)}`)
  }
  return wrong
}

const gapsOf = ({ longestGapMs, longestOwnGapMs }: Reading): string =>
  `longest time between two broadcasts ${longestGapMs.toFixed(0)} ms, ${longestOwnGapMs.toFixed(0)} ms without waiting for a CPU`

const lookupsOf = (reading: Reading): string =>
  `${reading.lookups} lookups, median ${reading.medianUs.toFixed(2)} µs, 99th percentile ${reading.p99Us.toFixed(2)} µs; ` +
  gapsOf(reading)

export const loadLines = ({ quiet, busy, writes }: LoadFigures): string[] => [
  `without changes: ${lookupsOf(quiet)}`,
  `under ${(writes / (READ_MS / 1_000)).toFixed(0)} changes a second on another node, of which this one saw ` +
    `${busy.changes}: ${lookupsOf(busy)}`,
]
