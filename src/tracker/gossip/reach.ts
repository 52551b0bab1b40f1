import type { Membership } from '../../core/membership.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

/**
 * How well this node reaches the others. `all`: each is a neighbour. `any`: it needs only some, and can dial whom it likes.
 * `some`: it depends on certain nodes, such as a hub or the gateway of a site. A firewall shows that by refusing or
 * dropping dials. A dial that is accepted and then times out shows only load, which more gossip would make worse.
 */
export type Reach = 'all' | 'any' | 'some'

/** A node with fewer neighbours is probably still joining, like those that started with it. A beat with few forwarders misses most of them. */
export const ENOUGH_NEIGHBOURS = 3

export function reachOf({ transport }: ResolvedTrackerOptions, membership: Membership): Reach {
  const isUp = (node: string): boolean => membership.get(node)?.status === 'up'
  const neighbours = transport.neighbours().filter(isUp).length
  if (neighbours === membership.upCount) return 'all'
  if (neighbours < ENOUGH_NEIGHBOURS) return 'some'
  // A custom transport has no `links`. There, a failing dial that is not merely slow is the only sign of a firewall.
  const blocked =
    transport.links?.blockedPeers() ??
    (transport.dials?.() ?? []).filter(({ isSlow }) => isSlow !== true).map(({ where }) => where)
  return blocked.some(isUp) ? 'some' : 'any'
}
