import type { Registry } from '../../src/index.ts'
import type { Cluster } from './backend.ts'
import { importBuilt } from './built.ts'
import type { Case } from './cases.ts'

// Each client imports only its own packages, because loading undici may replace the dispatcher of the global `fetch`.

export interface Target {
  /** The folder in which the built package is installed. */
  readonly project: string
  readonly cluster: Cluster
  readonly address: string
  /** A limit for the connections. Only `fetch` and `createClient` follow it. */
  readonly connections?: number
}

/** Makes one call, and resolves with the whole body of its response. */
export type Send = (request: Case) => Promise<{ readonly byteLength: number }>

const WEB = { name: 'web', version: '1.0.0' }

const initOf = ({ body }: Case): { method?: 'POST'; body?: string } =>
  body === undefined ? {} : { method: 'POST', body }

export const CLIENTS = {
  async fetch({ address, connections }): Promise<Send> {
    if (connections === undefined)
      return async (request) => (await fetch(address + request.path, initOf(request))).arrayBuffer()
    const dispatcher = new (await import('undici')).Agent({ connections }) as never
    return async (request) =>
      (await fetch(address + request.path, { ...initOf(request), dispatcher })).arrayBuffer()
  },

  async createClient({ project, connections }, registry): Promise<Send> {
    const { createClient } = await importBuilt(project, 'service/index')
    const options = connections === undefined ? {} : { pool: { connections }, deadlineMs: 120_000 }
    const web = createClient(registry, WEB, options)
    return async (request) => (await web(request.path, initOf(request))).arrayBuffer()
  },

  async createFetch({ project }, registry): Promise<Send> {
    const call = (await importBuilt(project, 'fetch/index')).createFetch(registry)
    return async (request) => (await call(`service://web${request.path}`, initOf(request))).arrayBuffer()
  },

  async dispatcher({ project }, registry): Promise<Send> {
    const undici = await import('undici')
    const dispatcher = (await importBuilt(project, 'fetch/index')).dispatcher(registry)
    return async (request) =>
      (
        await undici.request(`http://web.rollcall${request.path}`, { ...initOf(request), dispatcher })
      ).body.arrayBuffer()
  },

  async 'undici.request'({ address }): Promise<Send> {
    const undici = await import('undici')
    return async (request) =>
      (await undici.request(address + request.path, initOf(request))).body.arrayBuffer()
  },

  async axios({ address }): Promise<Send> {
    const { default: axios } = await import('axios')
    const web = axios.create({ baseURL: address, responseType: 'arraybuffer', proxy: false })
    return async ({ path, body }) =>
      (await (body === undefined ? web.get<Buffer>(path) : web.post<Buffer>(path, body))).data
  },

  async ky({ address }): Promise<Send> {
    const { default: ky } = await import('ky')
    return (request) => ky(address + request.path, initOf(request)).arrayBuffer()
  },
} satisfies Record<string, (target: Target, registry: Registry) => Promise<Send>>

export type ClientName = keyof typeof CLIENTS
