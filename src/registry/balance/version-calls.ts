import type { ViewedCalls } from '../../tracker/views/types.ts'
import {
  FAILURES,
  MIN_FAILURES,
  WINDOW,
  type Failure,
  type Moment,
  type Tally,
  type Troubles,
} from './trouble.ts'
import { failsAll } from './verdict.ts'

/** A peer that has had no call for so long may have recovered, so its failures no longer excuse those of others. */
export const OUTDATED_MS = 30_000
/** A view shows calls of this age. It exceeds the default of the longest back-off, so an avoided version stays in it. */
const VIEWED_MS = 300_000
/** For so long, a success with one hash key shows that the instance works. */
const OTHER_KEY_MS = 10_000

export interface Result extends Moment {
  readonly instance: string
  /** The key of the balance `hash`. */
  readonly key: string | undefined
  readonly kind: Failure | 'ok'
}

/** The latest calls of this process to one version of a service. It keeps at most `WINDOW` results. */
export class VersionCalls {
  readonly service: string
  readonly version: string
  readonly troubles: Troubles = { error: undefined, abandoned: undefined }
  hasSucceeded = false
  hasCallWithoutRequirement = false
  isReported = false
  /** A ring. */
  readonly #results: Result[] = []
  #count = 0

  constructor(service: string, version: string) {
    this.service = service
    this.version = version
  }

  add(result: Result): void {
    this.#results[this.#count++ % WINDOW] = result
    this.hasSucceeded ||= result.kind === 'ok'
  }

  /** The successes of some instances, and their failures of one kind, between two moments. */
  tally(kind: Failure, from: Moment, now: Moment, counts: (instance: string) => boolean): Tally {
    const tally = { calls: 0, failures: 0 }
    if (now.at - (this.#results[(this.#count - 1) % WINDOW]?.at ?? 0) > OUTDATED_MS) return tally
    for (const result of this.#results) {
      if (result.order < from.order || !counts(result.instance)) continue
      if (result.kind === kind) tally.failures++
      if (result.kind === kind || result.kind === 'ok') tally.calls++
    }
    return tally
  }

  /** Whether this hash key has failed before, while the instance serves other keys. No peer gets its requests to compare with. */
  isFaultOfKey({ instance, key, at, order }: Result): boolean {
    if (key === undefined) return false
    const earlier = this.#results.filter((result) => result.instance === instance && result.order < order)
    const [other] = earlier.filter((result) => result.key !== key).sort((a, b) => b.order - a.order)
    const failed = earlier.filter(({ kind }) => kind !== 'ok')
    const isMostFailed = failed.filter((result) => result.key === key).length > failed.length / 2
    return isMostFailed && other?.kind === 'ok' && at - other.at < OTHER_KEY_MS
  }

  view(now: number, instances: number): ViewedCalls {
    const { service, version, troubles } = this
    const recent = this.#results.filter(({ at }) => now - at <= VIEWED_MS)
    const count = (wanted: Failure): number => recent.filter(({ kind }) => kind === wanted).length
    const failing = FAILURES.some((kind) => {
      const { blame, failuresInRow = 0, failures = 0 } = troubles[kind] ?? {}
      if (blame === 'proven') return failuresInRow > 0 || failures >= MIN_FAILURES
      return blame === undefined && kind === 'error' && failsAll(failuresInRow, instances)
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
