/** The parts of the address of an instance. */
export interface Endpoint {
  /** Without the colon. `http` for an address of the form `host:port`. */
  readonly scheme: string
  /** A name or an IP address, without brackets. */
  readonly host: string
  readonly port: number
  /** `host:port`, with brackets around an IPv6 address. */
  readonly authority: string
  /** Without a slash at its end. '' if the address has no path. */
  readonly path: string
}

const DEFAULT_PORTS: Readonly<Record<string, number>> = { 'http:': 80, 'https:': 443, 'ws:': 80, 'wss:': 443 }

/** Splits a valid address. Undefined if there is none, or if it has no host or no port. */
export function endpointOf(address: string | undefined): Endpoint | undefined {
  if (address === undefined) return undefined
  const {
    protocol,
    hostname,
    port: given,
    pathname,
  } = new URL(address.includes('://') ? address : `http://${address}`)
  const port = given === '' ? DEFAULT_PORTS[protocol] : Number(given)
  if (hostname === '' || port === undefined) return undefined
  return {
    scheme: protocol.slice(0, -1),
    host: hostname.replace(/^\[(.*)\]$/, '$1'),
    port,
    authority: `${hostname}:${port}`,
    path: pathname.replace(/\/$/, ''),
  }
}

/** The origin for HTTP requests, such as `http://10.0.0.7:4000`. Undefined for any other protocol. */
export const httpOriginOf = ({ scheme, authority }: Endpoint): string | undefined =>
  scheme === 'http' || scheme === 'https' ? `${scheme}://${authority}` : undefined
