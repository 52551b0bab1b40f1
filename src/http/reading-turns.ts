import type { Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'

/** Node needs up to 0.45 ms to close a connection while its code is cold. So a turn of the event loop stays below 15 ms. */
export const MAX_READING = 32
/** Turns of the event loop from reading the end of a connection to its event `close`. */
const TURNS_TO_CLOSE = 3

/**
 * Lets Node read only some sockets, and pauses the others. Node handles all sockets that are ready in one turn of the event loop.
 * So 10,000 that send or break together would block it for a second. When a socket is deleted, the next one takes its place.
 */
export class ReadingTurns {
  readonly #reading = new Set<Socket>()
  /** The one that has waited longest is first. */
  readonly #paused = new Set<Socket>()
  #sweep: Promise<void> | undefined
  #nextSweep: Promise<void> | undefined

  get size(): number {
    return this.#reading.size + this.#paused.size
  }

  get hasPaused(): boolean {
    return this.#paused.size > 0
  }

  /** Adds a socket that is being read. Idempotent. */
  add(socket: Socket): void {
    if (this.#reading.size < MAX_READING || this.#reading.has(socket)) this.#reading.add(socket)
    else this.#pause(socket)
  }

  /** The socket is no longer paused. Idempotent. */
  delete(socket: Socket): void {
    if (this.#paused.delete(socket)) this.#apply(socket)
    else if (this.#reading.delete(socket)) this.#fill()
  }

  /** Deletes the sockets that are being read, so that the next ones get their turn. */
  advance(): void {
    this.#reading.clear()
    this.#fill()
  }

  /** Resolves when each socket has been read after this call. Callers share the work. Cost: one pass over the sockets. */
  sweep(): Promise<void> {
    if (this.#sweep === undefined) return (this.#sweep = this.#rotate())
    return (this.#nextSweep ??= this.#sweep.then(() => {
      this.#nextSweep = undefined
      return this.#sweep ?? this.sweep()
    }))
  }

  async #rotate(): Promise<void> {
    // The first wait may end before Node has read any socket.
    await setImmediate()
    for (let left = this.#paused.size; left > 0; left -= MAX_READING) {
      await setImmediate()
      for (const socket of this.#reading) this.#pause(socket)
      this.advance()
    }
    for (let turn = 0; turn <= TURNS_TO_CLOSE; turn++) await setImmediate()
    this.#sweep = undefined
  }

  #pause(socket: Socket): void {
    this.#paused.add(socket)
    this.#apply(socket)
  }

  #fill(): void {
    for (const socket of this.#paused) {
      if (this.#reading.size === MAX_READING) return
      this.#paused.delete(socket)
      this.#reading.add(socket)
      this.#apply(socket)
    }
  }

  /** Later, because Node itself resumes a socket when it is new, and when it has parsed the end of a request. */
  #apply(socket: Socket): void {
    process.nextTick(() => (this.#paused.has(socket) ? socket.pause() : socket.resume()))
  }
}

interface Handle {
  reading: boolean
  readStart(): void
  readStop(): void
}

/**
 * A listener for `pause` and `resume` of a socket that node:http does not have. It stops and starts reading, as node:http would.
 * Without it, a paused socket is still read. That is also the result if Node drops the undocumented `_handle`.
 */
export function followPause(this: Socket & { readonly _handle?: Handle | null }): void {
  const handle = this._handle
  if (!handle || handle.reading !== this.isPaused()) return
  handle.reading = !handle.reading
  if (handle.reading) handle.readStart()
  else handle.readStop()
}
