import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { createProxyServer } from 'httpxy'
import { Agent, request } from 'undici'
import { createFetch, dispatcher } from '../../src/fetch/index.ts'
import { createRegistry, type CreateRegistryOptions } from '../../src/index.ts'
import { serveProxy } from '../../src/proxy/index.ts'
import { createClient } from '../../src/service/index.ts'
import { serve } from '../../test/processes/child-protocol.ts'
import { quantile } from '../cluster/report.ts'

// A client, a proxy, or a source of changes. It runs as a bundle, so that no TypeScript loader affects the figures.

type Cluster = Pick<CreateRegistryOptions, 'cluster' | 'join'>

type ClientKind = 'undici.request' | 'fetch' | 'dispatcher' | 'createFetch' | 'createClient'

type Side = 'bare' | 'own'

/** Clients that take turns. The speed of a machine drifts, so a turn lasts only some tens of ms. */
export interface Comparison {
  readonly bare: ClientKind
  readonly own: ClientKind
  /** In one turn. */
  readonly requests: number
  /** Rounds, in which each has one turn. */
  readonly rounds: number
}

const CALLERS = 32
const WARM_UP_ROUNDS = 20
/** As many come before them, because a single caller takes other paths through the code. */
const SINGLE_ROUNDS = 2_000
/** Instances that take part in a storm. Each changes ten times a second. */
const STORM_INSTANCES = 100

let clients: Record<ClientKind, () => Promise<unknown>> | undefined
let changesSeen = 0
let changeNext: (() => void) | undefined

async function join(cluster: Cluster) {
  const registry = await createRegistry({ ...cluster, flush: 'eager' })
  const { address = '' } = await registry.waitFor('web', undefined, { timeoutMs: 60_000 })
  return { registry, address }
}

/** A turn pays for the garbage of the one before it. So the order is random. */
const sides = (): readonly Side[] => (Math.random() < 0.5 ? ['bare', 'own'] : ['own', 'bare'])

async function send(kind: ClientKind, answer: string): Promise<void> {
  if ((await clients?.[kind]()) !== answer) throw new Error('wrong answer')
}

/** Returns the time for one request, in µs. */
async function call(kind: ClientKind, count: number, answer: string): Promise<number> {
  let left = count
  const startedAt = performance.now()
  const caller = async (): Promise<void> => {
    while (left-- > 0) await send(kind, answer)
  }
  await Promise.all(Array.from({ length: CALLERS }, caller))
  return ((performance.now() - startedAt) * 1_000) / count
}

const commands = {
  async openClients(cluster: Cluster): Promise<void> {
    const { registry, address } = await join(cluster)
    const [agent, services, serviceFetch] = [new Agent(), dispatcher(registry), createFetch(registry)]
    const client = createClient(registry, { name: 'web', version: '1.0.0' })
    clients = {
      'undici.request': async () => (await request(`${address}/items/7`, { dispatcher: agent })).body.text(),
      dispatcher: async () =>
        (await request('http://web.rollcall/items/7', { dispatcher: services })).body.text(),
      fetch: async () => (await fetch(`${address}/items/7`, { dispatcher: agent as never })).text(),
      createFetch: async () => (await serviceFetch('service://web/items/7')).text(),
      createClient: async () => (await client('/items/7')).text(),
    }
  },

  /** Returns the mean time for one request of each client, in µs. */
  async compare({ requests, rounds, ...kinds }: Comparison, answer: string) {
    const means = { bare: 0, own: 0 }
    for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
      for (const side of sides()) {
        const us = await call(kinds[side], requests, answer)
        if (round >= 0) means[side] += us / rounds
      }
    }
    return means
  },

  /**
   * Returns how much longer a request takes than with the bare client, in µs: the median of rounds of single requests. The drift of the
   * machine does not reach it, and neither does garbage collection.
   */
  async compareSingly(kinds: Pick<Comparison, Side>, answer: string): Promise<number> {
    const added: number[] = []
    while (added.length < 2 * SINGLE_ROUNDS) {
      const us = { bare: 0, own: 0 }
      for (const side of sides()) {
        const startedAt = performance.now()
        await send(kinds[side], answer)
        us[side] = 1_000 * (performance.now() - startedAt)
      }
      added.push(us.own - us.bare)
    }
    return quantile(added.slice(SINGLE_ROUNDS), 0.5)
  },

  async rollcallProxy(cluster: Cluster): Promise<string> {
    const { registry } = await join(cluster)
    registry.on('service_changed', () => changesSeen++)
    return (await serveProxy(registry, { port: 0, routes: [{ service: 'web' }] })).url
  },

  usage() {
    const { user, system } = process.cpuUsage()
    return { cpuUs: user + system, changes: changesSeen }
  },

  async httpxyProxy(target: string): Promise<string> {
    const proxy = createProxyServer({ target, xfwd: true })
    const server = createServer(
      (incoming, response) => void proxy.web(incoming, response).catch(() => response.destroy()),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  },

  /** Registers further instances of `web` at its address. */
  async prepareStorm(cluster: Cluster): Promise<void> {
    const { registry, address } = await join(cluster)
    const handles = Array.from({ length: STORM_INSTANCES }, () =>
      registry.register({ name: 'web', version: '1.0.0', address }),
    )
    let change = 0
    changeNext = () => handles[change % STORM_INSTANCES]?.update({ metadata: { change: change++ } })
    await Promise.all(handles.map((handle) => handle.announced()))
  },

  /** Changes those instances 1,000 times a second. */
  async storm(ms: number): Promise<void> {
    for (let changes = 0, startedAt = performance.now(); changes < ms;) {
      for (; changes < Math.min(ms, performance.now() - startedAt); changes++) changeNext?.()
      await setTimeout(1)
    }
  },
}

export type WorkerCommands = typeof commands

serve(commands)
