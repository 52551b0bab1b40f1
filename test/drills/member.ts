import { once } from 'node:events'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { setImmediate } from 'node:timers/promises'
import { openConsole } from '../../src/console/index.ts'
import { promRegistryOf } from '../../src/console/server/metrics-text.ts'
import { serveHttp, type HttpServerOptions } from '../../src/http/index.ts'
import { createRegistry, type CreateRegistryOptions, type Registry } from '../../src/index.ts'
import { createPubSub, type PubSub } from '../../src/pubsub/index.ts'
import { serve } from '../processes/child-protocol.ts'
import { callForever, marks, SERVICE, traceRegistry, type Mark } from './trace.ts'

// A process of a drill: a node with a console and an HTTP API. It can offer the service, or call it.

/** How a member offers the service. */
export interface Offer {
  readonly ip: string
  readonly port: number
  readonly version: string
  /** The readiness probe writes this file. */
  readonly probeFile: string
  /** It answers each request with status 500. */
  readonly isBroken: boolean
}

const HOUR_MS = 3_600_000

let registry: Registry
let pubsub: PubSub
let publisher: NodeJS.Timeout | undefined
let isBroken = false
let blocker: NodeJS.Timeout | undefined

// A request to `/export` never ends.
const server = createServer({ keepAliveTimeout: 0 }, ({ url }, response) => {
  if (url === '/export') response.flushHeaders()
  else response.writeHead(isBroken ? 500 : 200).end(isBroken ? 'broken' : 'ok')
})

async function writeProbe(file: string): Promise<void> {
  await writeFile(file, 'probe')
  await rm(file)
}

const commands = {
  /** Returns the id of the node. */
  async open(options: CreateRegistryOptions, secretFile: string, http: HttpServerOptions): Promise<string> {
    registry = await createRegistry({ ...options, secret: await readFile(secretFile, 'utf8') })
    traceRegistry(registry)
    await openConsole(registry)
    await serveHttp(registry, { ...http, metrics: await promRegistryOf(registry) })
    return registry.tracker.id
  },

  /** On SIGTERM it drains, and waits up to an hour for its requests. */
  async offer({ ip, port, version, probeFile, ...behaviour }: Offer): Promise<void> {
    ;({ isBroken } = behaviour)
    await once(server.listen(port, ip), 'listening')
    const readiness = { check: () => writeProbe(probeFile), periodMs: 200, timeoutMs: 60_000, fall: 2 }
    registry.register(
      { name: SERVICE, version, address: `http://${ip}:${port}`, metadata: { schema: 1 } },
      { health: { readiness, maxRecoveryDelayMs: 100 } },
    )
    const until = () => new Promise((resolve) => server.close(resolve))
    void registry.shutdown({ signals: ['SIGTERM'], graceMs: HOUR_MS, until })
  },

  /** Publishes metadata with which the service fails. */
  breakMetadata(): void {
    isBroken = true
    for (const each of registry.registrations()) each.update({ metadata: { schema: 2 } })
  },

  /** Blocks the event loop again and again, until it is called with 0. */
  block(ms: number): void {
    clearInterval(blocker)
    if (ms > 0)
      blocker = setInterval(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms), ms + 500)
  },

  async joinPubSub(): Promise<void> {
    pubsub = createPubSub(registry, { name: 'chat', maxQueueBytes: 1_400_000 })
    await pubsub.whenReady()
  },

  /** Starts or ends a stream of 200 KB a second. That fills the queue of a member in 7 s. */
  publish(isOn: boolean): void {
    clearInterval(publisher)
    if (isOn) publisher = setInterval(() => pubsub.publish('room', new Uint8Array(20_000)), 100)
  },

  unregister(name: string): void {
    for (const each of registry.registrations()) if (each.instance.name === name) each.unregister()
  },

  /** @param perTurn - registrations in one turn of the event loop */
  async registerMany(name: string, count: number, perTurn = 100): Promise<void> {
    for (let at = 1; at <= count; at++) {
      registry.register({ name, version: '1.0.0', address: `10.1.${at >> 8}.${at & 255}:80` })
      if (at % perTurn === 0) await setImmediate()
    }
  },

  call: (timeoutMs: number): void => void callForever(registry, timeoutMs),

  /** Sends a request that never ends. */
  async hold(address: string): Promise<void> {
    const response = await fetch(`${address}/export`)
    response.text().catch(() => undefined)
  },

  /** The nodes of the ready instances of a service, by name. */
  ready: (name: string): string[] => registry.lookupAll(name).map(({ nodeName }) => nodeName),
  count: (name: string): number => registry.lookupAll(name).length,
  /** The names of the nodes that are up and answer. The suspicion `flapping` lasts for minutes, so it does not count. */
  up: (): string[] =>
    registry
      .nodes()
      .flatMap(({ name, status, suspicion }) =>
        status === 'up' && (suspicion ?? 'flapping') === 'flapping' ? name : [],
      ),
  marks: (since: number): Mark[] => marks.filter(({ at }) => at >= since),
  metrics: async (): Promise<string> => (await promRegistryOf(registry)).metrics(),
}

export type MemberCommands = typeof commands

serve(commands)
