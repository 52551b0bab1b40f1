import { tableOfRecords } from '../markdown.ts'
import { publish } from '../record/publish.ts'
import { startBackend } from './backend.ts'
import type { Comparison } from './worker.ts'

/** Each process optimises its code in its own way, so one is not enough. */
const PROCESSES = 5
/** Student's t for a 95 % interval of the mean of 5 values. */
const T_95 = 2.776

const COMPARISONS = [
  { bare: 'undici.request', own: 'dispatcher', requests: 500, rounds: 50 },
  { bare: 'fetch', own: 'createFetch', requests: 200, rounds: 40 },
  { bare: 'createFetch', own: 'createClient', requests: 200, rounds: 40 },
] as const satisfies readonly Comparison[]

const mean = (values: readonly number[]): number => values.reduce((a, b) => a + b) / values.length

/** The mean of the processes, and half of its 95 % confidence interval. */
function estimate(values: readonly number[]): string {
  const middle = mean(values)
  const variance = mean(values.map((value) => (value - middle) ** 2))
  return `${middle.toFixed(1)} ± ${(T_95 * Math.sqrt(variance / (PROCESSES - 1))).toFixed(1)}`
}

/** What a call costs beside bare undici. Both take turns in each process. */
export async function overhead(): Promise<void> {
  const { workers, cluster, answer, end } = await startBackend()
  const table: Record<string, Record<string, string>> = {}
  for (const comparison of COMPARISONS) {
    const results = []
    while (results.length < PROCESSES) {
      const worker = workers.spawn()
      await worker.ask('openClients', cluster)
      const means = await worker.ask('compare', comparison, answer)
      results.push({ ...means, addedUs: await worker.ask('compareSingly', comparison, answer) })
      await worker.kill()
    }
    table[`\`${comparison.own}\` against \`${comparison.bare}\``] = {
      'added time': `${estimate(results.map(({ addedUs }) => addedUs))} µs`,
      'throughput lost': `${estimate(results.map(({ bare, own }) => 100 * (1 - bare / own)))} %`,
    }
  }
  await end()
  publish('calls overhead', tableOfRecords('client', table))
}
