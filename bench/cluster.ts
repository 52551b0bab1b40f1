import { removal } from './cluster/removal.ts'
import { forming } from './cluster/forming.ts'
import { idle, idleOfMany } from './cluster/idle.ts'
import { joining } from './cluster/joining.ts'
import { printTable, type Row } from './cluster/report.ts'
import { rolling } from './cluster/rolling.ts'
import { split } from './cluster/split.ts'
import { storm } from './cluster/storm.ts'
import { visibility } from './cluster/visibility.ts'

/**
 * Measures clusters of processes on loopback with default options. Times are p50 / p99 / max. A missed budget is only
 * reported, because it also depends on the machine. A wrong result fails the benchmark.
 */
const PARTS: Readonly<Record<string, () => Promise<Row[]>>> = {
  eager: () => visibility('eager'),
  period: () => visibility('period'),
  removal: () => removal({ nodes: 5, rounds: 25, killed: { p50: 12, p99: 50 }, closed: { p50: 5, p99: 25 } }),
  'removal of 10': () =>
    removal({ nodes: 10, rounds: 10, killed: { p50: 12, p99: 50 }, closed: { p50: 5, p99: 25 } }),
  'removal of 20': () =>
    removal({ nodes: 20, rounds: 5, killed: { p50: 30, p99: 100 }, closed: { p50: 5, p99: 25 } }),
  rolling,
  joining: () => joining({ nodes: 4, entriesPerNode: 2_500, rounds: 5, budgetMs: 300 }),
  'joining a large cluster': () => joining({ nodes: 3, entriesPerNode: 33_334, rounds: 5, budgetMs: 1_500 }),
  'joining within the default limits': () =>
    joining({ nodes: 10, entriesPerNode: 10_000, rounds: 3, budgetMs: 1_500 }),
  'storm eager': () => storm('eager', { cpu: 0.08, p99Ms: 60 }),
  'storm period': () => storm('period', { cpu: 0.04 }),
  idle,
  'idle of 50': () => idleOfMany(50),
  'split of 24': () => split(24),
  'forming 24': () => forming(24, { seconds: 4, cpuSeconds: 15 }),
  'forming 50': () => forming(50, { seconds: 15 }),
}

/** The parts about many nodes and quiet nodes: `npm run bench -- cluster many`. */
const MANY = [
  'removal',
  'removal of 10',
  'removal of 20',
  'joining',
  'joining a large cluster',
  'storm eager',
  'storm period',
  'idle',
  'idle of 50',
  'forming 24',
  'forming 50',
]

const words = process.argv.slice(2)
const chosen =
  words.length === 0 ? Object.keys(PARTS) : words.flatMap((word) => (word === 'many' ? MANY : word))
const unknown = chosen.filter((name) => !(name in PARTS))
if (unknown.length > 0) {
  console.error(`unknown part: ${unknown.join(', ')}. Choose from: many, ${Object.keys(PARTS).join(', ')}.`)
  process.exit(2)
}
for (const name of chosen) {
  console.log(`measuring: ${name}`)
  printTable(`cluster ${name}`, (await PARTS[name]?.()) ?? [])
}
