// What the `fetch` of Node would send for its arguments: https://fetch.spec.whatwg.org/#http-network-or-cache-fetch
import { Blob } from 'node:buffer'
import { randomUUID } from 'node:crypto'
import { Readable } from 'node:stream'
import { types } from 'node:util'
import { hasTag, isAbortSignal, isBlob } from '../../base/realms.ts'
import { isStream } from './exchange.ts'
import { platformResponse } from './response.ts'

export interface Outgoing {
  readonly method: string
  /** By name, in the case that the caller has chosen. */
  readonly headers: Readonly<Record<string, string>>
  readonly body: string | Uint8Array | Blob | AsyncIterable<unknown> | null
}

type Encoded = readonly [body: Outgoing['body'], type?: string]

/** The methods that `fetch` turns into upper case. It sends any other as it was given, even `patch`. */
const USUAL_METHOD = /^(?:GET|HEAD|POST|PUT|DELETE|OPTIONS)$/i

const USUAL_VALUES: Readonly<Record<string, readonly unknown[]>> = {
  redirect: ['follow', 'manual', 'error'],
  cache: ['default', 'no-store'],
  mode: ['cors'],
  referrer: ['about:client', ''],
  integrity: [''],
}

const DEFAULT_HEADERS = {
  accept: '*/*',
  'accept-language': '*',
  'user-agent': 'node',
  'accept-encoding': 'gzip, deflate',
} as const

const CONDITIONS = ['if-modified-since', 'if-none-match', 'if-unmodified-since', 'if-match', 'if-range']

/** False for rare options such as `integrity`, and for mistakes. These are left to the `fetch` of undici. */
export function isUsual(init: RequestInit): boolean {
  const { method = 'GET', body = null, signal = null, duplex } = init
  for (const field in USUAL_VALUES) {
    const value = init[field as keyof RequestInit]
    if (value !== undefined && USUAL_VALUES[field]?.includes(value) !== true) return false
  }
  if ((method !== 'PATCH' && !USUAL_METHOD.test(method)) || (signal !== null && !isAbortSignal(signal)))
    return false
  if (body === null) return true
  if (/^(?:GET|HEAD)$/i.test(method)) return false
  return (
    !isStream(body) ||
    (duplex === 'half' && !Readable.isDisturbed(body as never) && !Reflect.get(body, 'locked'))
  )
}

/** Reads the options at once, so the caller may change them afterwards. Throws as `Headers`. */
export function outgoingOf(init: RequestInit): Outgoing | Promise<Outgoing> {
  const { method = 'GET', body = null } = init
  const headers = headersOf(init)
  const withBody = ([encoded, type]: Encoded): Outgoing => {
    if (type && nameIn(headers, 'content-type') === undefined) headers['content-type'] = type
    return { method: method.toUpperCase(), headers, body: encoded }
  }
  return hasTag(body, 'FormData') ? encodeForm(body as FormData).then(withBody) : withBody(encode(body))
}

const nameIn = (headers: Outgoing['headers'], lower: string): string | undefined =>
  Object.keys(headers).find((name) => name.toLowerCase() === lower)

/** @param names - in lower case */
export const without = (headers: Outgoing['headers'], names: readonly string[]): Outgoing['headers'] =>
  Object.fromEntries(Object.entries(headers).filter(([name]) => !names.includes(name.toLowerCase())))

function headersOf({
  headers: given,
  cache,
}: RequestInit & { readonly cache?: string }): Record<string, string> {
  if (given === undefined && cache === undefined) return { ...DEFAULT_HEADERS }
  const checked = new Headers(given)
  if (checked.has('range')) checked.append('accept-encoding', 'identity')
  const isUncached = cache === 'no-store' || CONDITIONS.some((name) => checked.has(name))
  const written = Array.isArray(given) ? given.map(([name]) => name) : Object.keys(given ?? {})
  const headers: Record<string, string> = {}
  for (const [lower, value] of checked)
    if (lower !== 'host')
      headers[written.find((name) => name.toLowerCase() === lower) ?? lower] = checked.get(lower) ?? value
  const defaults = isUncached
    ? { ...DEFAULT_HEADERS, pragma: 'no-cache', 'cache-control': 'no-cache' }
    : DEFAULT_HEADERS
  for (const [name, value] of Object.entries(defaults)) if (!checked.has(name)) headers[name] = value
  return headers
}

function encode(body: unknown): Encoded {
  if (body === null || isStream(body)) return [body]
  if (isBlob(body)) return [body, body.type]
  if (ArrayBuffer.isView(body)) return [new Uint8Array(body.buffer, body.byteOffset, body.byteLength).slice()]
  return types.isArrayBuffer(body) ? [new Uint8Array(body).slice()] : encodeAsText(body)
}

/**
 * `fetch` closes the source of an upload that a response has ended early. It leaves that of a failed request open, because the
 * source may be a request to this process, which still needs its answer.
 */
export const closedIf = (
  source: AsyncIterable<unknown>,
  isAnswered: () => boolean,
): AsyncIterable<unknown> => ({
  [Symbol.asyncIterator]() {
    const chunks = source[Symbol.asyncIterator]()
    return {
      next: () => chunks.next(),
      return: async () =>
        (isAnswered() ? await chunks.return?.() : undefined) ?? { done: true, value: undefined },
    }
  },
})

function encodeAsText(body: unknown): Encoded {
  const type = hasTag(body, 'URLSearchParams') ? 'application/x-www-form-urlencoded' : 'text/plain'
  return [String(body), `${type};charset=UTF-8`]
}

/** The platform encodes the form with a mark in place of each file. So a file is not read before it is sent, and the length is known. */
async function encodeForm(form: FormData): Promise<Encoded> {
  const [mark, marked, files] = [randomUUID(), new FormData(), new Array<Blob>()]
  for (const [name, value] of form) {
    if (typeof value === 'string') marked.append(name, value)
    else {
      marked.append(name, new Blob([mark], { type: value.type }), value.name)
      files.push(value)
    }
  }
  const encoded = new (platformResponse())(marked)
  const all = await encoded.text()
  // A text is cheaper to send than a `Blob`.
  const body =
    files.length === 0 ? all : new Blob(all.split(mark).flatMap((text, at) => [text, files[at] ?? '']))
  return [body, encoded.headers.get('content-type') ?? '']
}
