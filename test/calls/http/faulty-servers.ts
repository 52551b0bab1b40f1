import { setTimeout } from 'node:timers/promises'
import type { Dispatcher } from 'undici'
import { createRegistry, type CallOptions, type Registry } from '../../../src/index.ts'
import { bundled } from '../../support/bundled.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { freePort } from '../../support/free-port.ts'
import { Fleet, until, type Child } from '../../processes/fleet.ts'
import type { WebCommands } from '../../processes/web.ts'

/** `restarted` and `killed` happen to each server in turn. The others happen to one server, for the whole run. */
export type Fault = 'restarted' | 'killed' | 'hung' | 'slow' | 'unavailable'

export interface FaultOptions {
  readonly fault: Fault
  readonly servers: number
  /** The run goes on until the fault is over, and until so many requests were made. */
  readonly minRequests: number
  readonly callers: number
  /** Between two requests of a caller. */
  readonly pauseMs: number
}

export interface LoadOptions extends FaultOptions {
  /** What the servers declare. */
  readonly declared: CallOptions
  /** Creates the client. Its requests go to `http://web.rollcall`. A server restarts at the same address. */
  readonly client: (registry: Registry, addresses: readonly string[]) => Dispatcher | Promise<Dispatcher>
}

type Server = Child<Pick<WebCommands, 'behave'>>

/** Servers, and a client that calls them. */
export interface System {
  /** Starts a server that answers at once. */
  start(port: number): Promise<Server>
  /** Returns the client. It resolves with the pid of the server, or rejects. */
  connect(ports: readonly number[]): Promise<(method: 'GET' | 'POST') => Promise<string>>
  close(): Promise<void>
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

/** Runs a fault with HTTP servers that register themselves. */
export async function callFaultyServers(options: LoadOptions): Promise<LoadResult> {
  const fleet = new Fleet<WebCommands>(await bundled(new URL('../../processes/web.ts', import.meta.url)))
  const registry = await createRegistry({ name: 'caller', cluster: CLUSTER, maxBackoffMs: 500 })
  let client: Dispatcher | undefined
  return runFault(options, {
    async start(port) {
      const child = fleet.spawn()
      await child.ask('behave', { workMs: 0 })
      const cluster = { cluster: CLUSTER, join: registry.addresses }
      const id = await child.ask('open', cluster, { ...options.declared, port })
      await until(() => registry.lookup('web', undefined, { node: id }).ok, { what: 'the server is found' })
      return child
    },
    async connect(ports) {
      const addresses = ports.map((port) => `http://127.0.0.1:${port}`)
      const made = (client = await options.client(registry, addresses))
      return async (method) => {
        const { statusCode, body } = await made.request({ origin: 'http://web.rollcall', path: '/', method })
        const text = await body.text()
        if (statusCode !== 200) throw new Error(`status ${statusCode}: ${text}`)
        return text
      }
    },
    async close() {
      await client?.destroy()
      await registry.close()
      await fleet.end()
    },
  })
}

/** Calls server processes all the time while a fault happens. Every fifth request is a POST, which may not be repeated. */
export async function runFault(options: FaultOptions, system: System): Promise<LoadResult> {
  const answered = new Set<string>()
  const failures: Failure[] = []
  const times: number[] = []
  let requests = 0
  let isFaultOver = false

  const call = async (send: Awaited<ReturnType<System['connect']>>): Promise<void> => {
    while (!isFaultOver || requests < options.minRequests) {
      const method = requests++ % 5 === 0 ? 'POST' : 'GET'
      const startedAt = performance.now()
      try {
        answered.add(await send(method))
      } catch (error) {
        failures.push({ method, error })
      }
      times.push(performance.now() - startedAt)
      if (options.pauseMs > 0) await setTimeout(options.pauseMs)
    }
  }
  const replace = async ({ child, port }: { child: Server; port: number }, signal: NodeJS.Signals) => {
    await until(() => answered.has(String(child.pid)), { what: 'the server gets requests' })
    child.signal(signal)
    await child.ended
    await system.start(port)
  }

  try {
    const servers = await Promise.all(
      Array.from({ length: options.servers }, async () => {
        const port = await freePort()
        return { port, child: await system.start(port) }
      }),
    )
    const send = await system.connect(servers.map(({ port }) => port))
    await disturb(options.fault, servers[0]!.child)
    const callers = Array.from({ length: options.callers }, () => call(send))
    if (options.fault === 'restarted' || options.fault === 'killed')
      for (const server of servers) await replace(server, options.fault === 'killed' ? 'SIGKILL' : 'SIGTERM')
    isFaultOver = true
    await Promise.all(callers)
    return { requests, failures, times }
  } finally {
    isFaultOver = true
    requests = Infinity
    await system.close()
  }
}

async function disturb(fault: Fault, child: Server): Promise<void> {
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
