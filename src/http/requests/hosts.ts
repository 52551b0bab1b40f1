import type { IncomingHttpHeaders } from 'node:http'
import { isIP } from 'node:net'
import { printValue } from '../../base/validation.ts'
import { HttpError } from '../responses/problem.ts'

/**
 * Throws `ROLLCALL_HTTP_FORBIDDEN` unless the `Host` header is `localhost`, an IP address or one of `hosts`, with any port. This
 * stops DNS rebinding: the browser sends the attacker's domain name as `Host`, even when that name resolves to this machine.
 */
export function checkHost(headers: IncomingHttpHeaders, hosts: readonly string[]): void {
  // HTTP/2 has :authority in place of Host.
  const host = String(headers[':authority'] ?? headers.host ?? '')
  const name = host.toLowerCase().replace(/:\d*$/, '')
  if (name === 'localhost' || isIP(name.replace(/^\[(.*)\]$/, '$1')) !== 0) return
  if (hosts.some((each) => each === name || each === '*' || isBelow(name, each))) return
  throw new HttpError(
    'ROLLCALL_HTTP_FORBIDDEN',
    403,
    `The header Host is ${printValue(host)}: must be localhost, an IP address or a name in the option hosts`,
  )
}

const isBelow = (name: string, pattern: string): boolean =>
  pattern.startsWith('*.') && name.endsWith(pattern.slice(1))
