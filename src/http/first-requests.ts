import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import type { Clock, Timer } from '../tracker/ports.ts'
import { followPause, ReadingTurns } from './reading-turns.ts'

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
  /** A closed socket has no address. */
  const addresses = new Map<Socket, string | undefined>()
  // This is the listener of node:http. It adds 2 kB to a connection, so it runs only when the connection has its turn.
  const startParsing = server.listeners('connection')[0] as (socket: Socket) => void
  server.off('connection', startParsing)

  function advanceLater(newcomers: Newcomers): void {
    if (!newcomers.turns.hasPaused) return
    newcomers.timer ??= clock.setTimer(() => {
      newcomers.timer = undefined
      newcomers.turns.advance()
      advanceLater(newcomers)
    }, SILENT_MS)
  }

  function leave(this: Socket): void {
    const address = addresses.get(this)
    if (!addresses.delete(this)) return
    this.off('close', leave)
    const newcomers = byAddress.get(address)
    newcomers?.turns.delete(this)
    if (newcomers?.turns.size !== 0) return
    newcomers.timer?.cancel()
    byAddress.delete(address)
  }

  function admit(this: Socket): void {
    if (this.destroyed) return
    this.off('resume', admit).off('pause', followPause).off('error', leave)
    startParsing.call(server, this)
    followPause.call(this)
  }

  server.on('connection', (socket) => {
    if (socket.destroyed) return
    const address = socket.remoteAddress
    const newcomers = byAddress.get(address) ?? { turns: new ReadingTurns(), timer: undefined }
    byAddress.set(address, newcomers)
    addresses.set(socket, address)
    socket.on('close', leave)
    newcomers.turns.add(socket)
    if (newcomers.turns.hasPaused) socket.on('pause', followPause).on('error', leave).on('resume', admit)
    else startParsing.call(server, socket)
    advanceLater(newcomers)
  })
  server.on('request', ({ socket }) => leave.call(socket))
}
