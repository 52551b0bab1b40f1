import { kindOf } from '../../../base/this-host.ts'
import { endpointOf } from '../addresses.ts'

/**
 * Whether this node may dial an address that another node told. An address of a special kind is allowed only if this
 * node advertises one of the same kind: then the whole cluster is on one machine or link.
 */
export function mayDial(host: string, advertised: readonly string[]): boolean {
  const kind = kindOf(host)
  return kind === 'normal' || advertised.some((address) => kindOf(endpointOf(address)?.host ?? '') === kind)
}

/**
 * Like `mayDial`, for a name.
 *
 * @param found - the IP addresses to which it leads now
 */
export function mayDialName(host: string, found: readonly string[], advertised: readonly string[]): boolean {
  // On one machine, the name of the machine may lead to loopback, for this node as well.
  if (advertised.some((address) => endpointOf(address)?.host === host)) return true
  return found.every((address) => mayDial(address, advertised))
}
