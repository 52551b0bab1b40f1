import type { Dispatcher } from 'undici'
import { RollcallError } from '../base/errors.ts'
import { isError } from '../base/realms.ts'
import type { Fetch } from './runtime-fetch.ts'

const supporting = new WeakSet<Fetch>()

/** The same dispatcher, which calls back before each request. Its type is that of the option of `fetch`. */
export function beforeDispatch(dispatcher: Dispatcher, callback: () => void): never {
  const dispatch: Dispatcher['dispatch'] = (request, handler) => {
    callback()
    return dispatcher.dispatch(request, handler)
  }
  return Object.assign(Object.create(dispatcher), { dispatch }) as never
}

/**
 * Sends a call that needs its `dispatcher`. Rejects with `ROLLCALL_FETCH_UNSUPPORTED` if it fails in a `fetch` that has
 * never used one. Some wrappers drop the option. One that answers without it is a mock or a cache.
 */
export function sendWithDispatcher(fetch: Fetch, url: string, init: RequestInit): Promise<Response> {
  if (supporting.has(fetch)) return fetch(url, init)
  const dispatcher = beforeDispatch(init.dispatcher as never, () => supporting.add(fetch))
  const send = async (): Promise<Response> => fetch(url, { ...init, dispatcher })
  return send().catch((cause: unknown) => {
    if (supporting.has(fetch) || init.signal?.aborted === true || isInvalid(url, init, cause)) throw cause
    throw new RollcallError(
      'ROLLCALL_FETCH_UNSUPPORTED',
      `The global fetch failed without using the option dispatcher, which a call to ${new URL(url).host} needs: ${isError(cause) ? cause.message : 'see the cause'}. Let its wrapper pass the call on with all options, or choose an instance with registry.acquire`,
      { cause },
    )
  })
}

/** Whether every `fetch` would refuse the call with this error, such as a `GET` with a body. */
function isInvalid(url: string, init: RequestInit, cause: unknown): boolean {
  try {
    new Request(url, init)
    return false
  } catch (error) {
    return isError(cause) && cause.message === (error as Error).message
  }
}
