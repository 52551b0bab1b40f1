import type { IncomingMessage } from 'node:http'
import { HttpError } from '../../http/responses/problem.ts'

/** What a client asks for. */
export interface RequestTarget {
  /** As the client wrote it, perhaps with a port. '' if it named none. */
  readonly authority: string
  /** In lower case, without the port. */
  readonly host: string
  /** Path and query. */
  readonly path: string
}

const AUTHORITY = /^(?:([\w.-]{0,253}?)\.?|(\[[\da-f:.]+\]))(?::\d{1,5})?$/i
/** `..` as a segment, in every spelling that some server decodes. */
const PARENT_SEGMENT = /(?:[/\\]|%2f|%5c)(?:\.|%2e){2}(?:$|[/\\;#]|%2f|%5c)/i

export const requestError = (status: number, detail: string): HttpError =>
  new HttpError('ROLLCALL_PROXY_REQUEST', status, detail)

/** Refuses requests that a server behind the proxy could understand differently. Throws `ROLLCALL_PROXY_REQUEST`. */
export function readTarget({ url = '', headers, rawHeaders, httpVersion }: IncomingMessage): RequestTarget {
  const encoding = headers['transfer-encoding']
  if (encoding !== undefined && (encoding.toLowerCase() !== 'chunked' || httpVersion === '1.0'))
    throw requestError(400, 'Transfer-Encoding must be chunked, and needs HTTP/1.1')
  const hosts = rawHeaders.filter(
    (text, at) => at % 2 === 0 && text.length === 4 && text.toLowerCase() === 'host',
  )
  if (hosts.length > 1) throw requestError(400, 'The request must have one Host header')

  // The host of an absolute URL replaces the header (RFC 9112, section 3.2.2).
  const [, authority = headers.host ?? '', rest = url] = /^https?:\/\/([^/?]*)(.*)$/i.exec(url) ?? []
  const path = rest === url || rest.startsWith('/') ? rest : `/${rest}`
  const match = AUTHORITY.exec(authority)
  if (match === null) throw requestError(400, 'The host is not valid')
  if (!path.startsWith('/') || PARENT_SEGMENT.test(path.split('?', 1)[0] ?? ''))
    throw requestError(400, 'The path must begin with /, and must not contain ..')
  return { authority, host: (match[1] ?? match[2] ?? '').toLowerCase(), path }
}
