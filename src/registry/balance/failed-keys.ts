import { BoundedMap } from '../../base/bounded-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import { pauseMsOf, type OutlierRules } from './outlier.ts'
import {
  addFailure,
  noWindows,
  type Failure,
  type FailureWindow,
  type FailureWindows,
} from './failure-window.ts'
import type { Result } from './version-calls.ts'

const MAX_KEYS = 1_024

interface FailedKey {
  /** Its last failure. */
  last: Result
  /** Its failures since its last success or move. */
  windows: FailureWindows
  /** The instances that it has left. Each move makes a new set. */
  left: ReadonlySet<string> | undefined
  /** The order of the result that caused the last move. */
  movedAt: number
  /** When one call tests its usual instance. Undefined until the key has worked at another. */
  testAt: number | undefined
  tests: number
}

const nameOf = (service: string, key: string): string => `${service} ${key}`

/**
 * The hash keys whose last call has failed, or that have left their usual instance. A key stays with one instance, so its
 * failures do not show which of the two is at fault. It finds out by moving alone.
 */
export class FailedKeys {
  readonly #keys = new BoundedMap<string, FailedKey>(MAX_KEYS)
  readonly #clock: Pick<Clock, 'now'>
  readonly #rules: OutlierRules

  constructor(clock: Pick<Clock, 'now'>, rules: OutlierRules) {
    this.#clock = clock
    this.#rules = rules
  }

  lastFailureOf(service: string, key: string): Result | undefined {
    return this.#get(service, key)?.last
  }

  /** The instances that the next call with this key avoids. The same set until the key moves again. */
  avoidedBy(service: string, key: string): ReadonlySet<string> | undefined {
    const known = this.#get(service, key)
    return known === undefined || this.#isTestDue(known) ? undefined : known.left
  }

  began(service: string, key: string, instance: string): void {
    const known = this.#get(service, key)
    if (known === undefined || !this.#isTestDue(known)) return
    if (known.left?.has(instance) === true)
      known.testAt = this.#clock.now() + pauseMsOf(this.#rules, ++known.tests)
    else this.#keys.delete(nameOf(service, key))
  }

  succeeded(service: string, key: string, { instance, at }: Pick<Result, 'instance' | 'at'>): void {
    const known = this.#get(service, key)
    if (known === undefined) return
    if (known.left?.has(instance) ?? true) this.#keys.delete(nameOf(service, key))
    known.windows = noWindows()
    known.testAt ??= at + pauseMsOf(this.#rules, known.tests)
  }

  /** Moves the key after `outlierErrors` failures in a row, if `mayMove` agrees. */
  failed(
    service: string,
    key: string,
    kind: Failure,
    result: Result,
    mayMove: (window: FailureWindow) => boolean,
  ): void {
    const known = this.#get(service, key) ?? {
      last: result,
      windows: noWindows(),
      left: undefined,
      movedAt: -1,
      testAt: undefined,
      tests: 0,
    }
    this.#keys.set(nameOf(service, key), known)
    known.last = result
    const isBack = known.left?.has(result.instance) === true
    const isTest = isBack && known.testAt !== undefined
    if (isTest || result.begun <= known.movedAt) return
    const window = addFailure(known.windows, kind, result, false)
    if (window.streak < this.#rules.outlierErrors || !mayMove(window)) return
    // A key is back when it has failed everywhere. The cause may have been an outage, so it tries all instances anew.
    known.left = new Set([...((isBack ? undefined : known.left) ?? []), result.instance])
    known.windows = noWindows()
    known.movedAt = result.order
    known.testAt = undefined
  }

  #isTestDue({ testAt }: FailedKey): boolean {
    return testAt !== undefined && this.#clock.now() >= testAt
  }

  #get(service: string, key: string): FailedKey | undefined {
    return this.#keys.size === 0 ? undefined : this.#keys.get(nameOf(service, key))
  }
}
