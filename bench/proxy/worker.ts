import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { createProxyServer } from 'httpxy'
import { serve } from '../../test/processes/child-protocol.ts'
import type { Cluster } from '../calls/backend.ts'
import { importBuilt } from '../calls/built.ts'

// A proxy, or a source of changes. It runs as a bundle, so that no TypeScript loader affects the figures.

/** Instances that take part in a storm. Each changes ten times a second. */
const STORM_INSTANCES = 100

let changesSeen = 0
let changeNext: (() => void) | undefined

async function join(project: string, cluster: Cluster) {
  const { createRegistry } = await importBuilt(project, 'index')
  const registry = await createRegistry({ ...cluster, flush: 'eager' })
  const { address = '' } = await registry.waitFor('web', undefined, { timeoutMs: 60_000 })
  return { registry, address }
}

async function listen(listener: RequestListener): Promise<string> {
  const server = createServer(listener)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const commands = {
  async rollcallProxy(project: string, cluster: Cluster): Promise<string> {
    const { serveProxy } = await importBuilt(project, 'proxy/index')
    const { registry } = await join(project, cluster)
    registry.on('service_changed', () => changesSeen++)
    return (await serveProxy(registry, { host: '127.0.0.1', port: 0, routes: [{ service: 'web' }] })).url
  },

  usage() {
    const { user, system } = process.cpuUsage()
    return { cpuUs: user + system, changes: changesSeen }
  },

  async httpxyProxy(target: string): Promise<string> {
    const proxy = createProxyServer({ target, xfwd: true })
    return await listen(
      (incoming, response) => void proxy.web(incoming, response).catch(() => response.destroy()),
    )
  },

  /** The least that a proxy on undici must do for a GET: no lookup, no time-out, and no header is checked or added. */
  async undiciProxy(target: string): Promise<string> {
    const pool = new (await import('undici')).Pool(target)
    return await listen(({ url: path = '/', rawHeaders: headers }, response) => {
      pool.dispatch(
        { path, method: 'GET', headers },
        {
          onRequestStart: () => undefined,
          onResponseStart: (_, status, answered) => void response.writeHead(status, answered),
          onResponseData: (_, chunk) => void response.write(chunk),
          onResponseEnd: () => void response.end(),
          onResponseError: () => void response.destroy(),
        },
      )
    })
  },

  /** Registers further instances of `web` at its address. */
  async prepareStorm(project: string, cluster: Cluster): Promise<void> {
    const { registry, address } = await join(project, cluster)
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
