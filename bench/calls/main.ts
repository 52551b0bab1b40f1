import { BalancedPool } from 'undici'
import { dispatcher, type CallError } from '../../src/calls/http/index.ts'
import {
  callFaultyServers,
  type Failure,
  type Fault,
  type FaultOptions,
  type LoadResult,
} from '../../test/calls/http/faulty-servers.ts'
import { burst } from './burst.ts'
import { cost } from './cost.ts'
import { callFaultyBrokers } from './moleculer.ts'
import { picks } from './picks.ts'
import { quantile } from '../cluster/report.ts'
import { formatTime, tableOfRecords } from '../markdown.ts'
import { publish } from '../record/publish.ts'

// What `rollcall/fetch` costs, and which requests fail when servers do. Parts: `npm run bench -- calls cost burst failures picks`.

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
  const table: Record<string, Record<string, string>> = {}
  for (const fault of FAULTS) {
    const row: Record<string, string> = (table[fault] = {})
    for (const [name, run] of Object.entries(CLIENTS)) {
      const { requests, failures, times } = await run({ fault, servers: 5, callers: 32, pauseMs: 0 })
      console.log(`${fault}: ${name}: of ${requests} requests, these failed: ${summary(failures) || 'none'}`)
      const failed = Math.round((failures.length / requests) * 100_000).toLocaleString('en')
      row[name] = `${failed} (${formatTime(quantile(times, 0.99))})`
    }
  }
  publish('calls failures', tableOfRecords('failed of 100,000 (p99)', table))
}

const PARTS: Readonly<Record<string, () => Promise<void>>> = {
  cost,
  burst,
  failures: failedRequests,
  picks,
}
const chosen = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(PARTS)
for (const name of chosen) {
  const part = PARTS[name]
  if (part === undefined)
    throw new Error(`unknown part: ${name}. Choose from: ${Object.keys(PARTS).join(', ')}.`)
  await part()
}
