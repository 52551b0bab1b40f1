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

/** The options of `fetch` that say the same as a request. Those of `given` take precedence. */
export async function initOf(request: Request, given: RequestInit = {}): Promise<RequestInit> {
  const init: Record<string, unknown> = isRequest(given) ? {} : { ...given }
  for (const field of FIELDS) if (init[field] === undefined) init[field] = Reflect.get(request, field)
  if (request.body === null || (init['body'] ?? null) !== null) return init
  return { ...init, body: await bodyOf(request), duplex: 'half' }
}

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
