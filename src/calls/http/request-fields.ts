import { Blob } from 'node:buffer'
import { isRecord } from '../../base/validation.ts'

const FIELDS = [
  'method',
  'headers',
  'signal',
  'redirect',
  'cache',
  'credentials',
  'integrity',
  'keepalive',
  'mode',
  'referrer',
  'referrerPolicy',
] as const

/** By its shape, because undici and test runners have classes of their own. */
export const isRequest = (value: unknown): value is Request =>
  isRecord(value) && typeof value['url'] === 'string' && typeof value['clone'] === 'function'

export const urlOf = (input: unknown): string =>
  typeof input === 'string' ? input : isRequest(input) ? input.url : String(input)

/**
 * The options of `fetch` that say the same as a request. Those of `given` take precedence.
 *
 * @param fetch - the option `fetch`
 */
export async function initOf(
  request: Request,
  given: RequestInit = {},
  fetch?: unknown,
): Promise<RequestInit> {
  const init: Record<string, unknown> = isRequest(given) ? {} : { ...given }
  for (const field of FIELDS) if (init[field] === undefined) init[field] = Reflect.get(request, field)
  if (request.body === null || (init['body'] ?? null) !== null) return init
  const body = await bodyOf(request)
  const isLost = body !== null && 'byteLength' in body && losesBuffers(fetch)
  return { ...init, body: isLost ? new Blob([body]) : body, duplex: 'half' }
}

/**
 * Node's own `fetch` with undici 6 cannot send an `ArrayBuffer` again after a redirect. No other one gets a `Blob` instead: a
 * wrapper may read the bytes, and Node 24.16 never frees a `Blob` that it has sent.
 */
const losesBuffers = (fetch: unknown): boolean =>
  parseInt(process.versions['undici'] ?? '') < 7 && String(fetch).includes('internal/deps/undici')

/** The bytes of a body that is not a stream. As a stream, it would be sent without its length, and only once. */
function bodyOf(request: Request): Promise<ArrayBuffer> | Request['body'] {
  const Class = request instanceof Request ? Request : ((request as object).constructor as typeof Request)
  try {
    // This mode refuses a stream, and leaves it unread: https://fetch.spec.whatwg.org/#dom-request
    return new Class(request, { method: 'POST', mode: 'no-cors' }).arrayBuffer()
  } catch {
    return request.body
  }
}
