import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import type { Clock, Timer } from '../tracker/ports.ts'
import { ReadingTurns } from './reading-turns.ts'

/** A new connection that stays silent keeps others waiting for at most this long. */
const SILENT_MS = 100

/** The connections of one remote address that have not sent a request yet. */
interface Newcomers {
  readonly turns: ReadingTurns
  timer: Timer | undefined
}

/**
 * Reads the first requests of each remote address in steps. A proxy that restarts opens thousands of connections, and then writes
 * to all of them at once. Silent connections delay only those of their own address.
 */
export function paceFirstRequests(server: Server, clock: Clock): void {
  const byAddress = new Map<string | undefined, Newcomers>()

  function advanceLater(newcomers: Newcomers): void {
    if (!newcomers.turns.hasPaused) return
    newcomers.timer ??= clock.setTimer(() => {
      newcomers.timer = undefined
      newcomers.turns.advance()
      advanceLater(newcomers)
    }, SILENT_MS)
  }

  function leave(address: string | undefined, socket: Socket): void {
    const newcomers = byAddress.get(address)
    newcomers?.turns.delete(socket)
    if (newcomers?.turns.size !== 0) return
    newcomers.timer?.cancel()
    byAddress.delete(address)
  }

  server.on('connection', (socket) => {
    if (socket.destroyed) return
    // A closed socket has no address.
    const { remoteAddress } = socket
    const newcomers = byAddress.get(remoteAddress) ?? { turns: new ReadingTurns(), timer: undefined }
    byAddress.set(remoteAddress, newcomers)
    newcomers.turns.add(socket)
    advanceLater(newcomers)
    socket.on('close', () => leave(remoteAddress, socket))
  })
  server.on('request', ({ socket }) => leave(socket.remoteAddress, socket))
}
