import type { IncomingHttpHeaders, IncomingMessage } from 'node:http'
import { isIPv6 } from 'node:net'
import { CLIENT_HEADERS, clientsIn } from '../../base/forwarded.ts'

/** They describe one connection, and not the message (RFC 9110, section 7.6.1). */
const HOP_BY_HOP: ReadonlySet<string> = new Set([
  'connection',
  'http2-settings',
  'keep-alive',
  'proxy-authenticate',
  'proxy-authorization',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
])

/** Headers with which a proxy tells about the client. Some servers read `_` as `-`. */
const FORWARDING = /^(?:forwarded|x[-_]forwarded(?:[-_].*)?|x[-_]real[-_]ip)$/

/** The headers that `Connection` names. They are for this connection only. */
function namedIn({ connection }: IncomingHttpHeaders): readonly string[] {
  if (connection === undefined || connection === 'keep-alive') return []
  return [connection].flat().flatMap((list) => list.toLowerCase().split(/\s*,\s*/))
}

/** Who sent a request, and to where. */
export interface Client {
  readonly address: string
  /** Whether it is a proxy whose forwarding headers are believed. */
  readonly isTrusted: boolean
  /** The host that it asked for. */
  readonly authority: string
  /** The start of the path that the route removes. */
  readonly prefix: string
}

/** The headers for the instance, as names and values in turn. They have no `Host`. */
export function requestHeaders(
  { rawHeaders, headers, httpVersion }: IncomingMessage,
  client: Client,
): string[] {
  const named = namedIn(headers)
  const own = forwardingHeaders(client.isTrusted ? headers : {}, client)
  // RFC 9110, section 7.6.3.
  const hop = `${httpVersion} rollcall`
  const passed = ['via', headers.via === undefined || named.includes('via') ? hop : `${headers.via}, ${hop}`]
  // Over HTTP/2, undici closes the connection if it gets one name in two spellings.
  const hasRepeats = rawHeaders.length > 2 * Object.keys(headers).length
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = rawHeaders[at] ?? ''
    const key = name.toLowerCase()
    // The server of the proxy has answered `Expect` itself.
    if (HOP_BY_HOP.has(key) || key === 'host' || key === 'expect' || key === 'via' || named.includes(key))
      continue
    if (FORWARDING.test(key) && (!client.isTrusted || key in own)) continue
    passed.push(hasRepeats ? key : name, rawHeaders[at + 1] ?? '')
  }
  for (const name in own) passed.push(name, own[name] ?? '')
  return passed
}

/** Adds this hop to what trusted proxies said. */
function forwardingHeaders(
  before: IncomingHttpHeaders,
  { address, authority, prefix }: Client,
): Record<string, string> {
  const earlier = (name: string): string | undefined => before[name]?.toString()
  const append = (name: string, value: string): string =>
    earlier(name) === undefined ? value : `${earlier(name)}, ${value}`
  // RFC 7239. `authority` has no quotes or spaces: `readTarget` has checked it.
  const node = isIPv6(address) ? `"[${address}]"` : address
  const own: Record<string, string> = {
    forwarded: append('forwarded', `for=${node};host="${authority}";proto=http`),
    'x-forwarded-for': append('x-forwarded-for', address),
    'x-forwarded-host': earlier('x-forwarded-host') ?? authority,
    'x-forwarded-proto': earlier('x-forwarded-proto') ?? 'http',
  }
  if (prefix !== '') own['x-forwarded-prefix'] = (earlier('x-forwarded-prefix') ?? '') + prefix
  return own
}

/** The address of the client: the last one in the forwarding headers that is no trusted proxy. */
export function clientAddress(
  headers: IncomingHttpHeaders,
  peer: string,
  isTrusted: (address: string) => boolean,
): string {
  if (!isTrusted(peer)) return peer
  const addresses = CLIENT_HEADERS.map((name) => clientsIn(headers, name)).find(({ length }) => length > 0)
  return addresses?.findLast((address) => !isTrusted(address)) ?? addresses?.[0] ?? peer
}

/** The headers of a response for the client. */
export function responseHeaders(headers: IncomingHttpHeaders): Record<string, string | string[]> {
  const named = namedIn(headers)
  const passed: Record<string, string | string[]> = {}
  // It comes first, because Node decodes its bytes again if it follows `Content-Length`.
  if (headers['content-disposition'] !== undefined && !named.includes('content-disposition'))
    passed['content-disposition'] = ''
  for (const [name, value] of Object.entries(headers)) {
    if (value !== undefined && !HOP_BY_HOP.has(name) && !named.includes(name)) passed[name] = value
  }
  return passed
}

/** Whether the body has a transfer coding that undici does not remove. Without that header, the client could not know of it. */
export const isStillEncoded = ({ 'transfer-encoding': codings }: IncomingHttpHeaders): boolean =>
  codings !== undefined && !/^(?:identity|chunked(?:\s*,\s*chunked)*)?\s*$/i.test([codings].flat().join())

export const offersWebSocket = ({ upgrade }: IncomingHttpHeaders): boolean =>
  /(?:^|,)\s*websocket\s*(?:,|$)/i.test([upgrade].flat().join())

/** The start line and the headers of a message, as they are sent. `pairs`: names and values in turn. */
export function messageHead(startLine: string, pairs: readonly string[]): Buffer {
  const lines = pairs.map((text, at) => (at % 2 === 0 ? `${text}: ` : `${text}\r\n`))
  return Buffer.from(`${startLine}\r\n${lines.join('')}\r\n`, 'latin1')
}
