import type { Server } from 'node:http'
import { http } from './node-http.ts'

/** A socket, or another duplex stream. */
type Connection = NodeJS.ReadWriteStream & { destroy(): unknown }

/** An HTTP server that also serves connections which it has not accepted itself. */
export interface AdoptingServer extends Server {
  /** Serves the connection like one of its own. Destroys it unless the server listens. */
  adopt(socket: Connection): void
}

/**
 * Node serves any stream that is emitted as `connection`. But it would emit `close` while such a connection is still open,
 * and a stop would take that for the end of all requests. This server holds the event back.
 *
 * @param stopAccepting - is called by `server.close`
 */
export function adoptingServer(stopAccepting: () => void): AdoptingServer {
  class Adopting extends http().Server {
    #adopted = 0
    #isCloseDue = false

    adopt(socket: Connection): void {
      if (!this.listening) {
        socket.destroy()
        return
      }
      this.#adopted++
      this.emit('connection', socket)
      socket.once('close', () => {
        if (--this.#adopted === 0 && this.#isCloseDue) this.emit('close')
      })
    }

    override close(callback?: (error?: Error) => void): this {
      stopAccepting()
      return super.close(callback)
    }

    override emit(event: string | symbol, ...args: unknown[]): boolean {
      if (event === 'close' && (this.#isCloseDue = this.#adopted > 0)) return false
      return super.emit(event, ...args)
    }
  }
  return new Adopting()
}
