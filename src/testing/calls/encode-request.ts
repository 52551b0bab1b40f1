import { stringify } from 'node:querystring'
import { types } from 'node:util'
import type { Dispatcher } from 'undici'
import { hasTag, isBlob } from '../../base/realms.ts'
import type { Chunks, RequestHead } from './socket.ts'

type Options = Dispatcher.DispatchOptions

interface Body {
  readonly chunks: Chunks
  readonly length?: number
  readonly type?: string | null
}

/** What undici would send for these options. */
export function encodeRequest(options: Options, host: string): readonly [RequestHead, Chunks | undefined] {
  const body = bodyOf(options.body)
  const headers = headersOf(options.headers)
  const add = (name: string, value: string | number | null | undefined): void => {
    if (value && !headers.some(([given]) => given.toLowerCase() === name)) headers.push([name, String(value)])
  }
  add('host', host)
  add('content-length', body?.length)
  add('content-type', body?.type)
  const query = stringify(options.query)
  const path = query === '' ? options.path : `${options.path}?${query}`
  return [
    { kind: 'request', method: options.method, path, headers, hasBody: body !== undefined },
    body?.chunks,
  ]
}

function headersOf(given: Options['headers']): RequestHead['headers'] {
  const entries: (readonly [unknown, unknown])[] = Array.isArray(given)
    ? given.flatMap((name, at) => (at % 2 === 0 ? [[name, given[at + 1]] as const] : []))
    : given && Symbol.iterator in given
      ? [...given]
      : Object.entries(given ?? {})
  const headers: RequestHead['headers'] = []
  for (const [name, values] of entries)
    for (const value of Array.isArray(values) ? values : [values])
      if (value !== undefined) headers.push([String(name), String(value)])
  return headers
}

function bodyOf(body: unknown): Body | undefined {
  if (body === null || body === undefined) return undefined
  if (isBlob(body)) return { chunks: body.stream(), length: body.size, type: body.type }
  if (hasTag(body, 'FormData')) {
    const encoded = new Response(body as never)
    return { chunks: encoded.body ?? [], type: encoded.headers.get('content-type') }
  }
  if (ArrayBuffer.isView(body))
    return { chunks: [Buffer.from(body.buffer, body.byteOffset, body.byteLength)], length: body.byteLength }
  if (typeof body === 'string' || types.isArrayBuffer(body))
    return { chunks: [body], length: Buffer.byteLength(body) }
  return { chunks: body as Chunks }
}
