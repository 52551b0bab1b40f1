import { markdownTable } from '../../bench/markdown.ts'
import shareCompiledCode from '../support/bundled.ts'
import { whyNot } from '../hosts/lab.ts'
import { Cluster } from './cluster.ts'
import { INCIDENTS } from './incidents/incidents.ts'
import type { Drill, Result } from './result.ts'
import { stormsWith } from './storms/storms.ts'

// `npm run drill -- <name> …` runs drills, one after the other, and prints what they measured. Without a name it runs all.
// Each drill causes an incident of `docs/runbooks`, and runs the commands of its page. It needs root.

const SIZES = {
  instances: 5_000,
  leaseMs: 16_000,
  // They take 3 s each, and together longer than a lease lasts.
  rounds: 7,
}

const DRILLS = new Map<string, Drill>(Object.entries({ ...INCIDENTS, ...stormsWith(SIZES) }))

const time = (ms: number | undefined): string =>
  ms === undefined ? '–' : `${Math.round(ms).toLocaleString('en')} ms`

const outcomeRow = ([name, { detectedMs, restoredMs, failed, calls }]: [string, Result]): string[] => [
  name,
  time(detectedMs),
  time(restoredMs),
  `${failed} of ${calls}`,
]

function timelineRows([name, { timeline }]: [string, Result]): string[][] {
  if (timeline === undefined) return []
  const { evidenceMs, revisionMs, resolverMs, lastAttemptMs, removalMs } = timeline
  return [[name, ...[evidenceMs, revisionMs, resolverMs, lastAttemptMs, removalMs].map(time)]]
}

async function runAlone({ options, run }: Drill): Promise<Result> {
  const cluster = await Cluster.open(options)
  try {
    return await run(cluster)
  } finally {
    await cluster.close()
  }
}

function refuse(reason: string): never {
  process.stderr.write(`${reason}\n`)
  process.exit(2)
}

const names = process.argv.length > 2 ? process.argv.slice(2) : [...DRILLS.keys()]
const unknown = names.find((name) => !DRILLS.has(name))
if (unknown !== undefined)
  refuse(`There is no drill "${unknown}". Choose from: ${[...DRILLS.keys()].join(', ')}`)
const missing = whyNot()
if (missing !== undefined) refuse(`The drills cannot run here: ${missing}`)
// The handlers of `exit` remove what a drill has left.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

shareCompiledCode()
const results: [string, Result][] = []
const failures: string[][] = []
for (const name of names) {
  process.stderr.write(`${name} …\n`)
  try {
    results.push([name, await runAlone(DRILLS.get(name)!)])
  } catch (error) {
    process.stderr.write(`${name} FAILED: ${error instanceof Error ? error.stack : String(error)}\n`)
    failures.push([name, 'FAILED', '', ''])
    process.exitCode = 1
  }
}

const outcomes = ['drill', 'detected after', 'restored after', 'requests failed']
process.stdout.write(`\n${markdownTable(outcomes, [...results.map(outcomeRow), ...failures])}\n`)
const timelines = results.flatMap(timelineRows)
if (timelines.length > 0) {
  const stages = ['since the fault', 'evidence', 'revision', 'resolver', 'last attempt', 'removal']
  process.stdout.write(`\n${markdownTable(stages, timelines)}\n`)
}
