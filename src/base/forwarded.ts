import type { IncomingHttpHeaders } from 'node:http'

/** The headers in which a proxy names its client. */
export const CLIENT_HEADERS = ['x-forwarded-for', 'forwarded', 'x-real-ip'] as const

/**
 * The clients that one such header names, the earliest first. Each is an IP address, or another text such as `unknown`.
 *
 * Quotes do not hide a separator. Otherwise a client could send an open quote, and so hide what a proxy appends.
 */
export function clientsIn(headers: IncomingHttpHeaders, name: (typeof CLIENT_HEADERS)[number]): string[] {
  const text = headers[name]?.toString() ?? ''
  const nodes = text
    .split(name === 'forwarded' ? /[,;]/ : ',')
    .flatMap((part) => (name === 'forwarded' ? (/^\s*for=(.*)/i.exec(part)?.[1] ?? []) : part))
  return nodes.map(addressOf).filter((address) => address !== '')
}

/** Removes quotes, brackets and the port, which changes with each connection. */
function addressOf(node: string): string {
  const text = node.replaceAll('"', '').trim().toLowerCase()
  const [, bracketed, beforePort] = /^\[(.*)\]|^([^:]*):[^:]*$/.exec(text) ?? []
  return withoutMapping(bracketed ?? beforePort ?? text)
}

/** A server that listens on `::` sees an IPv4 address as a part of an IPv6 address. */
export const withoutMapping = (address: string): string => address.replace(/^::ffff:(?=\d+\.)/, '')
