import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { onTestFinished } from 'vitest'
import type { RegistrationHandle, Registry, ServiceSpec } from '../../../src/index.ts'
import { systemClock } from '../../../src/base/time/system.ts'
import { observer } from '../../cluster/scripted.ts'

export type Answer = (request: IncomingMessage, response: ServerResponse) => unknown

/** An HTTP server in this process that is registered as the service `Web`. */
export interface TestServer {
  readonly server: Server
  readonly handle: RegistrationHandle
  readonly requests: IncomingMessage[]
  /** Its open connections. */
  readonly sockets: Set<Socket>
}

/** No test waits so long, so a busy machine causes no time-out. */
export const LONG_MS = 600_000

/** Nothing can listen there without root. */
export const REFUSING = '127.0.0.1:1'

/** A registry without a network, on the real time. An outlier stays one. */
export async function localRegistry(options: Parameters<typeof observer>[0] = {}): Promise<Registry> {
  const { registry } = await observer({
    clock: systemClock,
    outlierBackoffMs: LONG_MS,
    maxOutlierBackoffMs: LONG_MS,
    ...options,
  })
  onTestFinished(() => registry.close())
  return registry
}

export const registerWeb = (registry: Registry, spec: Partial<ServiceSpec>): RegistrationHandle =>
  registry.register({ name: 'Web', version: '1.0.0', timeoutMs: LONG_MS, ...spec })

export async function addServer(
  registry: Registry,
  answer: Answer,
  spec: Partial<ServiceSpec> = {},
): Promise<TestServer> {
  const requests: IncomingMessage[] = []
  const sockets = new Set<Socket>()
  const server = createServer({ keepAliveTimeout: LONG_MS }, (request, response) => {
    requests.push(request)
    // A test may abort a request whose body is being read.
    Promise.resolve(answer(request, response)).catch(() => undefined)
  })
  server.on('connection', (socket) => sockets.add(socket.on('close', () => sockets.delete(socket))))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`
  return { server, requests, sockets, handle: registerWeb(registry, { address, ...spec }) }
}

export const says =
  (body: string, status = 200, headers = {}): Answer =>
  (_, response) =>
    response.writeHead(status, headers).end(body)
export const echoes: Answer = async (request, response) =>
  response.end(`${request.method} ${request.url} ${await text(request)}`.trim())
export const hangs: Answer = () => undefined
export const resets: Answer = async (request) => {
  await text(request)
  request.socket.destroy()
}
/** Redirects to the parameter `to`, in which `SELF` stands for the `Host` of the request. Echoes any other request. */
export const redirects: Answer = (request, response) => {
  const to = new URLSearchParams(request.url?.split('?')[1]).get('to')
  if (to === null) return echoes(request, response)
  return response.writeHead(307, { location: to.replace('SELF', request.headers.host ?? '') }).end()
}
