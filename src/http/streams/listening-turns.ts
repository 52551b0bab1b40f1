import { setImmediate } from 'node:timers/promises'

/** What `ListeningTurns` needs of a stream. */
export interface Listener {
  /** Whether its connection is read. Only then, or at the next write, does it notice that its client has gone. */
  listen(isListening: boolean): void
}

/** Node needs up to 0.1 ms to close a connection. So a turn of the event loop stays below 20 ms. */
export const MAX_LISTENING = 200
/** Turns of the event loop from reading the end of a connection to its event `close`. */
const TURNS_TO_CLOSE = 3

/**
 * Lets only some streams listen for the end of their connection. Otherwise Node closes all broken connections in one turn of
 * the event loop, and 10,000 block it for a second. When a stream ends, the next one listens in its place. So a mass
 * disconnect is found in steps. A single one is found by a heartbeat, or by `sweep`.
 */
export class ListeningTurns {
  readonly #listening = new Set<Listener>()
  /** The one that has waited longest is first. */
  readonly #waiting = new Set<Listener>()
  #sweep: Promise<void> | undefined
  #nextSweep: Promise<void> | undefined

  /** Whether a client may have gone without notice. */
  get hasWaiting(): boolean {
    return this.#waiting.size > 0
  }

  /** A new stream is listening. */
  add(stream: Listener): void {
    if (this.#listening.size < MAX_LISTENING) this.#listening.add(stream)
    else this.#wait(stream)
  }

  delete(stream: Listener): void {
    this.#waiting.delete(stream)
    if (this.#listening.delete(stream)) this.#fill()
  }

  /** Resolves when each stream has listened after this call. Callers share the work. Cost: one pass over the streams. */
  sweep(): Promise<void> {
    if (this.#sweep === undefined) return (this.#sweep = this.#rotate())
    return (this.#nextSweep ??= this.#sweep.then(() => {
      this.#nextSweep = undefined
      return this.#sweep ?? this.sweep()
    }))
  }

  async #rotate(): Promise<void> {
    // The first wait may end before Node has read any connection.
    await setImmediate()
    for (let left = this.#waiting.size; left > 0; left -= MAX_LISTENING) {
      await setImmediate()
      for (const stream of this.#listening) this.#wait(stream)
      this.#listening.clear()
      this.#fill()
    }
    for (let turn = 0; turn <= TURNS_TO_CLOSE; turn++) await setImmediate()
    this.#sweep = undefined
  }

  #wait(stream: Listener): void {
    this.#waiting.add(stream)
    stream.listen(false)
  }

  #fill(): void {
    for (const stream of this.#waiting) {
      if (this.#listening.size === MAX_LISTENING) return
      this.#waiting.delete(stream)
      this.#listening.add(stream)
      stream.listen(true)
    }
  }
}
