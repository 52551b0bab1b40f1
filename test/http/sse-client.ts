import { once } from 'node:events'
import { createServer, request as sendRequest } from 'node:http'
import type { ClientRequest, IncomingMessage, Server } from 'node:http'
import { Duplex } from 'node:stream'
import { createParser } from 'eventsource-parser'
import type { EventSourceMessage } from 'eventsource-parser'
import { RollcallError } from '../../src/base/errors.ts'
import type { Streams } from '../../src/http/streams/streams.ts'

/** A server for `/v1/watch/:name` and `/v1/events`. An error is returned as its code. */
export const createStreamServer = (streams: Streams): Server =>
  createServer((request, response) => {
    try {
      const { pathname, searchParams } = new URL(request.url ?? '', 'http://localhost')
      const [, name] = /^\/v1\/watch\/(.*)$/.exec(pathname) ?? []
      if (name === undefined) streams.events(request, response, searchParams.has('status'))
      else {
        const requirement = searchParams.get('version') ?? undefined
        streams.watch(request, response, decodeURIComponent(name), requirement, {})
      }
    } catch (error) {
      response.writeHead(400).end(error instanceof RollcallError ? error.code : String(error))
    }
  })

/** One end of a connection in memory. It has no buffer between the ends: a write completes when the other end reads. */
class MemorySocket extends Duplex {
  #other: MemorySocket | undefined
  #onRead: (() => void) | undefined

  static pair(): [MemorySocket, MemorySocket] {
    const [one, other] = [new MemorySocket(), new MemorySocket()]
    one.#other = other
    other.#other = one
    return [one, other]
  }

  override _read(): void {
    const onRead = this.#onRead
    this.#onRead = undefined
    onRead?.()
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, callback: () => void): void {
    if (this.#other === undefined) return
    this.#other.#onRead = callback
    this.#other.push(chunk)
  }

  override _final(callback: () => void): void {
    this.#other?.push(null)
    callback()
  }

  override _destroy(error: Error | null, callback: (error: Error | null) => void): void {
    callback(error)
    setImmediate(() => this.#other?.destroy())
  }
}

/** Connects to a server in memory. */
export function connectTo(server: Server): Duplex {
  const [near, far] = MemorySocket.pair()
  server.emit('connection', far)
  return near
}

export interface SseRequest {
  readonly method?: string
  readonly lastEventId?: string | undefined
}

/** Requests one event stream and collects its events. */
export class SseClient {
  readonly events: EventSourceMessage[] = []
  readonly comments: string[] = []
  retryMs: number | undefined
  /** Everything received. */
  text = ''
  /** Errors of the parser. */
  readonly parseErrors: unknown[] = []
  response: IncomingMessage | undefined
  isClosed = false
  #pausesAtNext = false
  readonly #request: ClientRequest
  readonly #parser = createParser({
    onEvent: (event) => {
      this.events.push(event)
      if (this.#pausesAtNext) this.pause()
      this.#pausesAtNext = false
    },
    onComment: (comment) => this.comments.push(comment),
    onRetry: (ms) => (this.retryMs = ms),
    onError: (error) => this.parseErrors.push(error),
  })

  private constructor(request: ClientRequest) {
    this.#request = request
    request.on('response', (response) => {
      this.response = response
      response.setEncoding('utf8')
      response.on('data', (text: string) => {
        this.text += text
        this.#parser.feed(text)
      })
      response.on('close', () => (this.isClosed = true)).on('error', () => undefined)
    })
    request.on('error', () => (this.isClosed = true))
    request.on('close', () => (this.isClosed = true))
    request.end()
  }

  /** Opens a new connection: in memory to a server, or to a local port. */
  static open(
    target: Server | number,
    path: string,
    { method = 'GET', lastEventId }: SseRequest = {},
  ): SseClient {
    const last = lastEventId === undefined ? {} : { 'Last-Event-ID': lastEventId }
    const headers = { Connection: 'keep-alive', ...last }
    return typeof target === 'number'
      ? new SseClient(sendRequest({ port: target, path, method, headers, agent: false }))
      : new SseClient(sendRequest({ createConnection: () => connectTo(target), path, method, headers }))
  }

  /** Names of all events received. */
  get names(): (string | undefined)[] {
    return this.events.map(({ event }) => event)
  }

  get lastId(): string | undefined {
    return this.events.at(-1)?.id
  }

  /** Clears the collected data. Returns the number of events. */
  clear(): number {
    this.text = ''
    this.comments.length = 0
    return this.events.splice(0).length
  }

  data(at: number): unknown {
    return JSON.parse(this.events.at(at)?.data ?? 'null')
  }

  pause(): void {
    this.response?.pause()
  }

  /** Pauses when the head arrives. Call it right after `open`. */
  async pauseAtHead(): Promise<void> {
    await once(this.#request, 'response')
    this.pause()
  }

  resume(): void {
    this.response?.resume()
  }

  /** Reads at least one event, then pauses. */
  async readNext(): Promise<void> {
    const before = this.events.length
    this.#pausesAtNext = true
    this.resume()
    await until(() => this.events.length > before)
  }

  /** Closes the connection. */
  disconnect(): void {
    this.#request.destroy()
  }
}

/** Waits until the condition is true. Checks it once per turn of the event loop. */
export async function until(condition: () => boolean): Promise<void> {
  for (let turn = 0; turn < 1_000; turn++) {
    if (condition()) return
    await new Promise(setImmediate)
  }
  throw new Error(`the condition never became true: ${condition.toString()}`)
}
