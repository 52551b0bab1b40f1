import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setDeadline } from '../base/time/deadline.ts'
import { systemClock } from '../base/time/system.ts'
import { beforeDispatch } from './dispatcher-support.ts'
import { ServiceDispatcher } from './dispatcher.ts'
import { isRequest } from './request-fields.ts'
import type { Fetch } from './runtime-fetch.ts'

const MAX_HOLD_MS = 1_000
/** The `fetch` of Node reports here that it sends a request. */
const SENDS = 'undici:request:create'

/** Gives a call to the wrapper. `arrive` must be called if the call comes back to the client. */
type Pass = (init: RequestInit | undefined, arrive: () => void) => Promise<Response>

/**
 * Prevents one deadlock. A new global `fetch` may be a queue in front of the client. If it is full of calls that wait for
 * the client, it never takes the client's call. Only time tells it from a wrapper that leads elsewhere. So until a wrapper
 * has let its first call through, calls that it holds for too long go past it.
 */
export class HoldWatch {
  readonly #direct: Fetch
  readonly #isInWrapper: () => boolean
  #wrapper: 'unknown' | 'holding' | 'flowing' = 'unknown'

  /** @param isInWrapper - whether the running code works on a call that was passed to the wrapper */
  constructor(direct: Fetch, isInWrapper: () => boolean) {
    this.#direct = direct
    this.#isInWrapper = isInWrapper
  }

  send(input: Parameters<Fetch>[0], init: RequestInit | undefined, pass: Pass): Promise<Response> {
    if (this.#wrapper === 'holding') return this.#direct(input, init)
    if (this.#wrapper === 'flowing') return pass(init, () => undefined)
    let hasGonePast = false
    const arrive = (): void => {
      this.#wrapper = 'flowing'
      if (hasGonePast) throw new DOMException('rollcall has sent this call already', 'AbortError')
    }
    const onSend = (): void => {
      if (this.#isInWrapper()) this.#wrapper = 'flowing'
    }
    const dispatcher: unknown = init?.dispatcher
    const isOwn = dispatcher instanceof ServiceDispatcher
    // The wrapper keeps its copy of the call. Only our dispatcher can refuse that, so other calls must be safe to repeat.
    const mayGoPast =
      isOwn || /^(?:GET|HEAD)$/i.test(init?.method ?? (isRequest(input) ? input.method : 'GET'))
    return new Promise((resolve, reject) => {
      const goPast = (): void => {
        unsubscribe(SENDS, onSend)
        if (this.#wrapper === 'flowing' || !mayGoPast) return
        this.#wrapper = 'holding'
        hasGonePast = true
        resolve((async () => this.#direct(input, init))())
      }
      const timer = setDeadline(systemClock, goPast, MAX_HOLD_MS)
      subscribe(SENDS, onSend)
      void pass(isOwn ? { ...init, dispatcher: beforeDispatch(dispatcher, arrive) } : init, arrive)
        .then((response) => {
          this.#wrapper = 'flowing'
          resolve(response)
        }, reject)
        .finally(() => {
          timer.cancel()
          unsubscribe(SENDS, onSend)
          if (this.#wrapper === 'holding') this.#wrapper = 'unknown'
        })
    })
  }
}
