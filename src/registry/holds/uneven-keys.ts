import type { NodeId } from '../../core/frame.ts'
import type { RegistryNode } from '../api/node.ts'
import { allClaims, ROSTER_TOPIC, type Claim } from '../state/claims.ts'
import { KeyMap, type KeyMapParts } from './key-map.ts'
import { readRosters } from './rosters.ts'

/** Younger holds and instances may still be part of a rollout, ms. */
const SETTLED_MS = 120_000
/** A few jobs that stay with the first worker do no harm. */
const LEAST_MISSING_KEYS = 5

/** A service in which an instance holds at most half of the keys that the hash gives it. */
export interface UnevenKeys {
  readonly service: string
  /** Those that are furthest from their share come first. */
  readonly instances: readonly { readonly node: NodeId; readonly held: number; readonly share: number }[]
}

type Parts = KeyMapParts & Pick<RegistryNode, 'tracker' | 'clock'>

export const findUnevenKeys = (parts: Parts): UnevenKeys[] =>
  [...Map.groupBy(allClaims(parts.tracker), ({ service }) => service)].flatMap(
    ([service, claims]) => judge(parts, service, claims) ?? [],
  )

function judge(parts: Parts, service: string, claims: readonly Claim[]): UnevenKeys | undefined {
  const { tracker, clock, index } = parts
  const settledAt = clock.wallNow() - SETTLED_MS
  const map = new KeyMap(parts, service, [...(index.get(service)?.entries ?? [])])
  const rosters = readRosters(tracker.getByKey(ROSTER_TOPIC, service))
  const byHolder = Map.groupBy(claims, ({ instance }) => map.ready.get(instance))
  const byOwner = Map.groupBy(claims, ({ key }) => map.ownerOf(key))
  const instances = [...map.ready].map(([id, entry]) => {
    const [held, share] = [byHolder.get(entry)?.length ?? 0, byOwner.get(entry) ?? []]
    const missing = share.filter(({ instance, since }) => instance !== id && since <= settledAt).length
    const roster = rosters.get(entry.node)
    // An instance within its `observeMs` gets only a sample of its keys on purpose.
    const isSettled =
      (roster?.since ?? entry.meta.registeredAt ?? 0) <= settledAt &&
      roster?.observed?.includes(entry.ref) !== true
    const isShort = isSettled && missing >= LEAST_MISSING_KEYS && 2 * held <= share.length
    return { node: entry.node, held, share: share.length, isShort }
  })
  if (!instances.some(({ isShort }) => isShort)) return undefined
  return {
    service,
    instances: instances.sort((a, b) => Math.abs(b.held - b.share) - Math.abs(a.held - a.share)),
  }
}
