import { BalancedPool } from 'undici'
import { dispatcher, type CallError } from '../src/fetch/index.ts'
import {
  callFaultyServers,
  type Failure,
  type Fault,
  type LoadOptions,
} from '../test/fetch/faulty-servers.ts'
import { startBackend } from './calls/backend.ts'
import type { ClientKind } from './calls/worker.ts'
import { quantile } from './cluster/report.ts'

// What `rollcall/fetch` costs, and which requests fail when servers do. Parts: `npm run bench -- calls overhead faults`.

const ROUNDS = 300

const mean = (values: readonly number[]): number => values.reduce((a, b) => a + b) / values.length

/** The mean, and half of its 95 % confidence interval. */
function estimate(values: readonly number[]): string {
  const middle = mean(values)
  const variance = mean(values.map((value) => (value - middle) ** 2))
  return `${middle.toFixed(1)} ± ${(1.96 * Math.sqrt(variance / (values.length - 1))).toFixed(1)}`
}

async function overhead(): Promise<void> {
  const { workers, cluster, answer, end } = await startBackend()
  const worker = workers.spawn()
  await worker.ask('openClients', cluster)
  const table: Record<string, object> = {}
  const compare = async (bare: ClientKind, own: ClientKind, count: number): Promise<void> => {
    const run = (kind: ClientKind) => worker.ask('call', kind, count, answer)
    const pairs = []
    // Short runs in turn, because the speed of a machine drifts. The first rounds warm up.
    for (let round = -10; round < ROUNDS; round++) {
      // A run pays for the garbage of the one before it. So the order is random.
      const pair =
        Math.random() < 0.5
          ? { before: await run(bare), after: await run(own) }
          : { after: await run(own), before: await run(bare) }
      if (round >= 0) pairs.push(pair)
    }
    const ownUs = mean(pairs.map(({ after }) => after.us))
    table[`${own} against ${bare}`] = {
      'bare: requests/s': Math.round(1e6 / mean(pairs.map(({ before }) => before.us))),
      'bare: CPU µs': mean(pairs.map(({ before }) => before.cpuUs)).toFixed(1),
      'added CPU µs': estimate(pairs.map(({ before, after }) => after.cpuUs - before.cpuUs)),
      'throughput lost, %': estimate(
        pairs.map(({ before, after }) => (100 * (after.us - before.us)) / ownUs),
      ),
    }
  }
  await compare('undici.request', 'dispatcher', 1_500)
  await compare('fetch', 'createFetch', 500)
  await end()
  console.log(
    `One server, 32 callers. Means of ${ROUNDS} pairs of runs, with 95 % intervals. Budget: 10 µs and 5 %.`,
  )
  console.table(table)
}

const FAULTS: readonly Fault[] = ['restarted', 'killed', 'hung', 'slow', 'unavailable']
const DECLARED = { timeoutMs: 1_000, retry: { limit: 2, afterMs: 0 } }

const CLIENTS: Readonly<Record<string, Pick<LoadOptions, 'client' | 'minRequests'>>> = {
  rollcall: {
    client: (registry) => dispatcher(registry, { balance: 'least-pending' }),
    minRequests: 100_000,
  },
  // Fewer requests, because a fifth of them waits for a server that is slow or hangs.
  'undici, fixed list': {
    client: (_, addresses) => new BalancedPool([...addresses], { headersTimeout: DECLARED.timeoutMs }),
    minRequests: 10_000,
  },
}

/** Such as `3 POST reset`. */
function summary(failures: readonly Failure[]): string {
  const counts = new Map<string, number>()
  for (const { method, error } of failures) {
    const { attempts, code, message } = error as Partial<CallError>
    const kind =
      attempts === undefined
        ? (code ?? message?.split(':')[0] ?? '')
        : `${method} ${attempts.at(-1)?.why ?? code}`
    counts.set(kind, (counts.get(kind) ?? 0) + 1)
  }
  return [...counts].map(([kind, count]) => `${count} ${kind}`).join(', ')
}

async function faults(): Promise<void> {
  const table: Record<string, object> = {}
  for (const fault of FAULTS) {
    for (const [name, client] of Object.entries(CLIENTS)) {
      const { requests, failures, times } = await callFaultyServers({
        ...client,
        fault,
        servers: 5,
        callers: 32,
        pauseMs: 0,
        declared: DECLARED,
      })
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

const PARTS: Readonly<Record<string, () => Promise<void>>> = { overhead, faults }
const chosen = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(PARTS)
for (const name of chosen) {
  const part = PARTS[name]
  if (part === undefined)
    throw new Error(`unknown part: ${name}. Choose from: ${Object.keys(PARTS).join(', ')}.`)
  await part()
}
