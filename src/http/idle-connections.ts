import type { Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { MAX_READING } from './reading-turns.ts'

/** So many idle connections that wake in one turn of the event loop are a burst. Node needs about 6 ms to read them. */
export const BURST = 128

/**
 * Reads idle keep-alive connections in steps when many of them send or end at once, as leases that are renewed in step do.
 * Without a burst, none is paused. A burst costs one pass over the idle connections.
 */
export function paceIdleConnections(server: Server): void {
  const idle = new Set<Socket>()
  /** The one that has waited longest is first. */
  const paused = new Set<Socket>()
  /** Idle connections that have woken in this turn. */
  let woken = 0
  let nextTurn: NodeJS.Immediate | undefined

  function beginTurn(): void {
    woken = 0
    let left = MAX_READING
    for (const socket of paused) {
      if (left-- === 0) break
      paused.delete(socket)
      idle.add(socket.resume())
    }
    nextTurn = paused.size > 0 ? setImmediate(beginTurn) : undefined
  }

  function wake(this: Socket): void {
    if (!idle.delete(this)) return
    nextTurn ??= setImmediate(beginTurn)
    if (++woken < BURST) return
    for (const socket of idle) paused.add(socket.pause())
    idle.clear()
  }

  function rest(this: ServerResponse): void {
    const { socket } = this.req
    if (socket.destroyed) return
    if (socket.listenerCount('end', wake) === 0) socket.on('end', wake).on('error', wake).on('close', forget)
    idle.add(socket)
  }

  function forget(this: Socket): void {
    idle.delete(this)
    paused.delete(this)
  }

  server.on('request', ({ socket }, response) => {
    wake.call(socket)
    response.on('finish', rest)
  })
}
