import { randomUUID } from 'node:crypto'
import type { Dispatcher } from 'undici'
import { RollcallError } from '../base/errors.ts'
import { modernHandler } from './legacy-handler.ts'

/**
 * A request that leads nowhere if a `fetch` sends it by itself. The port is unassigned and not one that `fetch` refuses. undici
 * refuses the header before it connects.
 */
export const PROBE_URL = 'http://127.0.0.1:4/'
const PROBE = { method: 'HEAD', headers: { expect: '100-continue' } }

const supporting = new WeakSet<typeof fetch>()

/**
 * Finds out whether a `fetch` uses the option `dispatcher`. Some wrappers do not. They
 * would ask DNS for the name of a service. Returns undefined if it does. Otherwise the promise decides, and may reject with
 * `ROLLCALL_FETCH_UNSUPPORTED`.
 */
export function checkDispatcherSupport(send: typeof fetch): Promise<void> | undefined {
  if (supporting.has(send)) return undefined
  const dispatch = (_: unknown, given: Dispatcher.DispatchHandler): boolean => {
    supporting.add(send)
    answer(modernHandler(given))
    return true
  }
  const decide = (cause?: unknown): void => {
    if (supporting.has(send)) return
    throw new RollcallError(
      'ROLLCALL_FETCH_UNSUPPORTED',
      `The global fetch ignores the option dispatcher or refuses the probe of ${PROBE_URL}, so it cannot call a service. Use the fetch of Node, let that address pass your mock, or choose an instance with registry.acquire`,
      cause === undefined ? undefined : { cause },
    )
  }
  // A wrapper must not answer from its cache.
  const url = `${PROBE_URL}#${randomUUID()}`
  const probe = async () => send(url, { ...PROBE, dispatcher: { dispatch } as never })
  const decided = probe().then(() => decide(), decide)
  return supporting.has(send) ? undefined : decided
}

/** A wrapper of `fetch` would report an error, or try again. */
function answer(handler: Dispatcher.DispatchHandler): void {
  const ignore = (): void => undefined
  const state = { aborted: false, paused: false, reason: null, rawHeaders: [] }
  const controller = { ...state, abort: ignore, pause: ignore, resume: ignore }
  handler.onRequestStart?.(controller, undefined)
  handler.onResponseStart?.(controller, 204, {}, '')
  handler.onResponseEnd?.(controller, {})
}
