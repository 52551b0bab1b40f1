import type { Instance } from '../api/types.ts'
import { compareVersions, versionOf } from '../versions/version.ts'
import type { CallRecord } from './call-records.ts'
import { matchesOf, type Matching } from './matching.ts'
import {
  addTo,
  expectedRate,
  FAULTS,
  highestRate,
  lowestRate,
  noCounts,
  rateIn,
  shareFor,
  type Counts,
  type Fault,
} from './share-formula.ts'

/** A version keeps its calls if each instance of another one would have to serve over so many times as much as its own do. */
const MAX_LOAD_FACTOR = 3

/** An instance that has had calls. */
interface Member {
  readonly record: CallRecord
  readonly seen: Counts
  readonly blamed: Counts
  readonly isPeer: boolean
  readonly latestMs: number
}

/** The matching instances of one version. Its peers are those that could take more calls, and their counts are added up. */
interface Version {
  readonly version: string
  readonly size: number
  readonly members: Member[]
  /** The sum of `blamed`. */
  readonly blamed: Counts
  readonly peers: Counts
  peerCount: number
  /** The response times of the peers, each multiplied by its calls. */
  latestMs: number
  usualMs: number
  timedCalls: number
}

type Times = Pick<Version, 'latestMs' | 'usualMs'>
type RecordOf = (id: string) => CallRecord | undefined

/**
 * Computes the shares below 1 among the instances that one lookup matches. It changes nothing. Cost: one pass over them.
 *
 * An instance is compared with the rest of its version and with each other version, and the best of these decides. It is not
 * compared with single instances, because the best of many is mostly the luckiest.
 *
 * @param minFaults - fewer faults begin no reduction
 */
export function planShares(
  matching: Matching,
  recordOf: RecordOf,
  minFaults: number,
): [CallRecord, number][] {
  const versions = [...matchesOf(matching).byVersion].map(([version, instances]) =>
    sumUp(version, instances, recordOf),
  )
  // With `first`, a peer that takes over gets no more calls than the instance before it had.
  const times = matching.query.balance === 'first' ? undefined : timesOf(versions)
  const shares: [CallRecord, number][] = []
  for (const own of versions) {
    for (const fault of FAULTS) {
      if (own.blamed[fault] === 0) continue
      const common = withoutWorst(own, fault)
      const others = versions.filter(
        (other) => isComparable(other, own, fault, matching) && canCarry(other, own, rateIn(common, fault)),
      )
      const bestRateFor = (counts: Counts): number =>
        Math.min(1, ...others.map(({ peers }) => expectedRate(peers, counts, fault)))
      const bestForCommon = bestRateFor(common)
      for (const member of own.members) {
        const { record, blamed } = member
        const isReduced = record.reduction !== undefined
        // The counts fade, so 4.6 faults may be five.
        const isEnough = (counts: Counts): boolean => isReduced || Math.round(counts[fault]) >= minFaults
        // A whole version that is as slow as its peers shows that their load is not the cause. One instance may just be small.
        const slowdown = slowdownOf(times, 0)
        const beyondOwn = slowdownOf(times, member.latestMs)
        let share = 1
        if (isEnough(blamed)) {
          const best = Math.min(bestRateFor(blamed), siblingsRate(own, member, fault))
          share = shareFor(
            lowestRate(blamed, fault, isReduced),
            best,
            hasSiblings(own, member) ? slowdown : beyondOwn,
          )
        }
        // The faults of its version show sooner than its own. They count as far as its own results allow.
        if (bestForCommon < 1 && isEnough(common)) {
          const rate = Math.min(lowestRate(common, fault, isReduced), highestRate(blamed, fault))
          share = Math.min(share, shareFor(rate, bestForCommon, beyondOwn))
        }
        if (share < 1) shares.push([record, share])
      }
    }
  }
  return shares
}

function sumUp(version: string, instances: readonly Instance[], recordOf: RecordOf): Version {
  const sums: Version = {
    version,
    size: instances.length,
    members: [],
    blamed: noCounts(),
    peers: noCounts(),
    peerCount: 0,
    latestMs: 0,
    usualMs: 0,
    timedCalls: 0,
  }
  for (const { id, weight } of instances) {
    const record = recordOf(id)
    const isPeer = weight > 0 && record?.timer === undefined && record?.reduction === undefined
    if (isPeer) sums.peerCount++
    if (record?.counts === undefined) continue
    const { seen, blamed, times } = record.counts
    sums.members.push({ record, seen, blamed, isPeer, latestMs: times.latestMs })
    addTo(sums.blamed, blamed)
    if (!isPeer) continue
    addTo(sums.peers, seen)
    sums.latestMs += seen.calls * times.latestMs
    sums.usualMs += seen.calls * times.usualMs
    if (times.usualMs > 0) sums.timedCalls += seen.calls
  }
  return sums
}

/** The mean response times of all peers. Undefined if none was timed. */
function timesOf(versions: readonly Version[]): Times | undefined {
  const total = (of: (version: Version) => number): number =>
    versions.reduce((sum, each) => sum + of(each), 0)
  const calls = total(({ timedCalls }) => timedCalls)
  if (calls === 0) return undefined
  return {
    latestMs: total(({ latestMs }) => latestMs) / calls,
    usualMs: total(({ usualMs }) => usualMs) / calls,
  }
}

const slowdownOf = (times: Times | undefined, atLeastMs: number): number =>
  times === undefined ? 1 : times.latestMs / Math.max(times.usualMs, atLeastMs)

const hasSiblings = ({ peerCount }: Version, { isPeer }: Member): boolean => peerCount > +isPeer

/** The counts of a version if its worst instance had no more faults than the next one. So one bad host does not make a bad release. */
function withoutWorst(version: Version, fault: Fault): Counts {
  let [most, second] = [0, 0]
  for (const { blamed } of version.members) {
    second = Math.max(second, Math.min(most, blamed[fault]))
    most = Math.max(most, blamed[fault])
  }
  return { ...version.blamed, [fault]: version.blamed[fault] - most + second }
}

/** 1 if the rest of its version is no alternative. */
function siblingsRate(version: Version, member: Member, fault: Fault): number {
  if (fault === 'rejected' || !hasSiblings(version, member)) return 1
  const [{ peers }, { seen, blamed, isPeer }] = [version, member]
  return expectedRate(isPeer ? addTo({ ...peers }, seen, -1) : peers, blamed, fault)
}

/**
 * A lower major has another API, so it takes no calls from a higher one. A 4xx counts only against a lower version, and only if
 * the program has not asked for all versions: it may lack a route that callers already use.
 */
function isComparable(other: Version, own: Version, fault: Fault, { query }: Matching): boolean {
  if (other === own) return false
  const isHigher = compareVersions(other.version, own.version) > 0
  if (fault === 'rejected') return isHigher && !query.asksForAll
  return isHigher || versionOf(other.version).major === versionOf(own.version).major
}

const canCarry = ({ peerCount }: Version, { size }: Version, rate: number): boolean =>
  peerCount > 0 && size * (1 - rate) <= MAX_LOAD_FACTOR * peerCount
