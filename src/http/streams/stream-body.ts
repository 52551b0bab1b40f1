import type { Socket } from 'node:net'

/** What an event stream needs of a `Writable`. */
export interface StreamBody {
  readonly writableEnded: boolean
  readonly writableNeedDrain: boolean
  write(data: Buffer | string): boolean
  end(): unknown
  on(event: 'drain', listener: () => void): unknown
}

/** Writes a body to a socket in the chunked coding of HTTP/1.1 (RFC 9112, section 7.1). Its end also ends the connection. */
export class ChunkedBody implements StreamBody {
  readonly #socket: Socket

  constructor(socket: Socket) {
    this.#socket = socket
  }

  get writableEnded(): boolean {
    return this.#socket.writableEnded
  }

  get writableNeedDrain(): boolean {
    return this.#socket.writableNeedDrain
  }

  /** The data must not be empty, because an empty chunk ends the body. */
  write(data: Buffer | string): boolean {
    const socket = this.#socket
    socket.cork()
    socket.write(`${Buffer.byteLength(data).toString(16)}\r\n`)
    socket.write(data)
    const hasRoom = socket.write('\r\n')
    socket.uncork()
    return hasRoom
  }

  end(): void {
    if (this.#socket.writable) this.#socket.end('0\r\n\r\n')
  }

  on(event: 'drain', listener: () => void): void {
    this.#socket.on(event, listener)
  }
}
