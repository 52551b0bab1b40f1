import type { Membership } from '../../core/membership.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

/**
 * How well this node reaches the others. `all`: each is a neighbour. `any`: it needs only some, and can dial whom it likes.
 * `some`: it depends on certain nodes, such as a hub or the gateway of a site.
 */
export type Reach = 'all' | 'any' | 'some'

export function reachOf({ transport }: ResolvedTrackerOptions, membership: Membership): Reach {
  const isUp = (node: string): boolean => membership.get(node)?.status === 'up'
  if (transport.neighbours().filter(isUp).length === membership.upCount) return 'all'
  return transport.dials?.().some(({ where }) => isUp(where)) === true ? 'some' : 'any'
}
