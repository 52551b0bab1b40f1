import { isUtf8 } from 'node:buffer'
import type { IncomingMessage } from 'node:http'
import { toError } from '../../base/errors.ts'
import { printValue } from '../../base/validation.ts'
import { HttpError } from '../responses/problem.ts'

/** The search for a fault builds a syntax tree, which takes a microsecond and over 100 bytes for each character. */
const MAX_SEARCHED_LENGTH = 8 * 1024

/** Whether the headers announce a body. */
export const hasBody = ({ headers }: IncomingMessage): boolean =>
  headers['transfer-encoding'] !== undefined || Number(headers['content-length'] ?? 0) > 0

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
  const [type = '', ...parameters] = (headers['content-type'] ?? '').toLowerCase().split(';')
  if (type.trim() !== 'application/json') {
    throw bodyError(415, `The content type is ${printValue(type)}: must be application/json`)
  }
  for (const parameter of parameters) {
    const [name = '', value = ''] = parameter.split('=')
    if (name.trim() === 'charset' && !/^"?utf-?8"?$/.test(value.trim())) {
      throw bodyError(415, `The charset is ${printValue(value)}: must be utf-8`)
    }
  }
  const encoding = headers['content-encoding'] ?? 'identity'
  if (encoding !== 'identity') {
    throw bodyError(415, `The content encoding is ${printValue(encoding)}: must be none`)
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
  } catch (error) {
    throw bodyError(400, `The body must be valid JSON in UTF-8${await describeFault(text, error)}`)
  }
}

/** Says where a text is not JSON. The error of `JSON.parse` often has no position, and may quote the text. */
async function describeFault(text: string, error: unknown): Promise<string> {
  const message = toError(error).message
  if (message.startsWith('Unexpected end')) return ', but ends too early'
  const position = / JSON at position (\d+)(?: \(.*\))?$/.exec(message)?.[1]
  const offset = position === undefined ? await offsetOfFault(text) : Number(position)
  if (offset === undefined) return ''
  const lines = text.slice(0, offset).split('\n')
  return `, but fails at line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`
}

/** Undefined if the text is too long, or nested too deeply. */
async function offsetOfFault(text: string): Promise<number | undefined> {
  if (text.length > MAX_SEARCHED_LENGTH) return undefined
  try {
    const momoa = await import('@humanwhocodes/momoa')
    momoa.parse(text)
    return undefined
  } catch (error) {
    return (error as { readonly offset?: number }).offset
  }
}

const bodyTooLong = (maxBytes: number): HttpError =>
  bodyError(413, `The body is longer than ${maxBytes} bytes (see the option maxBodyBytes)`)

const bodyError = (status: number, detail: string): HttpError =>
  new HttpError('ROLLCALL_HTTP_BODY', status, detail)
