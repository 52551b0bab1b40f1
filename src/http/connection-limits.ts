import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import { setDeadline } from '../base/time/deadline.ts'
import { backgroundClock } from '../base/time/system.ts'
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

/** Time to read a request that arrived on an idle connection while this process stalled. */
const LAST_READ_MS = 100

/** Closes connections above the limits at once, and idle ones later. */
export function limitConnections(server: Server, limits: ConnectionLimits): void {
  server.maxConnections = limits.maxConnections
  server.timeout = limits.idleMs
  const perAddress = new AddressLimit(limits.maxConnectionsPerAddress)
  server.on('connection', (socket) => {
    if (perAddress.isReached(socket.remoteAddress)) socket.destroy()
    else socket.once('close', perAddress.open(socket.remoteAddress))
  })
  // Without this listener, Node closes the connection at once: after a stall, before it has read the next renewal.
  server.on('timeout', (socket: Socket) => {
    const { bytesRead } = socket
    const closeIfSilent = (): void => {
      if (socket.bytesRead === bytesRead) socket.destroy()
    }
    setDeadline(backgroundClock, closeIfSilent, LAST_READ_MS)
  })
}
