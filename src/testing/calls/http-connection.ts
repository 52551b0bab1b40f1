import { Agent, ClientRequest, type IncomingMessage } from 'node:http'
import type { Host } from '../memory/network.ts'
import type { Pipe } from './pipe.ts'
import type { Piece, RequestHead, Socket, SocketOwner } from './socket.ts'

/**
 * The server's end of a connection to a server of `node:http`, which reads and writes bytes. Node's own client translates
 * between those bytes and the pieces of the simulated socket.
 */
export class HttpConnection implements SocketOwner {
  readonly #socket: Socket
  readonly #pipes: readonly Pipe[]
  readonly #agent = new Agent({ keepAlive: true, maxSockets: 1 })
  #request: ClientRequest | undefined
  /** Resolves when the last response has been passed on. */
  #responding: Promise<void> | undefined

  /** The server has the pipe `far`. */
  constructor(socket: Socket, host: Host, near: Pipe, far: Pipe) {
    this.#socket = socket
    this.#pipes = [near, far]
    this.#agent.createConnection = () => near
    // A node that closes in order leaves its server to finish the open requests.
    const onStop = (): void => {
      if (!host.hasCrashed) return
      socket.close()
      near.destroy()
    }
    host.onStop.add(onStop)
    near.on('close', () => {
      void Promise.resolve(this.#responding).then(() => {
        host.onStop.delete(onStop)
        socket.end()
      })
    })
    near.read(0)
  }

  received(piece: Piece): void {
    if (piece.kind === 'request') this.#forward(piece)
    else if (piece.kind !== 'data') this.#request?.end()
    else if (this.#request?.write(piece.bytes) === false) this.#socket.pause()
  }

  reset(): void {
    this.#socket.close()
    for (const pipe of this.#pipes) pipe.destroy()
  }

  #forward({ method, path, headers, hasBody }: RequestHead): void {
    try {
      const options = { agent: this.#agent, method, path, setHost: false }
      const request = (this.#request = new ClientRequest(options))
      request
        .on('response', (response) => {
          this.#responding = this.#respond(response).catch(() => this.reset())
        })
        .on('drain', () => this.#socket.resume())
        // The pipe closes too, which tells the caller.
        .on('error', () => undefined)
      for (const [name, value] of headers) request.appendHeader(name, value)
      if (!hasBody) request.end()
      else if (!request.hasHeader('content-length')) request.setHeader('transfer-encoding', 'chunked')
    } catch {
      // HTTP cannot carry this path or header.
      this.reset()
    }
  }

  async #respond(response: IncomingMessage): Promise<void> {
    const { statusCode: status = 0, statusMessage: statusText = '', headersDistinct } = response
    const headers = Object.entries(headersDistinct).flatMap(([name, values = []]) =>
      values.map((value): [string, string] => [name, value]),
    )
    this.#socket.send({ kind: 'response', status, statusText, headers, hasBody: true })
    await this.#socket.sendBody(response)
  }
}
