import { BalancedPool } from 'undici'
import { dispatcher, type CallError } from '../src/fetch/index.ts'
import {
  callFaultyServers,
  type Failure,
  type Fault,
  type FaultOptions,
  type LoadResult,
} from '../test/fetch/faulty-servers.ts'
import { startBackend } from './calls/backend.ts'
import { callFaultyBrokers } from './calls/moleculer.ts'
import type { Comparison } from './calls/worker.ts'
import { quantile } from './cluster/report.ts'

// What `rollcall/fetch` costs, and which requests fail when servers do. Parts: `npm run bench -- calls overhead failures`.

/** Each process optimises its code in its own way, so one is not enough. */
const PROCESSES = 10
/** Student's t for a 95 % interval of the mean of 10 values. */
const T_95 = 2.262

const COMPARISONS = [
  { bare: 'undici.request', own: 'dispatcher', requests: 500, pairs: 150 },
  { bare: 'fetch', own: 'createFetch', requests: 200, pairs: 80 },
] as const satisfies readonly Comparison[]

const mean = (values: readonly number[]): number => values.reduce((a, b) => a + b) / values.length

/** The mean of the processes, and half of its 95 % confidence interval. */
function estimate(values: readonly number[]): string {
  const middle = mean(values)
  const variance = mean(values.map((value) => (value - middle) ** 2))
  return `${middle.toFixed(1)} ± ${(T_95 * Math.sqrt(variance / (PROCESSES - 1))).toFixed(1)}`
}

async function overhead(): Promise<void> {
  const { workers, cluster, answer, end } = await startBackend()
  const table: Record<string, object> = {}
  for (const comparison of COMPARISONS) {
    const results = []
    while (results.length < PROCESSES) {
      const worker = workers.spawn()
      await worker.ask('openClients', cluster)
      const means = await worker.ask('compare', comparison, answer)
      results.push({ ...means, addedUs: await worker.ask('compareSingly', comparison, answer) })
      await worker.kill()
    }
    table[`${comparison.own} against ${comparison.bare}`] = {
      'bare: requests/s': Math.round(1e6 / mean(results.map(({ bare }) => bare.us))),
      'bare: CPU µs': mean(results.map(({ bare }) => bare.cpuUs)).toFixed(1),
      'one caller: added µs': estimate(results.map(({ addedUs }) => addedUs)),
      'added CPU µs': estimate(results.map(({ bare, own }) => own.cpuUs - bare.cpuUs)),
      'throughput lost, %': estimate(results.map(({ bare, own }) => 100 * (1 - bare.us / own.us))),
    }
  }
  await end()
  console.log(
    `One server, 32 callers. Means of ${PROCESSES} processes, with 95 % intervals. Budget: 10 µs and 5 %.`,
  )
  console.table(table)
}

const FAULTS: readonly Fault[] = ['restarted', 'killed', 'hung', 'slow', 'unavailable']
const DECLARED = { timeoutMs: 1_000, retry: { limit: 2, afterMs: 0 } }

const CLIENTS: Readonly<Record<string, (load: Omit<FaultOptions, 'minRequests'>) => Promise<LoadResult>>> = {
  rollcall: (load) =>
    callFaultyServers({
      ...load,
      minRequests: 100_000,
      declared: DECLARED,
      client: (registry) => dispatcher(registry, { balance: 'least-pending' }),
    }),
  // Fewer requests, because a fifth of them waits for a server that is slow or hangs.
  'undici, fixed list': (load) =>
    callFaultyServers({
      ...load,
      minRequests: 10_000,
      declared: DECLARED,
      client: (_, addresses) => new BalancedPool([...addresses], { headersTimeout: DECLARED.timeoutMs }),
    }),
  // Its circuit breaker does not see time-outs. So here too, a fifth waits for a server that is slow or hangs.
  Moleculer: (load) =>
    callFaultyBrokers(
      { ...load, minRequests: ['slow', 'hung'].includes(load.fault) ? 10_000 : 100_000 },
      DECLARED,
    ),
}

/** Such as `3 POST reset`. */
function summary(failures: readonly Failure[]): string {
  const counts = new Map<string, number>()
  for (const { method, error } of failures) {
    // An error of Moleculer has a number as its code, and a `type`.
    const { attempts, code, message, type } = error as Partial<CallError> & { readonly type?: string }
    const kind =
      attempts === undefined
        ? (type ?? code ?? message?.split(':')[0] ?? '')
        : `${method} ${attempts.at(-1)?.why ?? code}`
    counts.set(kind, (counts.get(kind) ?? 0) + 1)
  }
  return [...counts].map(([kind, count]) => `${count} ${kind}`).join(', ')
}

async function failedRequests(): Promise<void> {
  const table: Record<string, object> = {}
  for (const fault of FAULTS) {
    for (const [name, run] of Object.entries(CLIENTS)) {
      const { requests, failures, times } = await run({ fault, servers: 5, callers: 32, pauseMs: 0 })
      table[`${fault}: ${name}`] = {
        requests,
        failed: failures.length,
        'of 100,000': Math.round((failures.length / requests) * 100_000),
        'p99, ms': Math.round(quantile(times, 0.99)),
        why: summary(failures),
      }
    }
  }
  console.log('5 server processes, 32 callers. Every fifth request is a POST, which may not be repeated.')
  console.table(table)
}

const PARTS: Readonly<Record<string, () => Promise<void>>> = { overhead, failures: failedRequests }
const chosen = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(PARTS)
for (const name of chosen) {
  const part = PARTS[name]
  if (part === undefined)
    throw new Error(`unknown part: ${name}. Choose from: ${Object.keys(PARTS).join(', ')}.`)
  await part()
}
