import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { onTestFinished } from 'vitest'
import type { Container } from '../../../src/docker/engine.ts'

/** An engine whose events a test controls. `test/hosts/docker.test.ts` uses real ones. */
export class FakeEngine {
  readonly containers = new Map<string, Container>()
  /** The descriptions of the networks, by id or name. */
  readonly networks = new Map<string, object>()
  /** Its answer to `/info`. */
  info: object = { Name: 'host' }
  /** Method and path of each request, without the query. */
  readonly requests: string[] = []
  /** The newest version of its API. */
  version: string | undefined = '1.41'
  /** The path under which it serves the API, as behind a reverse proxy. */
  prefix = ''
  /** The status with which a request for this path fails, if it does. */
  refusalOf: (path: string) => number | undefined = () => undefined
  /** Ids of the containers whose inspection fails. */
  readonly broken = new Set<string>()
  /** While it is set, answers to inspections wait here. They describe the moment of the request. */
  held: (() => void)[] | undefined
  /** While it is true, a request for a network gets no answer. */
  ignoresNetworks = false
  readonly #streams = new Set<ServerResponse>()

  /** Returns its address. */
  async listen(server: Server = createServer()): Promise<string> {
    server.on('request', (request, response) => this.#answer(request, response))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => {
      server.close().closeAllConnections()
    })
    return `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`
  }

  /** Adds or changes a container, and sends an event about it unless `action` is undefined. */
  set(container: Container, action?: string): void {
    this.containers.set(container.Id, container)
    if (action !== undefined) this.emit(container.Id, action)
  }

  emit(id: string, action: string, attributes = {}): void {
    this.write(
      `${JSON.stringify({ Type: 'container', Action: action, Actor: { ID: id, Attributes: attributes } })}\n`,
    )
  }

  write(text: string): void {
    for (const stream of this.#streams) stream.write(text)
  }

  get streamCount(): number {
    return this.#streams.size
  }

  dropStreams(): void {
    for (const stream of this.#streams) stream.destroy()
  }

  #answer({ method, url = '' }: IncomingMessage, response: ServerResponse): void {
    const [whole = ''] = url.split('?')
    this.requests.push(`${method} ${whole}`)
    const [path, refusal] = [
      whole.slice(this.prefix.length).replace(/^\/v[\d.]+/, ''),
      whole.startsWith(this.prefix) ? this.refusalOf(whole) : 404,
    ]
    const send = (body: unknown): void =>
      void response.writeHead(body === undefined ? 404 : 200).end(JSON.stringify(body))
    if (this.ignoresNetworks && path.startsWith('/networks/')) return
    if (refusal !== undefined) response.writeHead(refusal).end()
    else if (path === '/_ping')
      response.writeHead(200, this.version === undefined ? {} : { 'Api-Version': this.version }).end('OK')
    else if (path === '/info') send(this.info)
    else if (path.startsWith('/networks/')) send(this.networks.get(path.split('/')[2] ?? ''))
    else if (path === '/containers/json')
      send([...this.containers.values()].map(({ Id, Config }) => ({ Id, Labels: Config?.Labels })))
    else if (path === '/events') {
      this.#streams.add(response.on('close', () => this.#streams.delete(response)))
      response.flushHeaders()
    } else if (this.broken.has(path.split('/')[2] ?? '')) response.writeHead(500).end()
    else {
      const container = this.containers.get(path.split('/')[2] ?? '')
      if (this.held === undefined) send(container)
      else this.held.push(() => send(container))
    }
  }
}
