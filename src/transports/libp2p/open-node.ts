import { RollcallError } from '../../base/errors.ts'
import { isLoopback } from '../../base/this-host.ts'
import { checkOption } from '../../base/validation.ts'
import type { PortRange } from './addresses.ts'
import type { Libp2pTransportOptions } from './options.ts'

/**
 * Throws `ROLLCALL_INVALID_OPTION` if strangers on other hosts could join, and the options do not say that this is meant.
 * One check at the start is enough, because `reload` can replace `secret` and `allow`, but cannot remove them.
 *
 * @param listen - with IP addresses, because a name does not show whether it is loopback
 */
export function refuseOpenNode(
  listen: readonly PortRange[],
  { secret, allow, allowAnyone = false }: Libp2pTransportOptions,
): void {
  checkOption(typeof allowAnyone === 'boolean', 'allowAnyone', allowAnyone, 'must be true or false')
  if (secret !== undefined || allow !== undefined || allowAnyone) return
  const open = listen.find(({ host }) => !isLoopback(host))
  if (open === undefined) return
  throw new RollcallError(
    'ROLLCALL_INVALID_OPTION',
    `This node would listen on ${open.host.includes(':') ? `[${open.host}]` : open.host}:${open.port} without a secret, so everyone who reaches it could join, read all entries ` +
      'and offer any service. Set the option secret (ROLLCALL_SECRET_FILE, --secret-file), or the option allow. If an open ' +
      'cluster is meant, set the option allowAnyone (ROLLCALL_ALLOW_ANYONE=true, --allow-anyone)',
  )
}
