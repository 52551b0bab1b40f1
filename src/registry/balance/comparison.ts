import type { Instance } from '../api/types.ts'
import { compareVersions, versionOf } from '../versions/version.ts'
import type { CallRecord } from './call-records.ts'
import {
  MIN_FAILURES,
  netRowOf,
  type Failure,
  type FullTally,
  type Moment,
  type Tally,
  type Trouble,
} from './trouble.ts'
import {
  asPeerOf,
  canTakeOver,
  failsAlike,
  failsAll,
  isClearlyWorse,
  isRowWorse,
  isVersionWorse,
  isWidespread,
  servesMore,
  type PeerCalls,
} from './verdict.ts'
import { OUTDATED_MS, type Rejections, type Result, type VersionCalls } from './version-calls.ts'

/** Failures within this time may be one burst of bad requests, which no other version had the chance to get. */
const BURST_MS = 1_000
/** A row is compared with a sample of so many instances, so that an outage of a large service stays cheap. */
const SAMPLED_PEERS = 50
const NO_CALLS: FullTally = { calls: 0, failures: 0, others: 0, rejected: 0 }

/** A version whose calls fail, and a matching one that does better. */
export interface FailingVersion {
  readonly own: Tally
  readonly peer: Tally
  readonly peerVersion: string
}

/** The lookup that chose the instance of a call. */
export interface Matching {
  /** `text` is its requirement. */
  readonly query: { readonly text: string | undefined; readonly versions: 'highest' | 'all' }
  /** All instances that it matches now, the highest version first. */
  all(): readonly Instance[]
}

type Subject = Pick<Instance, 'id' | 'version'>
type Records = ReadonlyMap<string, Readonly<CallRecord>>

interface Index {
  readonly versions: readonly string[]
  readonly ids: ReadonlySet<string>
  readonly byVersion: ReadonlyMap<string, readonly Instance[]>
}

/** A lookup returns the same list until its service changes. */
const indexes = new WeakMap<readonly Instance[], Index>()

function indexOf(instances: readonly Instance[]): Index {
  const known = indexes.get(instances)
  if (known !== undefined) return known
  const byVersion = new Map(instances.map(({ version }): [string, Instance[]] => [version, []]))
  for (const instance of instances) byVersion.get(instance.version)?.push(instance)
  const index = { ids: new Set(instances.map(({ id }) => id)), byVersion, versions: [...byVersion.keys()] }
  indexes.set(instances, index)
  return index
}

/** Collects the facts for the verdicts after one failed call. Only instances that its lookup matches are peers. It changes nothing. */
export class Comparison {
  readonly kind: Failure
  readonly instances: readonly Instance[]
  /** The highest first. */
  readonly versions: readonly string[]
  readonly #query: Matching['query']
  readonly #result: Result
  readonly #calls: ReadonlyMap<string, VersionCalls>
  readonly #records: Records
  readonly #index: Index

  constructor(
    kind: Failure,
    result: Result,
    matching: Matching,
    calls: ReadonlyMap<string, VersionCalls>,
    records: Records,
  ) {
    this.kind = kind
    this.#query = matching.query
    this.instances = matching.all()
    this.#index = indexOf(this.instances)
    this.versions = this.#index.versions
    this.#result = result
    this.#calls = calls
    this.#records = records
  }

  instancesOf(version: string): readonly Instance[] {
    return this.#index.byVersion.get(version) ?? []
  }

  troubleOf(version: string): Trouble | undefined {
    return this.#calls.get(version)?.troubles[this.kind]
  }

  /** Whether any peer does better than this row of failures. One is enough, because most instances may be broken. */
  isRowWorse(subject: Subject, own: Trouble): boolean {
    const peers = this.#sampledPeers()
    if (peers.length === 0) return this.kind === 'error'
    return peers.some(({ id, version }) => {
      const { pending = 0, troubles, timer } = this.#records.get(id) ?? {}
      if (timer !== undefined || this.rejectsCallsOf(version, subject.version)) return false
      const trouble = troubles?.[this.kind]
      const isOutdated = trouble !== undefined && this.#result.at - trouble.last.at > OUTDATED_MS
      if (!isOutdated && !isRowWorse(own, trouble && this.#withRepeats({ id, version }, trouble)))
        return false
      // A peer that holds long polls must have answered one.
      return this.kind === 'error' || pending === 0 || this.hasServed({ id, version }, own.rowStart)
    })
  }

  hasServed({ id, version }: Subject, since: Moment): boolean {
    const { calls, failures } = this.#tally(version, since, (other) => other === id)
    return calls > failures
  }

  rejectsCallsOf(peerVersion: string, version: string): boolean {
    const own = this.#calls.get(version)
    return own !== undefined && this.#calls.get(peerVersion)?.rejectsCallsOf(own, this.#result) === true
  }

  /** Whether any matching instance has served a call since the result with this order. */
  hasAnyServed(order: number): boolean {
    return this.versions.some((version) => {
      const { calls, failures } = this.#tally(version, { order }, (id) => this.#index.ids.has(id))
      return calls > failures
    })
  }

  /** What the calls to each peer have shown since a moment. */
  peersSince(since: Moment): PeerCalls[] {
    return this.#sampledPeers().map(({ id, version }) => ({
      ...this.#tally(version, since, (other) => other === id),
      version,
    }))
  }

  /** The instances of other versions that have served no call since a moment. */
  unproven(version: string, from: Moment): Instance[] {
    return this.#peers(version, from).flatMap(({ peer, peerVersion }) =>
      peer.calls === peer.failures ? this.instancesOf(peerVersion) : [],
    )
  }

  isWidespread(instance: Subject, ofVersion: Trouble): boolean {
    return ofVersion.avoidances > 0 || isWidespread(ofVersion, this.#siblings(instance, ofVersion))
  }

  /** Another major is no peer here, because it has another API. */
  isVersionWorse(version: string, own: Trouble): boolean {
    return this.#peers(version, own.first).some(
      ({ peer, peerVersion }) =>
        versionOf(peerVersion).major === versionOf(version).major &&
        isVersionWorse(own, peer, compareVersions(peerVersion, version) < 0) &&
        canTakeOver(own, this.instancesOf(version).length, this.#countUsable(peerVersion)),
    )
  }

  /**
   * Whether this instance gets calls only because of `safeRollouts`, and fails clearly more of them than a higher version. Any
   * other flaky instance keeps its calls, because its peers may have no room for them.
   */
  isWorseThanHigher(instance: Subject, own: Trouble): boolean {
    const { version } = instance
    // If its whole version is flaky, all its instances would be paused, one after the other.
    const isAlone = isClearlyWorse(own, this.#siblings(instance, own))
    return this.#higher(version, own.first).some(
      ({ calls, failures, rejected, usable }) =>
        isClearlyWorse(own, { calls, failures: failures + rejected }) &&
        (isAlone || canTakeOver(own, this.instancesOf(version).length, usable)),
    )
  }

  /** Whether a version answers only 4xx, while a higher one serves calls. */
  isObsolete(version: string, { first, count }: Rejections): boolean {
    return this.#higher(version, first).some((peer) => servesMore(peer, count))
  }

  /** Whether there are other versions, and all fail about as often. */
  isShared(version: string, own: Trouble): boolean {
    const peers = this.#peers(version, own.first)
    return peers.length > 0 && peers.every(({ peer }) => failsAlike(own, peer))
  }

  /** Whether a higher version fails at the same times. Then this one may get nothing but the bad requests. */
  isStandIn(version: string, { rowStart, failuresInRow }: Trouble): boolean {
    return this.#peers(version, rowStart).some(
      ({ peer, peerVersion }) =>
        compareVersions(peerVersion, version) > 0 &&
        (peer.failures >= failuresInRow / 2 || (this.troubleOf(peerVersion)?.failuresInRow ?? 0) > 0),
    )
  }

  /** The proof that the version of this instance is at fault. The 4xx of a peer are no failures here, unless it has no other answer. */
  proofAgainst(instance: Subject, trouble: Trouble): FailingVersion | undefined {
    const isTotal = this.#failsAll(instance.version, trouble)
    const [own, from] = isTotal ? [rowOf(trouble), trouble.rowStart] : [trouble, trouble.first]
    if (own.failures <= MIN_FAILURES || this.#result.at - from.at < BURST_MS) return undefined
    // The time-outs of a short stall arrive when it is over, and the peer has only had calls since then.
    if (!isTotal && this.#result.begun <= from.order) return undefined
    const better = this.#peers(instance.version, from, false).find(
      ({ peer, peerVersion }) =>
        isClearlyWorse(own, isTotal ? peer : this.#atWorst(peer, peerVersion)) &&
        !this.rejectsCallsOf(peerVersion, instance.version),
    )
    return better && (isTotal || this.isWidespread(instance, trouble)) ? { own, ...better } : undefined
  }

  /** Less than a proof: the version fails all calls, and a lower one has failed none, perhaps for lack of calls. */
  suspicionOf(version: string, trouble: Trouble): FailingVersion | undefined {
    if (this.kind !== 'error' || !this.#failsAll(version, trouble)) return undefined
    const own = rowOf(trouble)
    const lower = this.#peers(version, trouble.rowStart).find(
      ({ peer, peerVersion }) =>
        peer.failures === 0 &&
        compareVersions(peerVersion, version) < 0 &&
        !this.#isUsualAt(peerVersion, own),
    )
    return lower && { own, ...lower }
  }

  /** Whether the caller used to reach its time limit as often at this version. Then its calls are long polls. */
  #isUsualAt(version: string, own: Tally): boolean {
    const earlier = this.#calls.get(version)?.total('error') ?? NO_CALLS
    return this.#result.symptom === 'overdue' && earlier.failures > 0 && !isClearlyWorse(own, earlier)
  }

  /** A peer that has just taken over shows its successes before its time-outs. So beside a slow failure, its open calls count as failed. */
  #atWorst({ calls, failures }: Tally, version: string): Tally {
    const open = this.instancesOf(version).reduce(
      (sum, { id }) => sum + (this.#records.get(id)?.pending ?? 0),
      0,
    )
    // No more of them can be too young to fail than calls have ended during the failed one.
    const young = Math.min(open, this.#result.order - this.#result.begun)
    return { calls: calls + young, failures: failures + young }
  }

  /** The calls to each higher version that would get all calls without `safeRollouts`, and the number of its usable instances. */
  #higher(version: string, from: Moment): (FullTally & { readonly usable: number })[] {
    if (this.#query.versions === 'all') return []
    return this.versions
      .filter((other) => compareVersions(other, version) > 0)
      .map((other) => ({
        ...this.#tally(other, from, (id) => this.#index.ids.has(id)),
        usable: this.#countUsable(other),
      }))
      .filter(({ usable }) => usable > 0)
  }

  /** The repeated failures of a hash key are no reason to avoid an instance. But they do show that it is no better than another. */
  #withRepeats({ id, version }: Subject, trouble: Trouble): Trouble {
    if (this.#result.key === undefined) return trouble
    const { calls, failures } = this.#tally(version, trouble.first, (other) => other === id)
    return { ...trouble, calls, failures }
  }

  #sampledPeers(): Instance[] {
    const { instance, order } = this.#result
    const step = Math.ceil(this.instances.length / SAMPLED_PEERS)
    return this.instances.filter((peer, at) => (at + order) % step === 0 && peer.id !== instance)
  }

  #countUsable(version: string): number {
    return this.instancesOf(version).filter(
      ({ id, weight }) => weight > 0 && this.#records.get(id)?.timer === undefined,
    ).length
  }

  #failsAll(version: string, trouble: Trouble): boolean {
    const { length } = this.instancesOf(version)
    return length > 0 && failsAll(netRowOf(trouble), length)
  }

  #peers(version: string, from: Moment, countsRejected = true): Omit<FailingVersion, 'own'>[] {
    const own = this.#calls.get(version)?.total(this.kind) ?? NO_CALLS
    return this.versions
      .filter((other) => other !== version)
      .map((peerVersion) => {
        const tally = this.#tally(peerVersion, from, (id) => this.#index.ids.has(id))
        return { peerVersion, peer: asPeerOf(own, countsRejected ? tally : { ...tally, rejected: 0 }) }
      })
  }

  #siblings({ id, version }: Subject, { first }: Trouble): Tally {
    return this.#tally(version, first, (other) => other !== id && this.#index.ids.has(other))
  }

  #tally(version: string, from: Pick<Moment, 'order'>, counts: (instance: string) => boolean): FullTally {
    return this.#calls.get(version)?.tally(this.kind, from, this.#result, counts) ?? NO_CALLS
  }
}

const rowOf = ({ failuresInRow }: Trouble): Tally => ({ calls: failuresInRow, failures: failuresInRow })
