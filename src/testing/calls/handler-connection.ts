import { ReadableStream, type ReadableStreamDefaultController } from 'node:stream/web'
import { hasTag } from '../../base/realms.ts'
import type { Host } from '../memory/network.ts'
import type { Piece, RequestHead, Socket, SocketOwner } from './socket.ts'

type Handler = (request: Request) => Response | Promise<Response>

interface Server {
  readonly host: Host
  readonly origin: string
  readonly handler: Handler
}

/** The server's end of a connection to a handler of `serveInMemory`. It serves one request at a time. */
export class HandlerConnection implements SocketOwner {
  readonly #socket: Socket
  readonly #server: Server
  /** Until its response is complete. The signal of a request works only while the request is referenced. */
  #running: { readonly left: AbortController; request?: Request } | undefined
  #body: ReadableStreamDefaultController<Uint8Array> | undefined

  constructor(socket: Socket, server: Server) {
    this.#socket = socket
    this.#server = server
    server.host.onStop.add(this.#onStop)
  }

  received(piece: Piece): void {
    if (piece.kind === 'request') this.#serve(piece).catch(() => this.reset())
    else if (piece.kind === 'data') {
      this.#body?.enqueue(new Uint8Array(piece.bytes))
      if (this.#running !== undefined && (this.#body?.desiredSize ?? 1) <= 0) this.#socket.pause()
    } else {
      this.#body?.close()
      this.#body = undefined
    }
  }

  reset(): void {
    this.#close()
    const reason = new DOMException('The connection was closed', 'AbortError')
    this.#body?.error(reason)
    this.#running?.left.abort(reason)
  }

  /**
   * A node that stops aborts the running request. After a crash, the connection only closes, because no code of the
   * process may run, not even a listener of the signal.
   */
  readonly #onStop = (): void => (this.#server.host.hasCrashed ? this.#close() : this.reset())

  #close(): void {
    this.#server.host.onStop.delete(this.#onStop)
    this.#socket.close()
  }

  async #serve(head: RequestHead): Promise<void> {
    const { signal } = (this.#running = { left: new AbortController() }).left
    const { status, statusText, headers, body } = await this.#answer(head, signal)
    const hasBody = body !== null && head.method !== 'HEAD' && !signal.aborted
    this.#socket.send({ kind: 'response', status, statusText, headers: [...headers], hasBody })
    if (hasBody) await this.#socket.sendBody(chunksOf(body, signal))
    else body?.cancel().catch(() => undefined)
    this.#running = undefined
    this.#socket.resume()
  }

  async #answer({ method, path, headers, hasBody }: RequestHead, signal: AbortSignal): Promise<Response> {
    try {
      const { origin, handler } = this.#server
      const body = hasBody && method !== 'GET' && method !== 'HEAD' ? this.#openBody() : null
      const request = new Request(origin + path, { method, headers, body, signal, duplex: 'half' })
      if (this.#running !== undefined) this.#running.request = request
      const response = await handler(request)
      if (hasTag(response, 'Response') && response.type !== 'error') return response
      throw new TypeError('The handler must return a Response')
    } catch (error) {
      return new Response(String(error), { status: 500 })
    }
  }

  #openBody(): ReadableStream<Uint8Array> {
    return new ReadableStream<Uint8Array>(
      {
        start: (controller) => void (this.#body = controller),
        pull: () => this.#socket.resume(),
        cancel: () => {
          this.#body = undefined
          this.#socket.resume()
        },
      },
      { highWaterMark: this.#server.host.network.settings.windowBytes, size: ({ length }) => length },
    )
  }
}

/** Cancels the body when the caller leaves, even if it is silent then. */
async function* chunksOf(body: NonNullable<Response['body']>, signal: AbortSignal): AsyncIterable<unknown> {
  const reader = body.getReader()
  const cancel = (): void => void reader.cancel(signal.reason).catch(() => undefined)
  signal.addEventListener('abort', cancel)
  for (let chunk; !(chunk = await reader.read()).done;) yield chunk.value
}
