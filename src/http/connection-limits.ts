import type { Server } from 'node:http'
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

/** Closes connections above the limits at once, and idle ones later. */
export function limitConnections(server: Server, limits: ConnectionLimits): void {
  server.maxConnections = limits.maxConnections
  server.timeout = limits.idleMs
  const perAddress = new AddressLimit(limits.maxConnectionsPerAddress)
  server.on('connection', (socket) => {
    if (perAddress.isReached(socket.remoteAddress)) socket.destroy()
    else socket.on('close', perAddress.open(socket.remoteAddress))
  })
}
