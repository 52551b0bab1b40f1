import { randomBytes } from 'node:crypto'
import { bundled } from '../../test/support/bundled.ts'
import { Fleet } from '../../test/processes/fleet.ts'
import { formatTime, markdownTable } from '../markdown.ts'
import { elixirCluster, NO_SPINNING, PHOENIX } from '../peers/elixir-cluster.ts'
import { measure } from '../peers/measure.ts'
import { TOPICS, type Cluster } from './commands.ts'
import type { RollcallCommands } from './rollcall-member.ts'
import { CHURN_PER_SECOND, measureAll, type Results } from './work.ts'
import { publish } from '../record/publish.ts'
import { inTurns, medianOf, RUNS } from '../runs.ts'

// Compares the tracker with Phoenix.Tracker at the size of a fleet of WebSocket servers. A wrong result fails the
// benchmark. `quick` has few users, to try the benchmark.

const parts = process.argv.slice(2)
const unknown = parts.find((part) => part !== 'quick')
if (unknown !== undefined) {
  console.error(`unknown part: ${unknown}. The only one is quick.`)
  process.exit(2)
}
const load = parts.includes('quick')
  ? { users: 5_000, churnSeconds: 1, runs: 1 }
  : { users: 100_000, churnSeconds: 10, runs: RUNS }

const rollcall = {
  name: 'rollcall',
  async open(): Promise<Cluster> {
    const script = await bundled(new URL('./rollcall-member.ts', import.meta.url))
    const fleet = new Fleet<RollcallCommands>(script, ['--expose-gc', '--max-old-space-size=6000'])
    const secret = randomBytes(32).toString('hex')
    let seeds: readonly string[] | undefined
    return {
      async start() {
        const child = fleet.spawn()
        const addresses = await child.ask('open', secret, seeds ?? [])
        seeds ??= addresses
        return child
      },
      end: () => fleet.end(),
    }
  },
}

const phoenix = {
  name: PHOENIX.name,
  open: (): Promise<Cluster> => elixirCluster(new URL('./phoenix-member.exs', import.meta.url), NO_SPINNING),
}

const count = (value: number): string => Math.round(value).toLocaleString('en')
const ratios = (values: readonly number[], references: readonly number[]): string =>
  values.map((value, index) => (value / (references[index] ?? NaN)).toFixed(2)).join(' / ')

const ROWS: readonly (readonly [keyof Results, string, (value: number) => string])[] = [
  ['fillMs', 'fill, CPU of owner / observer', formatTime],
  [
    'churnMs',
    `${count(CHURN_PER_SECOND)} joins and leaves a second for ${load.churnSeconds} s, CPU`,
    formatTime,
  ],
  ['newcomerMs', 'a newcomer has all', formatTime],
  ['listMs', '`list` of one topic', formatTime],
  ['bytes', 'bytes an entry, owner / observer', count],
]

if (PHOENIX.missing !== undefined) console.log(`skipping: ${PHOENIX.name}: ${PHOENIX.missing}`)
const [own = [], peer] = await inTurns(
  PHOENIX.missing === undefined ? [rollcall, phoenix] : [rollcall],
  (system) => measure(system, (cluster) => measureAll(cluster, load)),
  load.runs,
)

const medians = (runs: readonly Results[], row: keyof Results): number[] =>
  (runs[0]?.[row] ?? []).map((_, at) => medianOf(runs, (run) => run[row][at] ?? NaN))

const heads = [`${count(load.users)} entries in ${count(TOPICS)} topics`, rollcall.name]
const rows = ROWS.map(([row, title, format]) => [
  title,
  medians(own, row).map(format).join(' / '),
  ...(peer === undefined
    ? []
    : [medians(peer, row).map(format).join(' / '), ratios(medians(own, row), medians(peer, row))]),
])
publish('presence', markdownTable(peer === undefined ? heads : [...heads, phoenix.name, 'ratio'], rows))
console.log(
  'Each entry has its own monitor, or its own Erlang process. Their memory counts at the owner.' +
    '\nBoth have their default periods. rollcall has a secret and raised limits. Erlang does not encrypt.',
)
