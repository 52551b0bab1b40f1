import { isLoopback } from './base/this-host.ts'
import type { CreateTrackerOptions } from './create-options.ts'
import { parseAddress } from './transports/libp2p/addresses.ts'

/**
 * If strangers on other hosts can join and the options do not say that this is meant: the address, and what to do.
 * Throws `ROLLCALL_INVALID_ADDRESS`.
 */
export function describeOpenCluster({
  listen,
  secret,
  allow,
  allowAnyone,
}: CreateTrackerOptions): string | undefined {
  if (secret !== undefined || allow !== undefined || allowAnyone === true) return undefined
  const open = [listen]
    .flat()
    .find((address) => typeof address === 'string' && !isLoopback(parseAddress(address).host))
  if (open === undefined) return undefined
  return (
    `${open} without a secret, so everyone who reaches it can join, and offer any service. Set the option secret ` +
    '(ROLLCALL_SECRET_FILE, or --secret-file of an agent), or the option allow. If this is meant, set the option allowAnyone'
  )
}
