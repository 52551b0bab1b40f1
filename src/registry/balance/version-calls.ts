import type { ViewedCalls } from '../../tracker/views/types.ts'
import type { CallSymptom } from '../api/lookups.ts'
import { ownerOf } from '../definition/instance.ts'
import {
  addFailure,
  addSuccess,
  FAILURES,
  MIN_FAILURES,
  netRowOf,
  noTroubles,
  WINDOW,
  type Failure,
  type Moment,
  type FullTally,
  type Troubles,
} from './trouble.ts'
import { failsAll, isUnusual } from './verdict.ts'

/** A peer that has had no call for so long may have recovered, so its failures no longer excuse those of others. */
export const OUTDATED_MS = 30_000
/** A view shows calls of this age. It exceeds the default of the longest back-off, so an avoided version stays in it. */
const VIEWED_MS = 300_000
/** A shorter row of failures may be the requests of one user, between which the version serves the others. */
const BROKEN_ROW = 25
/** A flood of failures causes only so many comparisons in each period. */
const COMPARISONS = { atMost: 32, periodMs: 100 }

export interface Result extends Moment {
  readonly instance: string
  /** The key of the balance `hash`. */
  readonly key: string | undefined
  /** `rejected`: a 4xx. It is no failure, but does not show that the instance is better than another. */
  readonly kind: Failure | 'ok' | 'rejected'
  readonly symptom: CallSymptom | undefined
}

export interface Rejections {
  readonly first: Moment
  /** Each hash key counts once, because a 404 may be the right answer for one user. */
  count: number
  readonly keys: Set<string>
  avoidances: number
}

const isFailure = (kind: Result['kind']): kind is Failure => kind === 'error' || kind === 'abandoned'

/** Whether the call failed as it would at a frozen or lost process. */
export const isUnanswered = ({ kind, symptom }: Result): boolean =>
  isFailure(kind) && symptom !== 'server-error'

/** The latest calls of this process to one version of a service. It keeps at most `WINDOW` results. */
export class VersionCalls {
  readonly service: string
  readonly version: string
  troubles: Troubles = noTroubles()
  /** Its 4xx answers since the last success, and how often it was avoided for them. */
  rejections: Rejections | undefined
  hasSucceeded = false
  /** The order of the last call that did not fail. */
  lastUnfailed = -1
  /** The highest `begun` of a call that has succeeded. */
  lastBegunSuccess = -1
  lastFailedKey: string | undefined
  hasCallWithoutRequirement = false
  isReported = false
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

  add(result: Result): void {
    const oldest = this.#results[this.#count % WINDOW]
    if (oldest !== undefined) this.#kinds[oldest.kind]--
    this.#kinds[result.kind]++
    this.#results[this.#count++ % WINDOW] = result
    this.hasSucceeded ||= result.kind === 'ok'
    if (result.kind === 'ok') this.rejections = undefined
    else if (result.kind === 'rejected') this.#reject(result)
    if (isFailure(result.kind)) return
    this.lastUnfailed = result.order
    this.lastBegunSuccess = Math.max(this.lastBegunSuccess, result.begun)
  }

  #reject(result: Result): void {
    const rejections = (this.rejections ??= { first: result, count: 0, keys: new Set(), avoidances: 0 })
    const { key } = result
    if (key !== undefined && rejections.keys.has(key)) return
    if (key !== undefined && rejections.keys.size < WINDOW) rejections.keys.add(key)
    rejections.count++
  }

  hasOtherKeys(key: string): boolean {
    return this.#results.some((result) => result.key !== key)
  }

  /** Takes back the calls that a node has not answered, and counts the other results again. */
  excuse(node: string): void {
    if (this.#kinds.error + this.#kinds.abandoned === 0) return
    const kept = this.#results.filter((result) => !isUnanswered(result) || ownerOf(result.instance) !== node)
    if (kept.length === this.#results.length) return
    const before = this.troubles
    const failing = new Set<string>()
    this.troubles = noTroubles()
    this.#results = []
    this.#count = 0
    this.rejections = undefined
    this.#kinds = { ok: 0, rejected: 0, error: 0, abandoned: 0 }
    for (const result of kept.sort((a, b) => a.order - b.order)) {
      const { kind, instance } = result
      this.add(result)
      if (isFailure(kind)) {
        addFailure(this.troubles, kind, result, failing.has(instance))
        failing.add(instance)
      } else {
        addSuccess(this.troubles, result)
        failing.delete(instance)
      }
    }
    for (const kind of FAILURES) {
      const [was, left] = [before[kind], this.troubles[kind]]
      if (was === undefined || left === undefined) continue
      // A verdict stands if the other nodes give enough reason for it.
      if (was.blame === 'excused' || left.failuresInRow >= MIN_FAILURES || isUnusual(left))
        Object.assign(left, { blame: was.blame, avoidances: was.avoidances })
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

  /** The calls to some instances between two moments. */
  tally(
    kind: Failure,
    from: Pick<Moment, 'order'>,
    now: Moment,
    counts: (instance: string) => boolean,
  ): FullTally {
    const tally = { calls: 0, failures: 0, others: 0, rejected: 0 }
    if (this.#isOutdated(now)) return tally
    for (let age = 0; ; age++) {
      const result = this.latest(age)
      if (result === undefined || result.order < from.order) return tally
      if (!counts(result.instance)) continue
      if (result.kind === kind) tally.failures++
      if (result.kind === 'rejected') tally.rejected++
      if (result.kind === kind || result.kind === 'ok' || result.kind === 'rejected') tally.calls++
      else tally.others++
    }
  }

  /** The successes that began after this call, and ended before it. */
  countOvertakers({ begun }: Moment): number {
    if (this.lastBegunSuccess <= begun) return 0
    return this.#results.filter((each) => each.begun > begun && !isFailure(each.kind)).length
  }

  /** Whether it answers nothing but 4xx, while the other version has no errors, or serves some calls between them. */
  rejectsCallsOf(other: VersionCalls, now: Moment): boolean {
    const { ok, rejected } = this.#kinds
    const { error } = other.troubles
    const mayServe = error === undefined || (other.#kinds.ok > 0 && error.failuresInRow < BROKEN_ROW)
    return ok === 0 && rejected >= MIN_FAILURES && mayServe && !this.#isOutdated(now)
  }

  /** The last result has the age 0. */
  latest(age: number): Result | undefined {
    return age < this.#results.length ? this.#results[(this.#count - 1 - age) % WINDOW] : undefined
  }

  /** Whether the errors since a moment are time limits of the caller, but for a few. */
  #isMostlyOverdue(since: Moment): boolean {
    const errors = this.#results.filter(({ kind, order }) => kind === 'error' && order >= since.order)
    const others = errors.filter(({ symptom }) => symptom !== 'overdue').length
    return others < Math.min(MIN_FAILURES, errors.length)
  }

  /** Trying a broken version again costs a call, so with rare calls it must be rare too. */
  #isOutdated({ at, order }: Moment): boolean {
    const last = this.latest(0)
    return last === undefined || (at - last.at > OUTDATED_MS && order - last.order > WINDOW)
  }

  view(now: number, instances: number): ViewedCalls {
    const { service, version, troubles } = this
    const recent = this.#results.filter(({ at }) => now - at <= VIEWED_MS)
    const count = (wanted: Failure): number => recent.filter(({ kind }) => kind === wanted).length
    const failing = FAILURES.some((kind) => {
      const trouble = troubles[kind]
      if (trouble === undefined || trouble.blame === 'excused') return false
      if (trouble.blame === 'proven') return trouble.failuresInRow > 0 || trouble.failures >= MIN_FAILURES
      // Without another version to compare, calls that reach a time limit of their caller may be long polls.
      const mayBePolls = trouble.blame !== 'suspected' && this.#isMostlyOverdue(trouble.rowStart)
      return kind === 'error' && !mayBePolls && failsAll(netRowOf(trouble), instances)
    })
    return {
      service,
      version,
      calls: recent.length,
      failures: count('error'),
      abandoned: count('abandoned'),
      failing,
    }
  }
}
