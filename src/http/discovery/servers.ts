import { endpointOf, type Endpoint } from '../../registry/definition/address.ts'
import { divide, hasOwnShare, isShifted, withoutZeroShare } from '../../registry/balance/lever-shares.ts'
import type { Instance } from '../../registry/api/types.ts'

/** An instance as a load balancer needs it. */
export interface Server {
  readonly instance: Instance
  readonly endpoint: Endpoint
  /** A whole number from 1 to 1,000. Other tools do not accept fractions. */
  readonly weight: number
}

const MAX_WEIGHT = 1_000

/** The instances of one service that have a usable address. As in a lookup, weight 0 counts only if all have it. */
export function serversOf(
  instances: readonly Instance[],
  isUsable: (endpoint: Endpoint) => boolean,
): Server[] {
  const declared = instances.flatMap((instance) => {
    const endpoint = endpointOf(instance.address)
    return endpoint !== undefined && isUsable(endpoint)
      ? [{ instance, endpoint, weight: instance.weight }]
      : []
  })
  const usable = declared.some(({ instance }) => isShifted(instance)) ? shifted(declared) : declared
  const highest = usable.reduce((max, { weight }) => Math.max(max, weight), 0)
  if (highest === 0) return usable.map((server) => ({ ...server, weight: 1 }))
  const isWhole = highest <= MAX_WEIGHT && usable.every(({ weight }) => Number.isInteger(weight))
  const scaled = (weight: number): number =>
    isWhole ? weight : Math.max(1, Math.round((weight / highest) * MAX_WEIGHT))
  return usable
    .filter(({ weight }) => weight > 0)
    .map((server) => ({ ...server, weight: scaled(server.weight) }))
}

/** Replaces the weights, so that each part of a lever `shift` gets its share. */
function shifted(servers: readonly Server[]): Server[] {
  const wanted = withoutZeroShare(servers, ({ instance }) => instance)
  const hasAnyWeight = wanted.some(({ weight }) => weight > 0)
  const used = wanted.filter(({ instance, weight }) => weight > 0 || !hasAnyWeight || hasOwnShare(instance))
  return divide(used, ({ instance }) => instance).flatMap(({ items, share }) => {
    const total = items.reduce((sum, { weight }) => sum + weight, 0)
    return items.map((server) => ({
      ...server,
      weight: share * (total === 0 ? 1 / items.length : server.weight / total),
    }))
  })
}
