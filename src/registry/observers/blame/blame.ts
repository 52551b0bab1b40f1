import type { ViewedCalls } from '../../../tracker/views/types.ts'
import type { CallListener } from '../../balance/call-listener.ts'
import {
  FAILURES,
  MIN_FAILURES,
  rateOf,
  type Failure,
  type FailureWindow,
  type FailureWindows,
  type Moment,
} from '../../balance/failure-window.ts'
import type { Matching } from '../../balance/matching.ts'
import type { OutlierRules } from '../../balance/outlier.ts'
import { isFailure, isUnanswered, type Result, type VersionCalls } from '../../balance/version-calls.ts'
import { ownerOf } from '../../definition/instance.ts'
import { versionOf } from '../../versions/version.ts'
import { failsAll, isUnusual } from './failure-rates.ts'
import { VersionComparison, type Counted, type FailingVersion } from './version-comparison.ts'

/** A view shows calls of this age. It exceeds the default of the longest back-off, so an avoided version stays in it. */
const VIEWED_MS = 300_000

/** @param lacksOption - whether the caller is known to have turned `safeRollouts` off */
export const adviceOnFailingVersion = (lacksOption: boolean): string =>
  `Stop the rollout, and read the log of this version${lacksOption ? '. Unless the option safeRollouts is false, calls go to a better version while one runs' : ''}`

interface CallWarnings {
  /** Called once for a version. */
  failingVersion(service: string, version: string, failing: FailingVersion, advice: string): void
  /** Called once for a service. */
  mixedMajors(service: string, versions: readonly string[]): void
}

/** What the failures in one window say about their version. */
interface Finding {
  /**
   * `proven`: by a comparison. `suspected`: it fails all calls, and a lower version has not. `excused`: it only gets the calls
   * that a higher version fails too.
   */
  verdict: 'proven' | 'suspected' | 'excused' | undefined
  /**
   * The successes that began after the first call of the streak, and ended before it. They are taken off the streak: when the
   * calls have moved to another version, only the time-outs are left to end, which does not mean that all calls fail.
   */
  overtakers: number
  /** The streak that they belong to. */
  streakStart: Moment | undefined
  last: { readonly result: Result; readonly matching: Matching } | undefined
}

/** Decides which version the log and the doctor name as failing. It only reads the counts of calls, so it moves no call. */
export class Blame implements CallListener {
  readonly #counted: Counted
  readonly #rules: OutlierRules
  readonly #warnings: CallWarnings
  readonly #silenceOf: (node: string) => number
  readonly #findings = new WeakMap<FailureWindow, Finding>()
  /** The versions and the services that have had their warning. */
  readonly #warned = new WeakSet<object>()

  /** @param silenceOf - the time since a node was last heard, ms */
  constructor(
    counted: Counted,
    rules: OutlierRules,
    warnings: CallWarnings,
    silenceOf: (node: string) => number,
  ) {
    this.#counted = counted
    this.#rules = rules
    this.#warnings = warnings
    this.#silenceOf = silenceOf
  }

  calledWithoutRequirement(calls: VersionCalls): void {
    const versions = this.#counted.recent.versionsOf(calls.service)
    const { major } = versionOf(calls.version)
    const other = [...versions.values()].find(
      (each) => each.hasCallWithoutRequirement && versionOf(each.version).major !== major,
    )
    if (other === undefined || this.#warned.has(versions)) return
    this.#warned.add(versions)
    this.#warnings.mixedMajors(calls.service, [other.version, calls.version])
  }

  failed(calls: VersionCalls, kind: Failure, result: Result, matching: Matching): void {
    const window = calls.windows[kind]
    if (window === undefined) return
    const { safeRollouts, outlierErrors } = this.#rules
    const finding = this.#findingOf(window)
    finding.last = { result, matching }
    // A new streak has begun. Only with `safeRollouts` can calls have moved to another version and left the time-outs
    // to end last, so only then are overtakers counted.
    if (safeRollouts && finding.streakStart !== window.streakStart) {
      finding.streakStart = window.streakStart
      finding.overtakers = countOvertakers(calls, window.streakStart)
    }
    // Users leave some long polls early, while the other polls still wait for their answers. For that time, all results
    // are failures. So nothing is judged while the instance has open calls.
    if (kind === 'abandoned' && this.#counted.pendingOf(result.instance) > 0) return
    const { overtakers } = finding
    const comparison = new VersionComparison(
      { calls, kind, window, overtakers, result },
      matching,
      this.#counted,
    )
    if (comparison.isFallback) {
      finding.verdict = 'excused'
      return
    }
    const { proof } = comparison
    // A verdict `proven` stays even if there is no proof any more, because a rollout stops the older version with which
    // this one was compared.
    if (proof !== undefined) finding.verdict = 'proven'
    else if (finding.verdict === 'excused' || comparison.isShared) finding.verdict = undefined
    // If calls move to lower versions when this one fails, their results will prove its fault, so a mere suspicion is
    // not logged. If calls cannot move, or this version has never succeeded, it is.
    const canProve = safeRollouts && outlierErrors < Infinity
    const failing = proof ?? (canProve && calls.hasSucceeded ? undefined : comparison.suspicion)
    if (failing === undefined) return
    finding.verdict ??= 'suspected'
    if (this.#warned.has(calls) || this.#mayBeFrozen(result, window)) return
    this.#warned.add(calls)
    this.#warnings.failingVersion(
      calls.service,
      calls.version,
      failing,
      adviceOnFailingVersion(!safeRollouts),
    )
  }

  /** A version with a reduced share has few further failures. So its last one is judged again, as its peers get more calls. */
  reducing(service: string): void {
    for (const calls of this.#counted.recent.versionsOf(service).values()) {
      for (const kind of FAILURES) {
        const window = calls.windows[kind]
        const { verdict, last } = (window && this.#findings.get(window)) ?? {}
        if (verdict === undefined && last !== undefined) this.failed(calls, kind, last.result, last.matching)
      }
    }
  }

  /**
   * The failures at a suspected node were taken out of the windows. A verdict carries over to a new window only if the
   * failures at the other nodes still justify it.
   */
  recounted({ windows }: VersionCalls, before: FailureWindows): void {
    for (const kind of FAILURES) {
      const [was, left] = [before[kind], windows[kind]]
      if (was === undefined || left === undefined) continue
      const { verdict } = this.#findingOf(was)
      if (verdict === 'excused' || left.streak >= MIN_FAILURES || isUnusual(left))
        this.#findingOf(left).verdict = verdict
    }
  }

  /** The versions that have instances and recent calls, the worst first. */
  view(now: number, instancesOf: (service: string, version: string) => number): ViewedCalls[] {
    return this.#counted.recent
      .all()
      .flatMap((calls): ViewedCalls[] => {
        const { service, version } = calls
        const instances = instancesOf(service, version)
        const recent = calls.results.filter(({ at }) => now - at <= VIEWED_MS)
        if (instances === 0 || recent.length === 0) return []
        const count = (wanted: Failure): number => recent.filter(({ kind }) => kind === wanted).length
        const failing = FAILURES.some((kind) => this.#isFailing(calls, kind, instances))
        return [
          {
            service,
            version,
            calls: recent.length,
            failures: count('error'),
            abandoned: count('abandoned'),
            failing,
          },
        ]
      })
      .sort((a, b) => +b.failing - +a.failing || rateOf(b) - rateOf(a))
  }

  #isFailing(calls: VersionCalls, kind: Failure, instances: number): boolean {
    const window = calls.windows[kind]
    if (window === undefined) return false
    const { verdict, overtakers } = this.#findingOf(window)
    if (verdict === 'excused') return false
    if (verdict === 'proven') return window.streak > 0 || window.failures >= MIN_FAILURES
    // Without another version to compare, calls that reach a time limit of their caller may be long polls.
    const mayBePolls = verdict !== 'suspected' && isMostlyOverdue(calls, window.streakStart)
    return kind === 'error' && !mayBePolls && failsAll(window.streak - overtakers, instances)
  }

  /**
   * Whether the calls may fail only because the process of the instance hangs: they get no response, and its node has
   * not been heard since the streak began. A warning about the version cannot be taken back, so it waits until that is
   * clear.
   */
  #mayBeFrozen(result: Result, { streakStart, streak }: FailureWindow): boolean {
    const silentMs = this.#silenceOf(ownerOf(result.instance))
    return isUnanswered(result) && streak >= MIN_FAILURES && silentMs > result.at - streakStart.at
  }

  #findingOf(window: FailureWindow): Finding {
    return this.#findings.getOrInsert(window, {
      verdict: undefined,
      overtakers: 0,
      streakStart: undefined,
      last: undefined,
    })
  }
}

const countOvertakers = ({ results }: VersionCalls, { begun }: Moment): number =>
  results.filter((each) => each.begun > begun && !isFailure(each.kind)).length

/** Whether the errors since a moment are time limits of the caller, but for a few. */
function isMostlyOverdue({ results }: VersionCalls, since: Moment): boolean {
  const errors = results.filter(({ kind, order }) => kind === 'error' && order >= since.order)
  const others = errors.filter(({ symptom }) => symptom !== 'overdue').length
  return others < Math.min(MIN_FAILURES, errors.length)
}
