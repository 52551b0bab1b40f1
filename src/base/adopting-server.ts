import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { http } from './node-http.ts'

/** A socket, or another duplex stream. */
type Connection = NodeJS.ReadWriteStream & { destroy(): unknown }

/** An HTTP server that also serves connections which it has not accepted itself. */
export interface AdoptingServer extends Server {
  /** Serves the connection like one of its own. Destroys it unless the server listens. */
  adopt(socket: Connection): void
}

/**
 * Node serves any stream that is emitted as `connection`. But it does not count it, so `maxConnections` would not hold, and `close`
 * would come while it is still open. This server counts all connections.
 *
 * @param stopAccepting - is called by `server.close`
 */
export function adoptingServer(stopAccepting: () => void): AdoptingServer {
  class Adopting extends http().Server {
    #open = 0
    #isCloseDue = false

    adopt(socket: Connection): void {
      if (this.listening) this.emit('connection', socket)
      else socket.destroy()
    }

    override getConnections(callback: (error: Error | null, count: number) => void): this {
      process.nextTick(callback, null, this.#open)
      return this
    }

    override close(callback?: (error?: Error) => void): this {
      stopAccepting()
      return super.close(callback)
    }

    override emit(event: string | symbol, ...args: unknown[]): boolean {
      if (event === 'close' && (this.#isCloseDue = this.#open > 0)) return false
      if (event === 'connection' && !this.#admit(args[0] as Socket)) return false
      return super.emit(event, ...args)
    }

    #admit(socket: Socket): boolean {
      if (this.#open >= ((this.maxConnections as number | undefined) ?? Infinity)) {
        const { localAddress, localPort, localFamily, remoteAddress, remotePort, remoteFamily } = socket
        socket.destroy()
        this.emit('drop', { localAddress, localPort, localFamily, remoteAddress, remotePort, remoteFamily })
        return false
      }
      this.#open++
      socket.once('close', () => {
        if (--this.#open === 0 && this.#isCloseDue) this.emit('close')
      })
      return true
    }
  }
  return new Adopting()
}
