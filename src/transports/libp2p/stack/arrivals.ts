import type { Socket } from 'node:net'
import { setDeadline } from '../../../base/time/deadline.ts'
import { backgroundClock } from '../../../base/time/system.ts'
import { readMarker } from './marker.ts'
import type { Guest } from './internals/tcp-server.ts'

export interface ArrivalRules {
  /** Time for the first bytes. Every dialler speaks first. */
  firstBytesMs(): number
  /** Gets the connections that begin with the marker. Undefined if this runtime cannot use them. */
  readonly takeMarked: ((socket: Socket) => void) | undefined
}

/** Time for the handshake of a marked connection. Its key has expired by then, ms. */
const HANDSHAKE_MS = 10_000

/** Sorts the connections that the gate has admitted: those with the marker are sockets for messages, and all others go to libp2p. */
export class Arrivals {
  readonly #rules: ArrivalRules
  /** The connections that libp2p does not know. A listener closes only when they have ended too. */
  readonly #own = new Set<Socket>()

  constructor(rules: ArrivalRules) {
    this.#rules = rules
  }

  /** @param isPending - whether the connection has still to prove who it is */
  sort({ socket, admit }: Guest, isPending: () => boolean): void {
    const { takeMarked } = this.#rules
    if (takeMarked === undefined) {
      admit()
      return
    }
    const limit = (ms: number): { cancel(): void } =>
      setDeadline(backgroundClock, () => isPending() && socket.destroy(), ms)
    let timer = limit(this.#rules.firstBytesMs())
    const forget = (): void => {
      timer.cancel()
      this.#own.delete(socket)
    }
    this.#own.add(socket.once('close', forget))
    readMarker(socket, (isMarked) => {
      timer.cancel()
      if (isMarked) {
        timer = limit(HANDSHAKE_MS)
        takeMarked(socket)
      } else {
        forget()
        admit()
        socket.resume()
      }
    })
  }

  closeAll(): void {
    for (const socket of this.#own) socket.destroy()
  }
}
