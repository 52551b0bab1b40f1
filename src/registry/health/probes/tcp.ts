import { once } from 'node:events'
import { connect } from 'node:net'
import { argumentError, checkKeys } from '../../../base/validation.ts'
import type { Check } from '../types.ts'

export interface TcpTarget {
  /** Host name or IP address. */
  readonly host: string
  readonly port: number
}

const HOST_AND_PORT = /^(?:\[(?<ip6>[\da-f:.]+)\]|(?<host>[^\s:/?#@[\]]+)):(?<port>\d{1,5})$/iu

/**
 * Creates a check that passes when the target accepts a TCP connection. It closes the connection at once.
 *
 * Throws `ROLLCALL_INVALID_ARGUMENT`.
 *
 * @param target - `host:port` (an IPv6 address in brackets: `[::1]:3000`), or an object
 *
 * @example
 * registry.register(service, { health: { readiness: tcpProbe('localhost:3000') } })
 */
export function tcpProbe(target: string | TcpTarget): Check {
  if (typeof target !== 'string') checkKeys('The target', target, ['host', 'port'])
  const { host, port } = typeof target === 'string' ? parse(target) : target
  if (typeof host !== 'string' || host === '')
    throw argumentError('The host', host, 'must be a host name or an IP address')
  if (!Number.isInteger(port) || port < 1 || port > 65_535) {
    throw argumentError('The port', port, 'must be a whole number from 1 to 65535')
  }
  return async (signal) => {
    const socket = connect({ host, port, signal })
    try {
      await once(socket, 'connect')
    } finally {
      socket.destroy()
    }
  }
}

function parse(target: string): TcpTarget {
  const { ip6, host = ip6, port } = HOST_AND_PORT.exec(target)?.groups ?? {}
  if (host === undefined)
    throw argumentError('The target', target, 'must be host:port, for example localhost:3000')
  return { host, port: Number(port) }
}
