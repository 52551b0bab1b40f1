import type { Timer } from '../base/time/clock.ts'
import { backgroundClock } from '../base/time/system.ts'

const LONG_WAIT_MS = 10_000

const CURE =
  'If the client is inside the global fetch, give it the option fetch: globalThis.fetch = wrap(createFetch(registry, { fetch })).'

/** Tells the program that a client needs the option `fetch`. Each warning comes once, and changes nothing about a call. */
export class WrapperWarnings {
  readonly #sentCalls: () => number
  #hasReturned = false
  #hasWaited = false

  /** @param sentCalls - how many calls have reached the dispatcher of the client */
  constructor(sentCalls: () => number) {
    this.#sentCalls = sentCalls
  }

  callReturned(): void {
    if (!this.#hasReturned)
      warn('A call came back to its own client through the global fetch, so a wrapper has seen it twice.')
    this.#hasReturned = true
  }

  /** For a call to a wrapper that has not answered yet. Cancel the timer when the call ends. */
  watchFirstCall(hasAnswered: () => boolean): Timer {
    const sentCalls = this.#sentCalls()
    return backgroundClock.setTimer(() => {
      if (this.#hasWaited || this.#hasReturned || hasAnswered() || this.#sentCalls() > sentCalls) return
      this.#hasWaited = true
      warn(
        `A call has been in a wrapper of the global fetch for ${LONG_WAIT_MS / 1_000} s. If that wrapper is a full queue around the client, the call waits for ever.`,
      )
    }, LONG_WAIT_MS)
  }
}

function warn(problem: string): void {
  process.emitWarning(`${problem} ${CURE}`, { type: 'RollcallWarning', code: 'ROLLCALL_INVALID_OPTION' })
}
