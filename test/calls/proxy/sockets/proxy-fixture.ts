import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { expect, onTestFinished } from 'vitest'
import { serveProxy, type ProxiedRequest, type ProxyOptions } from '../../../../src/calls/proxy/index.ts'
import { addServer, localRegistry, type Answer } from '../../http/servers.ts'

/** A proxy before servers of the service `Web`. The first attempt goes to the first server. One error makes an outlier. */
export async function proxyTo(answers: readonly Answer[], options: Partial<ProxyOptions> = {}) {
  const registry = await localRegistry({ outlierErrors: 1 })
  const servers = []
  for (const answer of answers)
    servers.push(await addServer(registry, answer, { retry: { limit: 1, afterMs: 0 } }))
  const proxy = await serveProxy(registry, {
    port: 0,
    routes: [{ service: 'Web', balance: 'first' }],
    ...options,
  })
  onTestFinished(() => proxy.close({ graceMs: 0 }))
  const ended: ProxiedRequest[] = []
  proxy.on('request', (request) => ended.push(request))

  /** Opens a connection and sends text, with `\r\n` for each `\n`. */
  const open = async (text: string): Promise<RawClient> => {
    const socket = connect(Number(new URL(proxy.url).port), '127.0.0.1')
    onTestFinished(() => void socket.destroy())
    await once(socket, 'connect')
    socket.write(text.replaceAll('\n', '\r\n'), 'latin1')
    return new RawClient(socket)
  }
  /** Sends a request without a body, and returns the whole response. */
  const send = async (line: string, headers = 'Host: front'): Promise<string> =>
    (await open(`${line} HTTP/1.1\n${headers}\nConnection: close\n\n`)).all()
  const outliers = (): number => registry.diagnostics().services.outliers
  return { registry, servers, proxy, ended, open, send, outliers }
}

export class RawClient {
  readonly socket: Socket
  text = ''

  constructor(socket: Socket) {
    this.socket = socket
    socket.on('error', () => undefined).on('data', (chunk: Buffer) => (this.text += chunk.toString('latin1')))
  }

  /** Waits until this text has arrived. */
  async has(text: string): Promise<void> {
    await expect.poll(() => this.text, { interval: 5 }).toContain(text)
  }

  /** Waits until the proxy has closed the connection. */
  async all(): Promise<string> {
    await expect.poll(() => this.socket.closed, { interval: 5 }).toBe(true)
    return this.text
  }
}

export const statusOf = (response: string): number => Number(response.split(' ')[1])
