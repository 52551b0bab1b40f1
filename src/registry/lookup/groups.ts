import type { Instance } from '../api/types.ts'
import { SERVICE_DEFAULTS } from '../definition/definition.ts'
import { instanceId, type ServiceEntry } from '../definition/instance.ts'
import type { Outliers } from '../balance/call-tracker.ts'
import { divide, hasOwnShare, isShifted, withoutZeroShare, type Part } from '../balance/lever-shares.ts'
import type { NodeView } from '../state/node-states.ts'
import { compareVersions, versionOf } from '../versions/version.ts'
import { isAboutReach, judge, usesWeights, type Query, type Verdict } from './query.ts'

/** All that a lookup asks about an instance. */
export interface Traits extends Pick<Instance, 'version' | 'levers'> {
  /** Equal for instances that a lookup treats alike. */
  readonly key: string
  readonly verdict: Verdict
  readonly isTrusted: boolean
  readonly hasWeight: boolean
  readonly isOutlier: boolean
  /** It is in the zone of the query. */
  readonly isNear: boolean
}

/** The instances of a service that have the same traits. */
export interface Group extends Traits {
  readonly size: number
  /** The sum of their `millionthsOf`. */
  readonly weight: bigint
}

export function traitsOf(query: Query, entry: ServiceEntry, nodes: NodeView, calls: Outliers): Traits {
  const { version, weight = SERVICE_DEFAULTS.weight, zone } = entry.meta
  const { isAgreed } = query
  const judged = judge(query, entry, versionOf(version), nodes)
  const verdict = isAgreed && isAboutReach(judged) ? 'eligible' : judged
  const matches = verdict === 'eligible'
  const isTrusted = matches && (isAgreed || nodes.suspicionOf(entry.node) === undefined)
  const hasWeight = weight > 0
  const isOutlier = matches && !isAgreed && calls.outliers > 0 && calls.isOutlier(instanceId(entry))
  const isNear = zone === query.zone
  const levers = entry.levers?.filter(({ shift }) => shift !== undefined) ?? NO_MARKS
  const flags = +isTrusted + 2 * +hasWeight + 4 * +isOutlier + 8 * +isNear
  const key = matches ? `${flags} ${version} ${levers.map(({ id }) => id).join()}` : verdict
  return { key, verdict, version, levers, isTrusted, hasWeight, isOutlier, isNear }
}

/** The weight as a whole number, so that a sum stays exact through any number of changes. */
export const millionthsOf = ({ meta: { weight = SERVICE_DEFAULTS.weight } }: ServiceEntry): bigint =>
  BigInt(Math.round(weight * 1_000_000))

const NO_MARKS: NonNullable<Instance['levers']> = []

export const sizeOf = (groups: readonly Group[]): number => groups.reduce((sum, { size }) => sum + size, 0)

/** All matching groups, as one part. */
export const allMatching = (groups: readonly Group[]): readonly Part<Group>[] =>
  asPart(groups.filter(matches))

/**
 * Narrows the matching groups down to those that get calls: by weight, version, outliers and zone. Instances on suspected
 * nodes count only when there are no others, of any version: an answer is more important than a newer version.
 */
export function narrow(query: Query, groups: readonly Group[]): readonly Part<Group>[] {
  const usable = usableOf(query, groups)
  if (!usable.some(isShifted)) return asPart(choose(query, withVersions(query, usable)))
  // Each part is narrowed down by itself. A part whose calls all fail loses its share.
  return divide(withoutOutliers(usable), itself).map(({ items, share }) => ({
    items: choose(query, withVersions(query, usesWeights(query) ? withWeight(items) : items)),
    share,
  }))
}

/** The lowest version that may get calls, without a lever `shift`. Undefined when nothing matches. */
export const lowestVersionOf = (query: Query, groups: readonly Group[]): string | undefined =>
  withVersions(query, usableOf(query, groups)).at(-1)?.version

const matches = ({ verdict }: Group): boolean => verdict === 'eligible'
const itself = (group: Group): Group => group
const asPart = (items: readonly Group[]): Part<Group>[] => (items.length === 0 ? [] : [{ items, share: 1 }])

/** Highest version first. */
function usableOf(query: Query, groups: readonly Group[]): readonly Group[] {
  const trusted = prefer(groups.filter(matches), ({ isTrusted }) => isTrusted)
  const wanted = withoutZeroShare(trusted, itself)
  const weighted = usesWeights(query) ? withWeight(wanted) : wanted
  return wanted
    .filter((group) => weighted.includes(group) || hasOwnShare(group))
    .toSorted((a, b) => compareVersions(b.version, a.version))
}

/**
 * Keeps the versions that get calls. The groups must be sorted, the highest version first. With `skipsUnusable`, only
 * instances that can take calls make their version the highest one, and count towards its share.
 */
function withVersions(
  { versions, minShare, skipsUnusable }: Query,
  groups: readonly Group[],
): readonly Group[] {
  const counted = skipsUnusable ? withoutOutliers(withWeight(groups)) : groups
  const [first] = counted
  if (versions === 'all' || first === undefined) return groups
  const isHighest = ({ version }: Group): boolean => compareVersions(first.version, version) === 0
  const remaining = groups.slice(groups.findIndex(isHighest))
  return shareOf(counted.filter(isHighest), remaining) >= minShare ? remaining.filter(isHighest) : remaining
}

/** By weight. If no instance has any, they count as equal, as in the balancers. */
function shareOf(part: readonly Group[], all: readonly Group[]): number {
  const weightOf = (groups: readonly Group[]): number =>
    Number(groups.reduce((sum, { weight }) => sum + weight, 0n))
  const total = weightOf(all)
  return total === 0 ? sizeOf(part) / sizeOf(all) : weightOf(part) / total
}

/** Narrows groups down: by outliers first, then by zone. */
function choose(query: Query, groups: readonly Group[]): readonly Group[] {
  const { zone, minZoneInstances } = query
  const usable = withoutOutliers(groups)
  return zone === undefined ? usable : prefer(usable, ({ isNear }) => isNear, minZoneInstances)
}

const withWeight = (groups: readonly Group[]): readonly Group[] =>
  prefer(groups, ({ hasWeight }) => hasWeight)

const withoutOutliers = (groups: readonly Group[]): readonly Group[] =>
  prefer(groups, ({ isOutlier }) => !isOutlier)

/** A condition that fewer than `min` instances meet is ignored. */
function prefer(groups: readonly Group[], condition: (group: Group) => boolean, min = 1): readonly Group[] {
  const preferred = groups.filter(condition)
  return sizeOf(preferred) >= min ? preferred : groups
}
