import { isIPv6 } from 'node:net'
import { printValue } from '../../tracker/validation.ts'
import { HttpError } from '../responses/problem.ts'

/**
 * Accepted `Host` names for a server that listens on this address. Undefined: any name, because other machines may reach the
 * server under names that it cannot know.
 */
export function defaultHosts(host: string): readonly string[] | undefined {
  return isLoopback(host)
    ? [...new Set(['localhost', '127.0.0.1', '[::1]', isIPv6(host) ? `[${host}]` : host])]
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

/** Whether only this machine can reach the address. */
const isLoopback = (host: string): boolean =>
  host === 'localhost' || host === '::1' || /^127\.\d+\.\d+\.\d+$/.test(host)
