import { fetch as undiciFetch, type Dispatcher } from 'undici'
import { isError } from '../base/realms.ts'
import { modernHandler } from './legacy-handler.ts'

export type Fetch = typeof globalThis.fetch
type Send = (url: string, init: RequestInit) => Promise<Response>

const IGNORES_DISPATCHER = 'bun' in process.versions || 'deno' in process.versions

/** The option `fetch`. undici replaces it only where it is the global `fetch` of a runtime that cannot call services. */
export const adaptedOption = (fetch: Fetch): Fetch =>
  IGNORES_DISPATCHER && fetch !== globalThis.fetch ? fetch : adapted(fetch)

/** A global `fetch`, adapted where it does not treat the option `dispatcher` as that of Node does. */
export function adapted(fetch: Fetch): Fetch {
  const dispatchingBy =
    (send: Send): Fetch =>
    (input, init) =>
      typeof input === 'string' && init?.dispatcher !== undefined ? send(input, init) : fetch(input, init)
  if (IGNORES_DISPATCHER) return dispatchingBy(throughUndici)
  const isRealmOfNode = URL instanceof Object
  return isRealmOfNode ? fetch : dispatchingBy((url, init) => keepingCause(fetch, url, init))
}

/** Of an error from another realm, as in Jest, the `fetch` of Node keeps only the text. This puts the error back. */
async function keepingCause(send: Send, url: string, init: RequestInit): Promise<Response> {
  const dispatcher = init.dispatcher as unknown as Dispatcher
  let cause: unknown
  const dispatch: Dispatcher['dispatch'] = (request, given) => {
    const handler = modernHandler(given)
    const report = handler.onResponseError?.bind(handler)
    handler.onResponseError = (controller, error) => report?.(controller, (cause = error))
    try {
      return dispatcher.dispatch(request, handler)
    } catch (error) {
      cause = error
      throw error
    }
  }
  try {
    return await send(url, { ...init, dispatcher: { dispatch } as never })
  } catch (error) {
    if (isError(error) && error.name === 'TypeError' && cause !== undefined && cause !== error)
      error.cause = cause
    throw error
  }
}

/** undici cancels an unread body when its response is garbage-collected. So each copy keeps its original alive. */
const originals = new WeakMap<Response, object>()

/** undici has classes of its own. It takes no other `FormData`, and a server of the runtime takes no other `Response`. */
async function throughUndici(url: string, init: RequestInit): Promise<Response> {
  const sent = init.body instanceof FormData ? await withEncodedForm(init) : init
  const answer = await undiciFetch(url, sent as never)
  const { status, statusText, headers, body } = answer
  const response = new Response(body, { status, statusText, headers: [...headers] })
  originals.set(response, answer)
  return Object.defineProperties(response, {
    url: { value: answer.url },
    redirected: { value: answer.redirected },
  })
}

async function withEncodedForm(init: RequestInit): Promise<RequestInit> {
  const encoded = new Response(init.body, { headers: init.headers ?? {} })
  return { ...init, headers: [...encoded.headers], body: await encoded.arrayBuffer() }
}
