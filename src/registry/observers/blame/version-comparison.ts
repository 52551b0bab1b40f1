import type { CallTracker } from '../../balance/call-tracker.ts'
import {
  MIN_FAILURES,
  type Failure,
  type FailureWindow,
  type FullTally,
  type Moment,
  type Tally,
} from '../../balance/failure-window.ts'
import { matchesOf, type Matches, type Matching } from '../../balance/matching.ts'
import { NO_CALLS, type Result, type VersionCalls } from '../../balance/version-calls.ts'
import { compareVersions } from '../../versions/version.ts'
import { asPeerOf, failsAlike, failsAll, isClearlyWorse, isWidespread } from './failure-rates.ts'

/** Failures within this time may be one burst of bad requests, which no other version had the chance to get. */
const BURST_MS = 1_000

/** A version whose calls fail, and a matching one that does better. */
export interface FailingVersion {
  readonly own: Tally
  readonly peer: Tally
  readonly peerVersion: string
}

export type Counted = Pick<CallTracker, 'recent' | 'pendingOf' | 'shareOf'>

/** One failed call, and what is known of its version. */
interface Case {
  readonly calls: VersionCalls
  readonly kind: Failure
  readonly window: FailureWindow
  /** See `Finding.overtakers`. */
  readonly overtakers: number
  readonly result: Result
}

/** Compares a version with the others that the lookup of a failed call matches. It changes nothing. */
export class VersionComparison {
  readonly #case: Case
  readonly #counted: Counted
  readonly #matches: Matches
  readonly #versions: ReadonlyMap<string, VersionCalls>

  constructor(failed: Case, matching: Matching, counted: Counted) {
    this.#case = failed
    this.#counted = counted
    this.#matches = matchesOf(matching)
    this.#versions = counted.recent.versionsOf(failed.calls.service)
  }

  /** Whether there are other versions, and all fail about as often. */
  get isShared(): boolean {
    const { window } = this.#case
    const peers = this.#peers(window.first)
    return peers.length > 0 && peers.every(({ peer }) => failsAlike(window, peer))
  }

  /** Whether a higher version fails at the same times. Then this one may get nothing but the bad requests. */
  get isFallback(): boolean {
    const { calls, kind, window } = this.#case
    return this.#peers(window.streakStart).some(
      ({ peer, peerVersion }) =>
        compareVersions(peerVersion, calls.version) > 0 &&
        (peer.failures >= window.streak / 2 ||
          (this.#versions.get(peerVersion)?.windows[kind]?.streak ?? 0) > 0),
    )
  }

  /** The proof that the version is at fault. The 4xx of a peer are no failures here, unless it has no other answer. */
  get proof(): FailingVersion | undefined {
    const { calls, window, result } = this.#case
    const isTotal = this.#failsAll
    const from = isTotal ? window.streakStart : window.first
    // The window leaves out repeated failures. But once its hash keys have left the version, no further ones may come.
    // If they fail at their new version too, they are at fault themselves.
    const isAvoided =
      result.key !== undefined &&
      this.#isAvoided &&
      this.#peers(from, false).every(({ peer }) => peer.failures < MIN_FAILURES)
    const own = isTotal ? streakOf(window) : isAvoided ? this.#tally(calls.version, from) : window
    if (own.failures + +isAvoided <= MIN_FAILURES || result.at - from.at < BURST_MS) return undefined
    // The time-outs of a short stall arrive when it is over, and the peer has only had calls since then.
    if (!isTotal && result.begun <= from.order) return undefined
    // If only one key fails, the key may be at fault. Then it proves nothing that a peer serves other keys.
    const key = result.key !== undefined && calls.failsOnly(result.key, from) ? result.key : undefined
    const better = this.#peers(from, false, key).find(
      ({ peer, peerVersion }) =>
        isClearlyWorse(own, isTotal ? peer : this.#atWorst(peer, peerVersion)) &&
        this.#versions.get(peerVersion)?.rejectsCallsOf(calls, result) !== true,
    )
    return better && (isTotal || this.#isWidespread) ? { own, ...better } : undefined
  }

  /** Less than a proof: the version fails all calls, and a lower one has failed none, perhaps for lack of calls. */
  get suspicion(): FailingVersion | undefined {
    const { calls, kind, window } = this.#case
    if (kind !== 'error' || !this.#failsAll) return undefined
    const own = streakOf(window)
    const lower = this.#peers(window.streakStart).find(
      ({ peer, peerVersion }) =>
        peer.failures === 0 &&
        compareVersions(peerVersion, calls.version) < 0 &&
        !this.#isUsualAt(peerVersion, own),
    )
    return lower && { own, ...lower }
  }

  get #failsAll(): boolean {
    const { calls, window, overtakers } = this.#case
    const instances = this.#matches.byVersion.get(calls.version)
    return instances !== undefined && failsAll(window.streak - overtakers, instances.length)
  }

  get #isAvoided(): boolean {
    const instances = this.#matches.byVersion.get(this.#case.calls.version)
    return instances?.every(({ id }) => this.#counted.shareOf(id) < 1) === true
  }

  get #isWidespread(): boolean {
    const { calls, window, result } = this.#case
    return isWidespread(window, this.#tally(calls.version, window.first, result.instance))
  }

  /** Whether the caller used to reach its time limit as often at this version. Then its calls are long polls. */
  #isUsualAt(version: string, own: Tally): boolean {
    const earlier = this.#versions.get(version)?.total('error') ?? NO_CALLS
    return this.#case.result.symptom === 'overdue' && earlier.failures > 0 && !isClearlyWorse(own, earlier)
  }

  /** A peer that has just taken over shows its successes before its time-outs. So beside a slow failure, its open calls count as failed. */
  #atWorst({ calls, failures }: Tally, version: string): Tally {
    const { order, begun } = this.#case.result
    const instances = this.#matches.byVersion.get(version) ?? []
    const open = instances.reduce((sum, { id }) => sum + this.#counted.pendingOf(id), 0)
    // No more of them can be too young to fail than calls have ended during the failed one.
    const young = Math.min(open, order - begun)
    return { calls: calls + young, failures: failures + young }
  }

  /** @param key - counts only the calls with this key */
  #peers(from: Moment, countsRejected = true, key?: string): Omit<FailingVersion, 'own'>[] {
    const { calls, kind } = this.#case
    const own = calls.total(kind)
    return this.#matches.versions
      .filter((other) => other !== calls.version)
      .map((peerVersion) => {
        const tally = this.#tally(peerVersion, from, undefined, key)
        return { peerVersion, peer: asPeerOf(own, countsRejected ? tally : { ...tally, rejected: 0 }) }
      })
  }

  #tally(version: string, from: Moment, except?: string, onlyKey?: string): FullTally {
    const { kind, result } = this.#case
    const counts = (id: string, key: string | undefined): boolean =>
      id !== except && this.#matches.ids.has(id) && (onlyKey === undefined || key === onlyKey)
    return this.#versions.get(version)?.tally(kind, from, result, counts) ?? NO_CALLS
  }
}

const streakOf = ({ streak }: FailureWindow): Tally => ({ calls: streak, failures: streak })
