import { quantile } from './cluster/report.ts'

export const RUNS = 3

/** Measures the systems in turns, so that a slow minute of the machine hits all. Returns the runs of each. */
export async function inTurns<System, Result>(
  systems: readonly System[],
  run: (system: System) => Promise<Result>,
  runs = RUNS,
): Promise<Result[][]> {
  const results = systems.map((): Result[] => [])
  for (let turn = 0; turn < runs; turn++) {
    for (const [at, system] of systems.entries()) {
      const result = await run(system)
      console.log(`  ${JSON.stringify(result)}`)
      results[at]?.push(result)
    }
  }
  return results
}

export const medianOf = <Run>(runs: readonly Run[], read: (run: Run) => number): number =>
  quantile(runs.map(read), 0.5)
