import { outsideWrapper } from '../base/context.ts'
import type { Timer } from '../base/time/clock.ts'
import { realTimers } from '../base/timers.ts'

const LONG_WAIT_MS = 10_000

const CURE =
  'If the client is inside the global fetch, give it the option fetch: globalThis.fetch = wrap(createFetch(registry, { fetch })).'

/** Tells the program that a client needs the option `fetch`. Each warning comes once, and changes nothing about a call. */
export class WrapperWarnings {
  #hasReturned = false
  #hasWaited = false

  callReturned(): void {
    if (!this.#hasReturned)
      warn(
        'A wrapper of the global fetch has called a client with the path of the call that it got from that client.',
      )
    this.#hasReturned = true
  }

  /** For a call to a wrapper that has let none through yet. Cancel the timer when the call ends. */
  watchFirstCall(hasLetOneThrough: () => boolean): Timer {
    const timer = realTimers
      .setTimeout(() => {
        if (this.#hasWaited || this.#hasReturned || hasLetOneThrough()) return
        this.#hasWaited = true
        warn(
          `A call has been in a wrapper of the global fetch for ${LONG_WAIT_MS / 1_000} s. If that wrapper is a full queue around the client, the call waits for ever.`,
        )
      }, LONG_WAIT_MS)
      .unref()
    return { cancel: () => realTimers.clearTimeout(timer) }
  }
}

function warn(problem: string): void {
  outsideWrapper(() =>
    process.emitWarning(`${problem} ${CURE}`, { type: 'RollcallWarning', code: 'ROLLCALL_INVALID_OPTION' }),
  )
}
