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

/**
 * Whether a wrapper that was given `passed` is passing that call on. A call to a service is known by its fragment, whatever its path
 * has become. An ordinary URL has none, so it must be unchanged, or show that the wrapper has made the same change twice.
 */
export function isSameCall(passed: FetchCall, received: FetchCall): boolean {
  if (methodOf(passed) !== methodOf(received)) return false
  const mark = markOfPrepared(passed)
  if (mark !== undefined && mark === markIn(urlOf(received.input)))
    return originOf(passed) === originOf(received)
  return repeatsAtMostOnePart(placeOf(passed), placeOf(received))
}

const originOf = (call: FetchCall): string | undefined => /^[^/]*\/\/[^/?#]*/.exec(hrefOf(call))?.[0]

/** Whether `after` is `before`, or `before` with one part doubled, such as `/v2/v2/items` for `/v2/items`. */
function repeatsAtMostOnePart(before: string, after: string): boolean {
  const added = after.length - before.length
  let equal = 0
  while (equal < before.length && before[equal] === after[equal]) equal++
  // One doubled character, as in `/items/11` for `/items/1`, is rather another resource.
  if (added < 0 || added === 1 || added > equal) return false
  return after.slice(equal) === before.slice(equal - added)
}
