import type { Dispatcher } from 'undici'
import { RollcallError } from '../../base/errors.ts'
import { hasTag, isAbortSignal, isError } from '../../base/realms.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { setTimeout } from '../../base/timers.ts'
import { nameOf } from '../../registry/lookup/query.ts'
import { lateError } from './attempts.ts'
import type { Exchange } from './exchange.ts'
import { modernHandler } from './legacy-handler.ts'
import { outgoingOf } from './outgoing.ts'
import { bodyFrom, responseOf, type OnFailure } from './response.ts'
import { withOneLength, type Route } from './route.ts'
import { onAbort } from './signals.ts'
import { undici } from './undici-api.ts'

/**
 * The timer around the option `fetch` fires so long after the deadline, ms. If the call has reached an instance, its
 * own time-out then comes first, and that error says more.
 */
const LATER_MS = 50

/** Gives a call to a `fetch`, with a dispatcher that leads to the service. It also ends a call that waits in that function. */
export async function throughFetch(
  fetch: (url: string, init: RequestInit) => Promise<Response>,
  route: Route,
  url: URL,
  init: RequestInit,
): Promise<Response> {
  let last: Exchange | undefined
  const dispatch: Dispatcher['dispatch'] = (given, handler) => {
    const [request, modern] = [withOneLength(given), modernHandler(handler)]
    last = route.send(request, modern, 'real')
    return last !== undefined || undici().getGlobalDispatcher().dispatch(request, modern)
  }
  const { signal } = init
  const { leftMs, clock } = route
  const answer = fetch(url.href, { ...init, dispatcher: { dispatch } as never })
  const { promise: ended, reject } = Promise.withResolvers<never>()
  // The given `fetch` may listen to the signal too, and reject with an error of its own. The timer lets that error come
  // first.
  const abort = (reason: unknown): void => void setTimeout(() => reject(reason), 0)
  const stopListening = isAbortSignal(signal) ? onAbort(signal, abort) : undefined
  if (signal?.aborted === true) abort(signal.reason)
  const expire = (): void => reject(lateError(nameOf(route.service ?? url.host), 'in the option fetch'))
  const timer = leftMs === undefined ? undefined : setDeadline(clock, expire, leftMs + LATER_MS)
  try {
    return await Promise.race([answer, ended])
  } catch (error) {
    throw explained(error, url, last)
  } finally {
    stopListening?.()
    timer?.cancel()
    // While `ended` is pending, it can keep the result of the race. An unread body would then keep its connection.
    reject()
  }
}

/** `fetch` hides every error behind a `TypeError`. In Jest, it keeps only the text of that cause. */
function explained(error: unknown, { hostname }: URL, last: Exchange | undefined): unknown {
  if (!isError(error) || error.name !== 'TypeError' || !isError(error.cause)) return error
  const known = [error.cause, last?.error].find((each) => each instanceof RollcallError)
  if (known !== undefined || Reflect.get(error.cause, 'hostname') !== hostname) return known ?? error
  const problem = `The option fetch ignores the option dispatcher, and has asked DNS for ${hostname}`
  const message = `${problem}. Let it pass the call on with all options, or wrap the client instead`
  return new RollcallError('ROLLCALL_FETCH_UNSUPPORTED', message, { cause: error })
}

/** The `fetch` of undici, with the classes of the platform. It takes no other `FormData`, and a server takes no other `Response`. */
export async function fetchOfUndici(
  url: string,
  init: RequestInit,
  onBodyFailure: OnFailure,
): Promise<Response> {
  const form = hasTag(init.body, 'FormData') ? await outgoingOf(init) : undefined
  const headers = new Headers(form?.headers ?? init.headers)
  if (!headers.has('user-agent')) headers.set('user-agent', 'node')
  const answer = await undici().fetch(url, {
    ...init,
    headers: [...headers],
    body: form?.body ?? init.body,
  } as never)
  // undici cancels a body that is not locked when its own response is garbage-collected.
  return responseOf(
    answer.body && bodyFrom(answer.body as ReadableStream, onBodyFailure),
    answer.headers,
    answer,
  )
}
