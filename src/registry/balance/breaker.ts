import { isPaused, type CallRecord, type CallRecords } from './call-records.ts'
import type { FailedKeys } from './failed-keys.ts'
import { addFailure, addSuccess, addUncounted, type Failure, type FailureWindow } from './failure-window.ts'
import type { Matching } from './matching.ts'
import { pauseMsOf, type OutlierRules } from './outlier.ts'
import { Peers } from './peers.ts'
import type { RecentCalls } from './recent-calls.ts'
import { areAllWaiting, isOutage } from './streak-verdict.ts'
import type { Result, VersionCalls } from './version-calls.ts'

/** When an outage of all instances is over, only pauses above this length are ended early. Shorter ones end soon anyway. */
const SHORT_PAUSE_MS = 2_000

/** How much a failure says, after the earlier ones of its hash key. */
export interface KeyFailure {
  /** The key has failed just before, so this does not raise a rate of failures. */
  readonly isRepeat: boolean
  /** The key is in this instance's streak already. */
  readonly isInStreak: boolean
  /** The key is here because it failed elsewhere, so this says nothing about the version. */
  readonly hasMoved: boolean
}

const FIRST_FAILURE: KeyFailure = { isRepeat: false, isInStreak: false, hasMoved: false }

/**
 * The circuit breaker. It pauses an instance after a streak of `outlierErrors` failures.
 *
 * With `safeRollouts`, another instance must do better than that streak, and the breaker is half-open after the pause: one
 * call tests the instance, and the others avoid it until the response begins. A cancelled test is repeated. In gRPC and
 * with `acquire`, they avoid it until the test ends, so a long stream keeps it out for up to `maxOutlierBackoffMs`. A pause
 * ends early if the peers turn out to fail too, or to answer only with 4xx. After a failed test, it also lasts for some
 * calls: see `TrialLines`.
 *
 * A hash key has a streak of its own, and moves alone. It counts once in the streak of its instance. With few keys, a shared
 * outage can still move some for a moment.
 *
 * Calls that their caller gives up have their own streak. So aborted long polls move nothing while they end alike on all
 * instances. A call that reaches its caller's time limit counts as an error, so such polls can pause an instance by chance.
 */
export class Breaker {
  readonly #rules: OutlierRules
  readonly #records: CallRecords
  readonly #recent: RecentCalls
  readonly #keys: FailedKeys

  constructor(rules: OutlierRules, records: CallRecords, recent: RecentCalls, keys: FailedKeys) {
    this.#keys = keys
    this.#rules = rules
    this.#records = records
    this.#recent = recent
  }

  /** The instance works, so its pause ends. */
  close(record: CallRecord, matching: Matching): void {
    record.errors = record.pauses = 0
    this.#records.readmit(record)
    if (!record.isInOutage) return
    // All instances were failing, and this one works again, so the outage is over. The others are tested now. Otherwise
    // this one would get all calls until their long pauses end.
    this.#records.retest(matching.all(), ({ cause }) => cause !== undefined)
    record.isInOutage = false
  }

  /** The whole rule without `safeRollouts`. */
  countError(record: CallRecord, result: Result, matching: Matching): void {
    if (!isPaused(record) && ++record.errors >= this.#rules.outlierErrors)
      this.#open(record, this.#peersOf('error', record, result, matching))
  }

  /** Ends the streaks of the instance and of the hash key. */
  countSuccess(record: CallRecord, result: Result): void {
    addSuccess(record.windows, result)
    if (result.key !== undefined) this.#keys.succeeded(record.name, result.key, result)
  }

  /** Lengthens these streaks, and may move the key. Only with `safeRollouts`. */
  countFailure(
    record: CallRecord,
    calls: VersionCalls,
    kind: Failure,
    result: Result,
    matching: Matching,
  ): KeyFailure {
    if (!this.#rules.safeRollouts) return FIRST_FAILURE
    const ofKey = this.#failKey(record, calls, kind, result, matching) ?? FIRST_FAILURE
    const own = record.windows[kind]
    if (ofKey.isInStreak && own !== undefined) {
      addUncounted(own, result)
      this.#records.release(record)
    } else addFailure(record.windows, kind, result, ofKey.isRepeat)
    return ofKey
  }

  /** The rule with `safeRollouts`, after `countFailure` has lengthened the streak of the instance. */
  judge(record: CallRecord, kind: Failure, result: Result, matching: Matching): void {
    const own = record.windows[kind]
    if (own !== undefined && own.streak >= this.#rules.outlierErrors) {
      const peers = this.#peersOf(kind, record, result, matching)
      if (!peers.isStreakWorse(record, own)) this.#endPausesOfOutage(record, peers)
      else if (!isPaused(record)) this.#open(record, peers)
    }
    // A test call has failed, but the instance was not paused again. If it failed in another way than the calls that
    // caused the pause, for example because its caller cancelled it, it does not show whether those failures have
    // ended. Then another test is due.
    if (!isPaused(record) && record.halfOpen !== undefined)
      this.#records.readmit(record, record.cause === kind ? undefined : 'due')
  }

  /** Ends the pauses of other versions, if this one has taken over their calls and answers them only with 4xx. */
  reviewTakeover(record: CallRecord, result: Result, matching: Matching): void {
    const peers = this.#peersOf('error', record, result, matching)
    this.#records.retest(peers.rejectedBy(record.version), isPaused)
  }

  /**
   * The streak of this instance is no worse than the calls to its peers, so all fail alike, and pauses gain nothing.
   * They end, except those that began before the last call that this version served: such an instance has a fault of
   * its own.
   */
  #endPausesOfOutage(record: CallRecord, peers: Peers): void {
    if (peers.kind !== 'error') return
    const { lastUnfailed } = this.#recent.of(record.name, record.version)
    this.#records.retest(
      this.#records.paused > 0 ? peers.instances : [record],
      ({ cause, firstPausedAt }) => cause !== undefined && firstPausedAt > lastUnfailed,
    )
  }

  /** Undefined for a call without a key. */
  #failKey(
    record: CallRecord,
    calls: VersionCalls,
    kind: Failure,
    result: Result,
    matching: Matching,
  ): KeyFailure | undefined {
    const { key, instance } = result
    if (key === undefined) return undefined
    const last = this.#keys.lastFailureOf(record.name, key)
    const own = record.windows[kind]
    const ofKey = {
      isRepeat: last !== undefined || (key === calls.lastFailedKey && calls.hasOtherKeys(key)),
      isInStreak:
        last?.instance === instance &&
        own !== undefined &&
        own.streak > 0 &&
        last.order >= own.streakStart.order,
      hasMoved: this.#keys.avoidedBy(record.name, key)?.has(instance) === false,
    }
    calls.lastFailedKey = key
    // Moving a key helps only if its instance does worse than the others. So it stays while all instances fail. Calls
    // that were given up may be long polls without news: then it also stays if its instance has served other calls, or
    // if the calls to the others wait too.
    const mayMove = (window: FailureWindow): boolean => {
      const peers = this.#peersOf(kind, record, result, matching)
      const theirs = peers.since(window.marks[0])
      if (kind === 'error' && result.symptom !== 'overdue') return !isOutage(window, theirs)
      return (
        !peers.hasServed(record, window.streakStart) &&
        !areAllWaiting(theirs) &&
        peers.isStreakWorse(record, window)
      )
    }
    this.#keys.failed(record.name, key, kind, result, mayMove)
    return ofKey
  }

  #open(record: CallRecord, peers: Peers): void {
    const round = record.pauses++
    record.isInOutage =
      round > 0 && pauseMsOf(this.#rules, round) > SHORT_PAUSE_MS && !peers.hasAnyServed(record.pausedAt)
    this.#records.pause(record, peers.kind, round)
  }

  #peersOf(kind: Failure, { name }: CallRecord, result: Result, matching: Matching): Peers {
    return new Peers(kind, result, matching, this.#recent.versionsOf(name), this.#records.byId)
  }
}
