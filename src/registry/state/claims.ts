import { isRecord } from '../../base/validation.ts'
import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { RegistryNode } from '../api/node.ts'
import { instanceId } from '../definition/instance.ts'

/** Topic of the holds in the tracker. The key of an entry is the key that is held. */
export const HOLD_TOPIC = '$hold'

/** Topic of the rosters, which each service that uses holds has. The key of an entry is the name of the service. */
export const ROSTER_TOPIC = '$roster'

/** A hold as all nodes see it, until its release. */
export interface Claim {
  readonly service: string
  readonly key: string
  readonly node: NodeId
  /** Id of the instance. */
  readonly instance: string
  /** Ms since the epoch, on the clock of its node. */
  readonly since: number
  readonly isMovable: boolean
  /** Its holder was told to end. It still excludes others, but gets no calls, and evicts no other holder. */
  readonly isEnding: boolean
}

/** The claims to a key on nodes that are up. There are several only until two holders have met, and the winner is the first: the oldest that is not ending. */
export type ClaimsOf = (service: string, key: string) => readonly Claim[]

export const NO_CLAIMS: readonly Claim[] = []

/** The tracker has the only copy of the claims, so a node that never holds a key has no work with them. */
export const claimsIn =
  ({ tracker, has }: Pick<RegistryNode, 'tracker' | 'has'>): ClaimsOf =>
  (service, key) => {
    if (!has(HOLD_TOPIC, key)) return NO_CLAIMS
    const claims: Claim[] = []
    for (const entry of tracker.getByKey(HOLD_TOPIC, key)) {
      const claim = readClaim(entry)
      if (claim?.service === service) claims.push(claim)
    }
    return claims.length < 2
      ? claims
      : claims.sort(
          (a, b) =>
            Number(a.isEnding) - Number(b.isEnding) ||
            a.since - b.since ||
            (a.instance < b.instance ? -1 : 1),
        )
  }

/** The claims to the keys of one service, or of all. Cost: proportional to the holds of the cluster. */
export const allClaims = (tracker: RegistryNode['tracker'], service?: string): Claim[] =>
  tracker
    .list(HOLD_TOPIC)
    .filter(({ meta }) => service === undefined || (isRecord(meta) && meta['service'] === service))
    .flatMap((entry) => readClaim(entry) ?? [])

/** The number of claims to the keys of a service, by the id of their instance. Unlike `allClaims`, it makes no object for each. */
export function countClaims(tracker: RegistryNode['tracker'], service: string): Map<string, number> {
  const byNode = new Map<NodeId, Map<number, { readonly id: string; count: number }>>()
  for (const { node, incarnation, meta } of tracker.list(HOLD_TOPIC)) {
    const ref = isRecord(meta) && meta['service'] === service ? meta['ref'] : undefined
    if (typeof ref !== 'number') continue
    const byRef = byNode.getOrInsertComputed(node, () => new Map())
    byRef.getOrInsertComputed(ref, () => ({ id: instanceId({ node, incarnation, ref }), count: 0 })).count++
  }
  return new Map(
    byNode.values().flatMap((byRef) => byRef.values().map(({ id, count }) => [id, count] as const)),
  )
}

/** Undefined if the entry is not valid. */
function readClaim({ node, incarnation, key, meta }: Entry<Json>): Claim | undefined {
  const { service, ref, since, movable, ending } = isRecord(meta) ? meta : {}
  if (typeof service !== 'string' || typeof ref !== 'number' || typeof since !== 'number') return undefined
  const instance = instanceId({ node, incarnation, ref })
  return { service, key, node, instance, since, isMovable: movable === true, isEnding: ending === true }
}
