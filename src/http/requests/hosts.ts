import { isIPv6 } from 'node:net'
import { isLoopback } from '../../base/this-host.ts'
import { printValue } from '../../base/validation.ts'
import { HttpError } from '../responses/problem.ts'

/**
 * Accepted `Host` names for a server that listens on this address. Undefined: any name, because other machines may reach the
 * server under names that it cannot know.
 */
export function defaultHosts(host: string): readonly string[] | undefined {
  const written = (isIPv6(host) ? `[${host}]` : host).toLowerCase()
  // The system also listens on spellings such as 127.0.0.01. Browsers send the normal one.
  const normal = URL.canParse(`http://${written}`) ? new URL(`http://${written}`).hostname : written
  return [host, normal].some(isLoopback)
    ? [...new Set(['localhost', '127.0.0.1', '[::1]', written, normal])]
    : undefined
}

/**
 * Throws `ROLLCALL_HTTP_FORBIDDEN` unless the `Host` header is one of `hosts`, with any port. This stops DNS rebinding: the
 * browser sends the attacker's domain name as `Host`, even when that name resolves to this machine.
 */
export function checkHost(host: string | undefined, hosts: readonly string[] | undefined): void {
  if (hosts === undefined) return
  const name = (host ?? '').toLowerCase().replace(/:\d*$/, '')
  if (hosts.some((each) => each === name || each === '*' || isBelow(name, each))) return
  throw new HttpError(
    'ROLLCALL_HTTP_FORBIDDEN',
    403,
    `The header Host is ${printValue(host ?? '')}: must be one of ${hosts.join(', ')} (see the option hosts)`,
  )
}

const isBelow = (name: string, pattern: string): boolean =>
  pattern.startsWith('*.') && name.endsWith(pattern.slice(1))
