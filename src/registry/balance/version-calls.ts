import type { CallSymptom } from '../api/lookups.ts'
import { ownerOf } from '../definition/instance.ts'
import {
  addFailure,
  addSuccess,
  MIN_FAILURES,
  noWindows,
  WINDOW,
  type Failure,
  type FailureWindows,
  type FullTally,
  type Moment,
} from './failure-window.ts'

/** A peer that has had no call for so long may have recovered, so its failures no longer excuse those of others. */
export const OUTDATED_MS = 30_000
/** A shorter streak may be the requests of one user, between which the version serves the others. */
const BROKEN_STREAK = 25
/** A flood of failures causes only so many comparisons in each period. */
const COMPARISONS = { atMost: 32, periodMs: 100 }

export const NO_CALLS: FullTally = { calls: 0, failures: 0, others: 0, rejected: 0 }

export interface Result extends Moment {
  readonly instance: string
  /** The key of the balances `hash` and `owner`. */
  readonly key: string | undefined
  /** `rejected`: a 4xx. It is no failure, but does not show that the instance is better than another. */
  readonly kind: Failure | 'ok' | 'rejected'
  readonly symptom: CallSymptom | undefined
}

export const isFailure = (kind: Result['kind']): kind is Failure => kind === 'error' || kind === 'abandoned'

/** Whether the call failed as it would at a frozen or lost process. */
export const isUnanswered = ({ kind, symptom }: Result): boolean =>
  isFailure(kind) && symptom !== 'server-error'

/** The latest calls of this process to one version of a service. It keeps at most `WINDOW` results. */
export class VersionCalls {
  readonly service: string
  readonly version: string
  windows: FailureWindows = noWindows()
  hasSucceeded = false
  /** The order of the last call that did not fail. */
  lastUnfailed = -1
  lastFailedKey: string | undefined
  hasCallWithoutRequirement = false
  /** A limit of `RecentCalls` has pushed it out. */
  isDropped = false
  /** A ring. */
  #results: Result[] = []
  #count = 0
  #kinds = { ok: 0, rejected: 0, error: 0, abandoned: 0 }
  #period = { start: -Infinity, comparisons: 0 }

  constructor(service: string, version: string) {
    this.service = service
    this.version = version
  }

  /** In no particular order. */
  get results(): readonly Result[] {
    return this.#results
  }

  add(result: Result): void {
    const oldest = this.#results[this.#count % WINDOW]
    // Mostly one success replaces another, which changes no count.
    if (oldest?.kind !== result.kind) {
      if (oldest !== undefined) this.#kinds[oldest.kind]--
      this.#kinds[result.kind]++
    }
    this.#results[this.#count++ % WINDOW] = result
    this.hasSucceeded ||= result.kind === 'ok'
    if (!isFailure(result.kind)) this.lastUnfailed = result.order
  }

  hasOtherKeys(key: string): boolean {
    return this.#results.some((result) => result.key !== key)
  }

  /** Takes back the calls that a node has not answered, and counts the other results again, in new `windows`. */
  excuse(node: string): void {
    if (this.#kinds.error + this.#kinds.abandoned === 0) return
    const kept = this.#results.filter((result) => !isUnanswered(result) || ownerOf(result.instance) !== node)
    if (kept.length === this.#results.length) return
    const failing = new Set<string>()
    this.windows = noWindows()
    this.#results = []
    this.#count = 0
    this.#kinds = { ok: 0, rejected: 0, error: 0, abandoned: 0 }
    for (const result of kept.sort((a, b) => a.order - b.order)) {
      const { kind, instance } = result
      this.add(result)
      if (isFailure(kind)) {
        addFailure(this.windows, kind, result, failing.has(instance))
        failing.add(instance)
      } else {
        addSuccess(this.windows, result)
        failing.delete(instance)
      }
    }
  }

  takeComparison({ at }: Moment): boolean {
    if (at - this.#period.start >= COMPARISONS.periodMs) this.#period = { start: at, comparisons: 0 }
    return this.#period.comparisons++ < COMPARISONS.atMost
  }

  total(kind: Failure): FullTally {
    const { ok, rejected, error, abandoned, [kind]: failures } = this.#kinds
    return { calls: ok + rejected + failures, failures, rejected, others: error + abandoned - failures }
  }

  /** Whether all its failures since a moment had this key. */
  failsOnly(key: string, from: Moment): boolean {
    return this.#results.every((each) => each.key === key || each.order < from.order || !isFailure(each.kind))
  }

  /** The calls to some instances between two moments. */
  tally(
    kind: Failure,
    from: Pick<Moment, 'order'>,
    now: Moment,
    counts: (instance: string, key: string | undefined) => boolean,
  ): FullTally {
    const tally = { calls: 0, failures: 0, others: 0, rejected: 0 }
    if (this.#isOutdated(now)) return tally
    for (let age = 0; ; age++) {
      const result = this.#latest(age)
      if (result === undefined || result.order < from.order) return tally
      if (!counts(result.instance, result.key)) continue
      if (result.kind === kind) tally.failures++
      if (result.kind === 'rejected') tally.rejected++
      if (result.kind === kind || result.kind === 'ok' || result.kind === 'rejected') tally.calls++
      else tally.others++
    }
  }

  /** Whether it answers nothing but 4xx, while the other version has no errors, or serves some calls between them. */
  rejectsCallsOf(other: VersionCalls, now: Moment): boolean {
    const { ok, rejected } = this.#kinds
    const { error } = other.windows
    const mayServe = error === undefined || (other.#kinds.ok > 0 && error.streak < BROKEN_STREAK)
    return ok === 0 && rejected >= MIN_FAILURES && mayServe && !this.#isOutdated(now)
  }

  /** The last result has the age 0. */
  #latest(age: number): Result | undefined {
    return age < this.#results.length ? this.#results[(this.#count - 1 - age) % WINDOW] : undefined
  }

  /** Trying a broken version again costs a call, so with rare calls it must be rare too. */
  #isOutdated({ at, order }: Moment): boolean {
    const last = this.#latest(0)
    return last === undefined || (at - last.at > OUTDATED_MS && order - last.order > WINDOW)
  }
}
