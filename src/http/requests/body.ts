import type { IncomingMessage } from 'node:http'
import { printValue } from '../../base/validation.ts'
import { HttpError } from '../responses/problem.ts'

const UTF8 = new TextDecoder('utf-8', { fatal: true })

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

function parse(bytes: Buffer): unknown {
  try {
    return JSON.parse(UTF8.decode(bytes))
  } catch {
    throw bodyError(400, 'The body must be valid JSON in UTF-8')
  }
}

const bodyTooLong = (maxBytes: number): HttpError =>
  bodyError(413, `The body is longer than ${maxBytes} bytes (see the option maxBodyBytes)`)

const bodyError = (status: number, detail: string): HttpError =>
  new HttpError('ROLLCALL_HTTP_BODY', status, detail)
