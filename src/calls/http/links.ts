import { createHmac, randomBytes } from 'node:crypto'

/** Where an attempt went. */
export interface Destination {
  /** The origin of the instance. */
  readonly origin: string
  /** The path of its address. */
  readonly prefix: string
  /** Path and query, as the instance got them. */
  readonly path: string
  readonly servername: string | undefined
}

/** A URL in a header of a response. */
export interface Link {
  readonly url: URL
  /** Whether its text names a host. */
  readonly hasHost: boolean
  /** Whether it leads to the instance that answered. */
  readonly isOwn: boolean
  /** Path, query and fragment after the path of the instance's address. Undefined if it does not begin with that path. */
  readonly rest: string | undefined
}

/** Undefined if it is not an HTTP URL, or has credentials. */
export function readLink(text: string, { origin, prefix, path, servername }: Destination): Link | undefined {
  // Each character of a header is one byte.
  const ascii = text.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`)
  if (!URL.canParse(ascii, origin + path)) return undefined
  const url = new URL(ascii, origin + path)
  if (!/^https?:$/.test(url.protocol) || url.username !== '' || url.password !== '') return undefined
  const own = new URL(origin)
  // A server that believes `X-Forwarded-Proto` writes another scheme before its own port.
  const isOwnPort = url.port === own.port && (url.port !== '' || url.protocol === own.protocol)
  return {
    url,
    hasHost: /^\s*(?:https?:|[/\\]{2})/i.test(text),
    isOwn: isOwnPort && (url.hostname === own.hostname || url.hostname === servername),
    rest: url.pathname.startsWith(`${prefix}/`)
      ? url.href.slice(url.origin.length + prefix.length)
      : undefined,
  }
}

/** A path as a relative URL. With two slashes at its start, it would name a host. */
export const relativeUrl = (path: string): string => (path.startsWith('//') ? `/.${path}` : path)

/** Turns a `Location` that leads to the instance into a URL of the service, which has this origin. */
export function serviceLocation(text: string, destination: Destination, origin: string): string {
  const link = readLink(text, destination)
  if (link?.isOwn !== true) return text
  const { url, hasHost, rest } = link
  const path = rest ?? rootMark(url.pathname) + url.href.slice(url.origin.length)
  if (hasHost) return origin + path
  return destination.prefix === '' ? text : relativeUrl(path)
}

const ROOT = '/~root-'
let key: Buffer | undefined

/**
 * A first segment which says that this path begins at the root of the instance, and not at the path of its address. It is signed,
 * so a call can leave that path only to where an instance has sent it.
 */
const rootMark = (pathname: string): string =>
  ROOT +
  createHmac('sha256', (key ??= randomBytes(32)))
    .update(pathname)
    .digest('base64url')
    .slice(0, 22)

/** HTTP has no empty path. */
export const nonEmptyPath = (path: string): string => (/^(?:$|\?)/.test(path) ? `/${path}` : path)

/** The path that an instance gets for the path of a call. An empty one means the path of the address itself. */
export function pathAtInstance(path: string, prefix: string): string {
  if (!path.startsWith(ROOT)) return nonEmptyPath(prefix + path)
  const rest = path.slice(path.indexOf('/', 1))
  return path === rootMark(rest.split('?', 1)[0] ?? '') + rest ? rest : prefix + path
}
