import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { AddressLimit } from './requests/address-limit.ts'

export interface ConnectionLimits {
  readonly maxConnections: number
  readonly maxConnectionsPerAddress: number
  /**
   * A connection ends when nothing moves on it for so long. Node's other limits do not find a client that sends requests
   * and reads no responses.
   */
  readonly idleMs: number
}

/**
 * Closes connections above the limits at once, and idle ones later. Returns a function that closes all.
 * `server.closeAllConnections()` would miss those that wait for their turn, and the bare sockets of streams.
 */
export function limitConnections(server: Server, limits: ConnectionLimits): () => void {
  server.maxConnections = limits.maxConnections
  server.timeout = limits.idleMs
  const perAddress = new AddressLimit(limits.maxConnectionsPerAddress)
  const open = new Map<Socket, () => void>()

  function forget(this: Socket): void {
    open.get(this)?.()
    open.delete(this)
  }

  server.on('connection', (socket) => {
    if (perAddress.isReached(socket.remoteAddress)) {
      socket.destroy()
      return
    }
    open.set(socket, perAddress.open(socket.remoteAddress))
    socket.on('close', forget)
  })
  return () => {
    for (const socket of open.keys()) socket.destroy()
  }
}
