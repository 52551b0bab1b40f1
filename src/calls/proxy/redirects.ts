import { readLink, relativeUrl, type Destination } from '../http/links.ts'
import type { Route } from './route-table.ts'

/** The headers with a URL, each with what comes before that URL. */
const LINK_HEADERS = [
  ['location', /^/],
  ['content-location', /^/],
  ['refresh', /^[^;,]*[;,]\s*url\s*=\s*(?!['"\s])/i],
] as const

/**
 * Changes the URLs in these headers of a response, so that they lead through the proxy.
 *
 * @param authority - the host that the client asked for
 */
export function rewriteLinks(
  headers: Record<string, string | string[]>,
  call: { readonly destination: Destination },
  route: Route,
  authority: string,
): void {
  for (const [name, before] of LINK_HEADERS) {
    const value = headers[name]
    if (typeof value !== 'string') continue
    const [start] = before.exec(value) ?? []
    if (start !== undefined)
      headers[name] = start + linkForClient(value.slice(start.length), call.destination, route, authority)
  }
}

/** The result names no host, because only the client knows the scheme and the port with which it came. */
function linkForClient(text: string, destination: Destination, route: Route, authority: string): string {
  const link = readLink(text, destination)
  if (link === undefined) return text
  const { url, hasHost, isOwn } = link
  const stripped = route.stripPath ? route.path : ''
  // Only the path of a route that is stripped leads to the path of the address itself.
  const isBase = stripped !== '' && url.pathname === destination.prefix
  const rest = isBase ? url.search + url.hash : link.rest
  if (rest === undefined) return text
  const front = `${url.protocol}//${authority}`
  const isFront = route.preserveHost && URL.canParse(front) && new URL(front).origin === url.origin
  if (hasHost && !isFront) return isOwn ? relativeUrl(stripped + rest) : text
  if (stripped === '' && destination.prefix === '') return text
  // An instance that reads `X-Forwarded-Prefix` has put the prefix back itself.
  const hasPrefix = rest.startsWith(stripped) && '/?#'.includes(rest.charAt(stripped.length))
  const path = hasPrefix && (hasHost || text.startsWith('/')) ? rest : stripped + rest
  return hasHost ? url.origin + path : relativeUrl(path)
}
