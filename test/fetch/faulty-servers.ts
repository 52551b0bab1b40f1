import { setTimeout } from 'node:timers/promises'
import type { Dispatcher } from 'undici'
import { createRegistry, type CallOptions, type Registry } from '../../src/index.ts'
import { bundled } from '../bundled.ts'
import { CLUSTER } from '../cluster-name.ts'
import { freePort } from '../free-port.ts'
import { Fleet, until, type Child } from '../processes/fleet.ts'
import type { WebCommands } from '../processes/web.ts'

/** `restarted` and `killed` happen to each server in turn. The others happen to one server, for the whole run. */
export type Fault = 'restarted' | 'killed' | 'hung' | 'slow' | 'unavailable'

export interface LoadOptions {
  readonly fault: Fault
  readonly servers: number
  /** The run goes on until the fault is over, and until so many requests were made. */
  readonly minRequests: number
  readonly callers: number
  /** Between two requests of a caller. */
  readonly pauseMs: number
  /** What the servers declare. */
  readonly declared: CallOptions
  /** Creates the client. Its requests go to `http://web.rollcall`. A server restarts at the same address. */
  readonly client: (registry: Registry, addresses: readonly string[]) => Dispatcher | Promise<Dispatcher>
}

export interface Failure {
  readonly method: string
  readonly error: unknown
}

export interface LoadResult {
  readonly requests: number
  readonly failures: readonly Failure[]
  /** Duration of each request, ms. */
  readonly times: readonly number[]
}

/** Calls server processes all the time while a fault happens. Every fifth request is a POST, which may not be repeated. */
export async function callFaultyServers(options: LoadOptions): Promise<LoadResult> {
  const fleet = new Fleet<WebCommands>(await bundled(new URL('../processes/web.ts', import.meta.url)))
  const registry = await createRegistry({ name: 'caller', cluster: CLUSTER, maxBackoffMs: 500 })
  const answered = new Set<string>()
  const failures: Failure[] = []
  const times: number[] = []
  let requests = 0
  let isFaultOver = false

  const start = async (port: number) => {
    const child = fleet.spawn()
    await child.ask('behave', { workMs: 0 })
    const id = await child.ask(
      'open',
      { cluster: CLUSTER, join: registry.addresses },
      { ...options.declared, port },
    )
    const addressOf = () => registry.lookupAll('web').find(({ node }) => node === id)?.address
    await until(() => addressOf() !== undefined, { what: 'the server is found' })
    return { child, address: addressOf() ?? '' }
  }
  const call = async (client: Dispatcher): Promise<void> => {
    while (!isFaultOver || requests < options.minRequests) {
      const method = requests++ % 5 === 0 ? 'POST' : 'GET'
      const startedAt = performance.now()
      try {
        const { statusCode, body } = await client.request({
          origin: 'http://web.rollcall',
          path: '/',
          method,
        })
        const text = await body.text()
        if (statusCode !== 200) throw new Error(`status ${statusCode}: ${text}`)
        answered.add(text)
      } catch (error) {
        failures.push({ method, error })
      }
      times.push(performance.now() - startedAt)
      if (options.pauseMs > 0) await setTimeout(options.pauseMs)
    }
  }
  const replace = async ({ child, address }: Awaited<ReturnType<typeof start>>, signal: NodeJS.Signals) => {
    await until(() => answered.has(String(child.pid)), { what: 'the server gets requests' })
    child.signal(signal)
    fleet.prepare()
    await child.ended
    await start(Number(new URL(address).port))
  }

  try {
    fleet.prepare(options.servers)
    const servers = await Promise.all(
      Array.from({ length: options.servers }, async () => start(await freePort())),
    )
    const client = await options.client(
      registry,
      servers.map(({ address }) => address),
    )
    await disturb(options.fault, servers[0]!.child)
    const callers = Array.from({ length: options.callers }, () => call(client))
    if (options.fault === 'restarted' || options.fault === 'killed')
      for (const server of servers) await replace(server, options.fault === 'killed' ? 'SIGKILL' : 'SIGTERM')
    isFaultOver = true
    await Promise.all(callers)
    await client.close()
    return { requests, failures, times }
  } finally {
    isFaultOver = true
    requests = Infinity
    await registry.close()
    await fleet.end()
  }
}

async function disturb(fault: Fault, child: Child<WebCommands>): Promise<void> {
  if (fault === 'hung') child.signal('SIGSTOP')
  if (fault === 'slow') await child.ask('behave', { workMs: 200 })
  if (fault === 'unavailable') await child.ask('behave', { status: 503 })
}

/** A short run for tests. No time-out can end a request on a busy machine. */
export const LIGHT_LOAD = {
  servers: 2,
  minRequests: 200,
  callers: 8,
  pauseMs: 10,
  declared: { timeoutMs: 600_000, retry: { limit: 2, afterMs: 0 } },
} as const
