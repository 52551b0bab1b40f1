import { RollcallError } from '../../base/errors.ts'
import { isLoopback } from '../../base/this-host.ts'
import { checkOption } from '../../base/validation.ts'
import type { PortRange } from './addresses.ts'
import type { FromLibp2pOptions, Libp2pTransportOptions, ResolvedMesh } from './options.ts'
import { configuredAddressesOf, hasProtector } from './stack/internals/components.ts'
import type { NodeLike } from './stack/libp2p-node.ts'

/**
 * Throws `ROLLCALL_INVALID_OPTION` if strangers on other hosts could join, and the options do not say that this is meant.
 * One check at the start is enough, because `reload` can replace `secret` and `allow`, but cannot remove them.
 *
 * @param listen - with IP addresses, because a name does not show whether it is loopback
 */
export function refuseOpenNode(
  listen: readonly PortRange[],
  { advertise }: ResolvedMesh,
  { secret, allow, allowAnyone }: Libp2pTransportOptions,
): void {
  if (allowsAnyone(allowAnyone) || secret !== undefined || allow !== undefined) return
  const advice =
    'Set the option secret (ROLLCALL_SECRET_FILE, --secret-file), or the option allow. If an open cluster is meant, set the ' +
    'option allowAnyone (ROLLCALL_ALLOW_ANYONE=true, --allow-anyone)'
  const open = listen.find(({ host }) => !isLoopback(host))
  if (open !== undefined)
    throw refusal(`listen on ${open.host.includes(':') ? `[${open.host}]` : open.host}:${open.port}`, advice)
  const advertised = advertise.flat().find(isBeyondLoopback)
  if (advertised !== undefined) throw refusal(`advertise ${advertised}`, advice)
}

/** As `refuseOpenNode`, for a libp2p node of the caller, which may not have started yet. */
export function refuseOpenBorrowedNode(
  node: NodeLike,
  { advertise }: ResolvedMesh,
  { allowAnyone }: FromLibp2pOptions,
): void {
  if (allowsAnyone(allowAnyone) || hasProtector(node)) return
  const open = [...configuredAddressesOf(node), ...advertise.flat()].map(String).find(isBeyondLoopback)
  if (open === undefined) return
  throw refusal(
    `be reachable at ${open}`,
    'Give your libp2p node the option connectionProtector. If an open cluster is meant, or if a connectionGater keeps ' +
      'strangers out, give fromLibp2p the option allowAnyone',
  )
}

function allowsAnyone(allowAnyone = false): boolean {
  checkOption(typeof allowAnyone === 'boolean', 'allowAnyone', allowAnyone, 'must be true or false')
  return allowAnyone
}

/** Every name but `localhost` counts as beyond loopback, because other hosts may resolve it differently. So does a relay. */
function isBeyondLoopback(multiaddr: string): boolean {
  const [, protocol, host = ''] = multiaddr.split('/')
  if (protocol === 'unix' || protocol === 'memory') return false
  return !isLoopback(host) || multiaddr.includes('/p2p-circuit')
}

const refusal = (action: string, advice: string): RollcallError =>
  new RollcallError(
    'ROLLCALL_INVALID_OPTION',
    `This node would ${action} without a secret, so everyone who reaches it could join, read all entries and offer any service. ${advice}`,
  )
