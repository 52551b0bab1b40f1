// A wrapper of the global `fetch` may call a client in two ways. It may pass on the call that it has just got from that client, or
// make a call of its own, for example to get a token. These functions tell the two apart.
import { markIn } from './call-mark.ts'
import { ServiceDispatcher } from './dispatcher.ts'
import { isRequest, urlOf } from './request-fields.ts'

/** The arguments of `fetch`. */
export interface FetchCall {
  readonly input: string | URL | Request
  readonly init: RequestInit | undefined
}

export const hasOurDispatcher = ({ init }: FetchCall): boolean =>
  (init?.dispatcher as unknown) instanceof ServiceDispatcher

/** The fragment of a call to a service that a client has prepared. */
export const markOfPrepared = (call: FetchCall): string | undefined =>
  hasOurDispatcher(call) ? markIn(urlOf(call.input)) : undefined

export function hrefOf({ input }: FetchCall): string {
  const url = urlOf(input)
  return URL.canParse(url) ? new URL(url).href : url
}

const methodOf = ({ input, init }: FetchCall): string =>
  (init?.method ?? (isRequest(input) ? input.method : 'GET')).toUpperCase()

/** The method, and the URL without its query, to which a wrapper may add. */
export const placeOf = (call: FetchCall): string => `${methodOf(call)} ${hrefOf(call).replace(/[?#].*/s, '')}`

const bodyOf = ({ init }: FetchCall): unknown => init?.body

/** Whether `received` has the method and the URL of `passed`, or shows that a wrapper has made the same change to the path twice. */
export const isSameCall = (passed: FetchCall, received: FetchCall): boolean =>
  repeatsAtMostOnePart(placeOf(passed), placeOf(received))

/** Whether `received` has all that a client has prepared for a call to a service, whatever its path has become. */
export const differsOnlyInPath = (passed: FetchCall, received: FetchCall): boolean =>
  markOfPrepared(passed) !== undefined &&
  passed.init?.dispatcher === received.init?.dispatcher &&
  [markOfPrepared, methodOf, originOf, bodyOf].every((partOf) => partOf(passed) === partOf(received))

/** Whether the call is for the service of the dispatcher that it has. */
export function isPrepared({ input, init }: FetchCall): boolean {
  const dispatcher: unknown = init?.dispatcher
  return (
    dispatcher instanceof ServiceDispatcher &&
    markIn(urlOf(input)) !== undefined &&
    dispatcher.isBoundTo(urlOf(input))
  )
}

const originOf = (call: FetchCall): string | undefined => /^[^/]*\/\/[^/?#]*/.exec(hrefOf(call))?.[0]

/** Whether `after` is `before`, or `before` with one part doubled, such as `/v2/v2/items` for `/v2/items`. */
function repeatsAtMostOnePart(before: string, after: string): boolean {
  const added = after.length - before.length
  let equal = 0
  while (equal < before.length && before[equal] === after[equal]) equal++
  // One doubled letter or digit, as in `/items/11` for `/items/1`, is rather another resource.
  if (added < 0 || added > equal || (added === 1 && after[equal] !== '/')) return false
  return after.slice(equal) === before.slice(equal - added)
}
