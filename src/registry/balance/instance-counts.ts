import { BoundedMap } from '../../base/bounded-map.ts'
import { WINDOW } from './failure-window.ts'
import { matchesOf, type Matching } from './matching.ts'
import type { OutlierRules } from './outlier.ts'
import { ResponseTimes } from './response-times.ts'
import { addTo, noCounts, type Counts } from './share-formula.ts'
import type { Result } from './version-calls.ts'

/**
 * The counts halve in 20 s, but not before the instance has had 150 turns: it takes a few failed calls to find out that it still
 * fails, and those must stay a small part of all calls. They halve within `maxOutlierBackoffMs` in any case.
 */
const HALF_LIFE = { ms: 20_000, turns: 150 }
const FADING_STEP_MS = 250
const MAX_UNADDED = 16
/** After a fault, the calls with the same hash key are not blamed for `restMs`, if another key has worked within `healthyMs`. */
const KEYS = { restMs: 30_000, healthyMs: 60_000, atMost: 64, healthyAtMost: 16, healthyForEachFailing: 3 }

/** The recent calls of this process to one instance, from which its share is computed. */
export class InstanceCounts {
  /** All results. They show how good it is as a peer. */
  readonly seen: Counts = noCounts()
  /**
   * The results that count against it. A streak is added only when it ends, because until then it is a matter for the breaker. A
   * hash key that keeps failing counts once, because the fault may be that of the key.
   */
  readonly blamed: Counts = noCounts()
  readonly times = new ResponseTimes()
  /** The order of its last success. */
  servedAt = -1
  /** The streak that is still to be blamed. */
  #errors = 0
  #abandoned = 0
  /** Successes that the counts do not have yet. Adding them one by one would slow every call. */
  #unadded = 0
  #fadedAt: number
  /** Since then: its calls, and those that went to others instead. */
  #turns = 0
  /** When each hash key last had a fault that counted, and whether it has had a success since its last fault. */
  #failedKeys: Map<string, { readonly at: number; hasWorked: boolean }> | undefined
  #lastFailedKey: string | undefined
  /** When some of the other keys last had a success. */
  #healthyKeys: Map<string, number> | undefined

  constructor(now: number) {
    this.#fadedAt = now
  }

  get hasFaults(): boolean {
    const { error, abandoned, rejected } = this.seen
    return error + abandoned + rejected > 0.5
  }

  /** A shortcut for `add`. Returns false, and does nothing, unless the result is a success that ends no streak and has no key. */
  addIfPlainSuccess({ kind, key, order }: Result): boolean {
    if (
      kind !== 'ok' ||
      key !== undefined ||
      this.#errors + this.#abandoned > 0 ||
      this.#unadded >= MAX_UNADDED
    )
      return false
    this.#unadded++
    this.servedAt = order
    return true
  }

  /**
   * Returns whether a number of faults has grown.
   *
   * @param wasPaused - whether the streak before this result has opened the breaker
   * @param isReduced - whether the instance has a reduced share
   */
  add(
    result: Result,
    matching: Matching,
    wasPaused: boolean,
    isReduced: boolean,
    rules: OutlierRules,
  ): boolean {
    const { seen, blamed } = this
    const { kind, key } = result
    this.update(result.at, rules)
    this.#turns++
    seen.calls++
    const isBlamed = key === undefined || this.#countsKey(key, result, matching, isReduced)
    if (kind === 'ok') this.servedAt = result.order
    else seen[kind]++
    if (kind === 'error') this.#errors += +isBlamed
    else if (kind === 'abandoned') this.#abandoned += +isBlamed
    else {
      blamed.calls += +isBlamed
      if (kind === 'rejected') blamed.rejected += +isBlamed
      // An instance that was down once must get all its calls back, so such a streak counts as one failure.
      if (this.#errors + this.#abandoned > 0) this.#blameStreak(wasPaused ? 1 : rules.outlierErrors)
      else if (kind === 'ok') return false
    }
    return true
  }

  /** A call that was meant for it has gone to another instance. */
  skipTurn(): void {
    this.#turns++
  }

  /** Its earlier results may no longer be true, so the next ones count more. */
  discount(): void {
    addTo(this.seen, this.seen, -0.75)
  }

  /** Call it before you read the counts. */
  update(now: number, { maxOutlierBackoffMs }: OutlierRules): void {
    this.seen.calls += this.#unadded
    this.blamed.calls += this.#unadded
    this.#turns += this.#unadded
    this.#unadded = 0
    if (this.seen.calls > WINDOW) this.#shrink(WINDOW / this.seen.calls)
    const ms = now - this.#fadedAt
    if (ms < FADING_STEP_MS) return
    const halfLives = Math.min(ms / HALF_LIFE.ms, this.#turns / HALF_LIFE.turns)
    this.#shrink(0.5 ** Math.max(halfLives, ms / maxOutlierBackoffMs))
    this.#fadedAt = now
    this.#turns = 0
  }

  #shrink(kept: number): void {
    addTo(this.seen, this.seen, kept - 1)
    addTo(this.blamed, this.blamed, kept - 1)
  }

  #blameStreak(atMost: number): void {
    const [error, abandoned] = [Math.min(this.#errors, atMost), Math.min(this.#abandoned, atMost)]
    addTo(this.blamed, { calls: error + abandoned, error, abandoned, rejected: 0 })
    this.#errors = this.#abandoned = 0
  }

  #countsKey(key: string, result: Result, matching: Matching, isReduced: boolean): boolean {
    const { kind, at } = result
    const failed = this.#failedKeys?.get(key)
    const isResting = failed !== undefined && at - failed.at < KEYS.restMs
    const healthy = (this.#healthyKeys ??= new BoundedMap(KEYS.healthyAtMost))
    // A share always admits the same keys. Their successes do not show that the others would work.
    const isNothingNew = isReduced && kind === 'ok' && healthy.has(key)
    if (kind !== 'ok') healthy.delete(key)
    else if (!isResting) healthy.set(key, at)
    const isCounted = isResting ? this.#countsRepeat(key, result, failed.hasWorked, matching) : !isNothingNew
    if (failed !== undefined) failed.hasWorked = kind === 'ok'
    if (isCounted && kind !== 'ok') {
      this.#failedKeys ??= new BoundedMap(KEYS.atMost)
      this.#failedKeys.set(key, { at, hasWorked: false })
      this.#lastFailedKey = key
    }
    return isCounted
  }

  /** Whether a result counts although its key has just had a fault. */
  #countsRepeat(key: string, { kind, at }: Result, hasWorked: boolean, matching: Matching): boolean {
    const healthy = [...(this.#healthyKeys?.values() ?? [])].filter(
      (servedAt) => at - servedAt < KEYS.healthyMs,
    )
    // If no hash key has lately succeeded at this instance, a smaller share takes no working key away from it. So each new
    // streak counts, even for a key that has just failed.
    if (
      healthy.length === 0 &&
      (kind === 'ok' || (kind !== 'rejected' && this.#errors + this.#abandoned === 0))
    )
      return true
    // Beside another version, many keys that fail in turns are more likely a bad release than a fault of each.
    if (
      key === this.#lastFailedKey ||
      (kind !== 'ok' && !hasWorked) ||
      matchesOf(matching).versions.length < 2
    )
      return false
    const failing = [...(this.#failedKeys?.values() ?? [])].filter((each) => at - each.at < KEYS.restMs)
    return healthy.length < KEYS.healthyForEachFailing * failing.length
  }
}
