import type { Outliers } from '../balance/call-tracker.ts'
import { divide, isShifted, withoutZeroShare, type Part } from '../balance/shares.ts'
import { judge } from './query.ts'
import type { NodeView, Query, Verdict } from './query.ts'
import type { ServiceRecord } from '../state/service-record.ts'
import type { Instance } from '../api/types.ts'
import type { LookupError, LookupHit, LookupMiss } from '../api/lookups.ts'
import { compareVersions, versionOf } from '../versions/version.ts'

/** Both forms of a miss are prepared, so that a lookup allocates nothing. */
interface Miss {
  readonly usual: LookupMiss
  readonly degraded: LookupMiss
}

const miss = (error: LookupError): Miss => ({
  usual: Object.freeze({ ok: false, error, degraded: false }),
  degraded: Object.freeze({ ok: false, error, degraded: true }),
})

const missOf = ({ usual, degraded }: Miss, nodes: NodeView): LookupMiss =>
  nodes.isDegraded() ? degraded : usual

/** The miss to report, by the condition at which the best instance failed. The highest rank wins. */
const MISSES: Record<Exclude<Verdict, 'eligible'>, { readonly rank: number; readonly miss: Miss }> = {
  version: { rank: 1, miss: miss('noversion') },
  function: { rank: 2, miss: miss('nofunction') },
  node: { rank: 3, miss: miss('noinstance') },
  state: { rank: 3, miss: miss('noinstance') },
  capability: { rank: 3, miss: miss('noinstance') },
  metadata: { rank: 3, miss: miss('noinstance') },
  schema: { rank: 3, miss: miss('noinstance') },
}

/** The instances that a lookup chooses from. */
export interface Choice {
  readonly hits: readonly LookupHit[]
  /** Under a lever `shift`: the same instances in the same order, with their shares. */
  readonly parts: readonly Part<LookupHit>[] | undefined
  /** The lowest version that may get calls. Undefined when nothing matches. */
  readonly lowestVersion: string | undefined
}

/** A choice, and the answer when it has no instance. */
export interface Candidates extends Choice {
  readonly miss: LookupMiss
}

const NO_SERVICE = miss('noservice')

/** The answer for a name without instances. */
export const noCandidates = (nodes: NodeView): LookupMiss => missOf(NO_SERVICE, nodes)

/**
 * Finds the instances that match, and narrows them down by version, weight, outliers and zone. Instances on suspected nodes
 * count only when there are no others, of any version: an answer is more important than a newer version.
 *
 * @param tried - instances to leave out
 */
export function findCandidates(
  query: Query,
  record: ServiceRecord,
  nodes: NodeView,
  calls: Outliers,
  tried: readonly Pick<Instance, 'id'>[] = [],
): Candidates {
  const trusted: LookupHit[] = []
  const suspected: LookupHit[] = []
  const degraded = nodes.isDegraded()
  const needsAllVersions = query.versions === 'all' || query.minShare > 0 || record.entries.some(isShifted)
  let furthest = MISSES.version
  for (const [at, entry] of record.entries.entries()) {
    const { version } = entry.meta
    if (!needsAllVersions && !hasVersion(trusted[0], version)) break
    const verdict = judge(query, entry, versionOf(version), nodes)
    if (verdict !== 'eligible') {
      if (MISSES[verdict].rank > furthest.rank) furthest = MISSES[verdict]
      continue
    }
    const hit = record.hit(at, degraded)
    if (tried.some(({ id }) => id === hit.service.id)) continue
    if (nodes.suspicionOf(entry.node) === undefined) trusted.push(hit)
    else suspected.push(hit)
  }
  const { hits, parts, lowestVersion } = narrow(query, trusted.length > 0 ? trusted : suspected, calls)
  return { hits, parts, lowestVersion, miss: missOf(furthest.miss, nodes) }
}

/** Narrows matching instances down to those that get calls. They must be sorted, the highest version first. */
export function narrow(query: Query, hits: readonly LookupHit[], calls: Outliers): Choice {
  if (hits.some(({ service }) => isShifted(service))) return narrowShifted(query, hits, calls)
  const inUse = withVersions(query, hits)
  return { hits: choose(query, inUse, calls), parts: undefined, lowestVersion: inUse.at(-1)?.service.version }
}

/** Narrows each part down by itself. A part whose calls all fail loses its share. */
function narrowShifted(query: Query, hits: readonly LookupHit[], calls: Outliers): Choice {
  const usable = withoutOutliers(calls, withoutZeroShare(hits, instanceOf))
  const parts = divide(usable, instanceOf).map(({ items, share }) => ({
    items: choose(query, withVersions(query, items), calls),
    share,
  }))
  const chosen = parts.flatMap(({ items }) => items)
  const isChosen = new Set(chosen)
  const lowestVersion = hits.findLast((hit) => isChosen.has(hit))?.service.version
  return { hits: chosen, parts: parts.length > 1 ? parts : undefined, lowestVersion }
}

const instanceOf = ({ service }: LookupHit): Instance => service

/** Keeps the instances of the versions that get calls. They must be sorted, the highest version first. */
function withVersions({ versions, minShare }: Query, hits: readonly LookupHit[]): readonly LookupHit[] {
  if (versions === 'all') return hits
  const highest = hits.filter(({ service }) => hasVersion(hits[0], service.version))
  return highest.length / hits.length >= minShare ? highest : hits
}

/** True also without an instance. */
const hasVersion = (hit: LookupHit | undefined, version: string): boolean =>
  hit === undefined || compareVersions(hit.service.version, version) === 0

/** Narrows instances down: by weight first, then outliers, then zone. A condition that no instance meets is ignored. */
const choose = (query: Query, hits: readonly LookupHit[], calls: Outliers): readonly LookupHit[] =>
  inZone(query, withoutOutliers(calls, withWeight(query, hits)))

function withWeight({ balance }: Query, hits: readonly LookupHit[]): readonly LookupHit[] {
  if (balance !== 'weighted' && balance !== 'hash') return hits
  const weighty = hits.filter(({ service }) => service.weight > 0)
  return weighty.length > 0 ? weighty : hits
}

function withoutOutliers(calls: Outliers, hits: readonly LookupHit[]): readonly LookupHit[] {
  if (calls.outliers === 0) return hits
  const others = hits.filter(({ service }) => !calls.isOutlier(service.id))
  return others.length > 0 ? others : hits
}

function inZone({ zone, minZoneInstances }: Query, hits: readonly LookupHit[]): readonly LookupHit[] {
  if (zone === undefined) return hits
  const near = hits.filter(({ service }) => service.zone === zone)
  return near.length >= minZoneInstances ? near : hits
}

/** All matching instances of all versions, in the order of the record. */
export const findEligible = (query: Query, record: ServiceRecord, nodes: NodeView): Instance[] =>
  record.entries.flatMap((entry, at) =>
    judge(query, entry, versionOf(entry.meta.version), nodes) === 'eligible' ? [record.instance(at)] : [],
  )
