import { isUtf8 } from 'node:buffer'
import type { IncomingMessage } from 'node:http'
import { MIMEType } from 'node:util'
import { printValue } from '../../base/validation.ts'
import { hasBody } from '../../base/node-http.ts'
import { HttpError } from '../responses/problem.ts'

/** The search for a fault builds a syntax tree, which takes a microsecond and over 100 bytes for each character. */
const MAX_SEARCHED_LENGTH = 8 * 1024

/**
 * Reads the JSON body of a request. Resolves with `undefined` when there is no body. When an earlier middleware has already
 * read the body, its result (`request.body`, as set by Express) is returned unchanged.
 *
 * Rejects with `ROLLCALL_HTTP_BODY`, status:
 * - 400: the body is not valid JSON, or it ends early
 * - 413: it is longer than `maxBytes`
 * - 415: unsupported content type, charset or encoding
 *
 * @param beforeBody - called when the headers are accepted, before the body is read.
 */
export async function readBody(
  request: IncomingMessage & { readonly body?: unknown },
  maxBytes: number,
  beforeBody: () => void,
): Promise<unknown> {
  if (!hasBody(request)) return undefined
  if (request.readableEnded) return request.body
  checkType(request)
  if (Number(request.headers['content-length'] ?? 0) > maxBytes) throw bodyTooLong(maxBytes)
  beforeBody()
  return parse(await collect(request, maxBytes))
}

function checkType({ headers }: IncomingMessage): void {
  const given = headers['content-type'] ?? ''
  const type = parseType(given)
  if (type?.essence !== 'application/json') {
    throw bodyError(415, `The content type is ${printValue(given)}: must be application/json`)
  }
  const charset = type.params.get('charset') ?? 'utf-8'
  if (!/^utf-?8$/i.test(charset)) throw bodyError(415, `The charset is ${printValue(charset)}: must be utf-8`)
  const encoding = headers['content-encoding'] ?? 'identity'
  if (encoding !== 'identity') {
    throw bodyError(415, `The content encoding is ${printValue(encoding)}: must be none`)
  }
}

function parseType(text: string): MIMEType | undefined {
  try {
    return new MIMEType(text)
  } catch {
    return undefined
  }
}

function collect(request: IncomingMessage, maxBytes: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    let bytes = 0
    const read = (chunk: Buffer): void => {
      bytes += chunk.length
      if (bytes <= maxBytes) chunks.push(chunk)
      else settle(() => reject(bodyTooLong(maxBytes)))
    }
    const end = (): void => settle(() => resolve(Buffer.concat(chunks)))
    const fail = (): void =>
      settle(() => reject(bodyError(400, 'The body ended early: the connection was interrupted')))
    const settle = (done: () => void): void => {
      request.off('data', read).off('end', end).off('error', fail)
      done()
    }
    request.on('data', read).on('end', end).on('error', fail)
  })
}

async function parse(bytes: Buffer): Promise<unknown> {
  if (!isUtf8(bytes)) throw bodyError(400, 'The body must be valid JSON in UTF-8, but is not UTF-8')
  const text = new TextDecoder().decode(bytes)
  try {
    return JSON.parse(text)
  } catch {
    throw bodyError(400, `The body must be valid JSON in UTF-8${await describeFault(text)}`)
  }
}

/** Says where a text is not JSON, unless it is too long or nested too deeply. The error of `JSON.parse` may quote the text. */
async function describeFault(text: string): Promise<string> {
  const momoa = await import('@humanwhocodes/momoa')
  try {
    if (text.length <= MAX_SEARCHED_LENGTH) momoa.parse(text)
  } catch (error) {
    const { message, line, column } = error as Error & { readonly line?: number; readonly column: number }
    if (message.startsWith('Unexpected end')) return ', but ends too early'
    if (line !== undefined) return `, but fails at line ${line}, column ${column}`
  }
  return ''
}

const bodyTooLong = (maxBytes: number): HttpError =>
  bodyError(413, `The body is longer than ${maxBytes} bytes (see the option maxBodyBytes)`)

const bodyError = (status: number, detail: string): HttpError =>
  new HttpError('ROLLCALL_HTTP_BODY', status, detail)
