import { BoundedMap } from '../../base/bounded-map.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import type { Instance } from '../api/types.ts'
import type { CallRecord, CallRecords } from './call-records.ts'
import { GOLDEN_STEP, hashText, mix } from './hash.ts'
import { InstanceCounts } from './instance-counts.ts'
import type { Matching } from './matching.ts'
import type { OutlierRules } from './outlier.ts'
import { planShares } from './share-plan.ts'
import type { Result } from './version-calls.ts'

/** Each state begins below one share and lasts up to a higher one, so that a share near a limit does not flood the journal. */
const REDUCED = { below: 0.3, until: 0.96 }
const OUTLIER = { below: 0.05, until: 0.25 }
/**
 * A share does not fall to its planned value at once. It first falls to this part, and by this factor again with each
 * further streak of faults. So a reduction by chance stays mild, and a bad version keeps failing calls until there are
 * enough to name it in the log.
 */
const STEP = 0.4
/**
 * Within `ms` of the first reduction, the steps stop once they are below `share`. Failures so close together may be a
 * single burst.
 */
const HOLD = { share: 0.05, ms: 1_000 }
/** While a share is reduced, the shares of its service are computed at least this often. */
const REVIEW_MS = 250
/**
 * Computing the shares passes over all instances. To keep the cost of a call constant in a large service, the next
 * computation waits for one call for each instance beyond this number.
 */
const CHEAP_INSTANCES = 16
const PROBE_MS = { first: 1_000, most: 30_000 }
const MAX_LOOKUPS = 8
const MAX_KEYS = 64
/** While no share is reduced, one call in so many is timed. Reading the clock is a large part of the cost of a call. */
const CALLS_PER_TIMING = 8
/** Another seed than those of the balancers, so that a share takes a fair sample of the keys. */
const SEED = 0x2545f491

/** A service that has had a fault just now, or has a reduced share. */
interface Service {
  /** The latest lookups whose calls had faults. */
  readonly lookups: Map<Matching, true>
  /** The hash keys that have had a fault at an instance with a full share, and no success anywhere since. */
  readonly failingKeys: Map<string, true>
  /** The ids of the instances with a reduced share. Each change makes a new set. */
  reduced: ReadonlySet<string>
  /** The order of the next result when the first of them was reduced. */
  reducedSince: number
  /** The time of that. */
  reducedAt: number
  /** See `STEP`. */
  lowestShare: number
  /** The order of the first result that may cause a computation. */
  nextPlan: number
  timer: Timer | undefined
}

interface CallSharesParts {
  readonly clock: Clock
  readonly rules: OutlierRules
  readonly records: CallRecords
  /** `reduction.isOutlier` of a record has changed. */
  readonly changed: (record: CallRecord) => void
  /** Other instances have a reduced share than before. */
  readonly rerouted?: (() => void) | undefined
  /** See `CallListener.reducing`. */
  readonly reducing: (service: string) => void
}

/**
 * With `safeRollouts`, gives an instance that fails a part of its calls a smaller share of them. The balancers know nothing of
 * this. They choose as usual, and the selector then asks whether the call is to go elsewhere.
 */
export class CallShares {
  /** The number of instances with a reduced share, in all services. */
  reductions = 0
  readonly #parts: CallSharesParts
  readonly #isOn: boolean
  readonly #services = new Map<string, Service>()
  readonly #probes = new WeakMap<Instance, { readonly at: number; readonly pauseMs: number }>()

  constructor(parts: CallSharesParts) {
    this.#parts = parts
    this.#isOn = parts.rules.safeRollouts && parts.rules.outlierErrors < Infinity
  }

  /** Returns the time, if the call that begins is to be timed. */
  startTiming(): number | undefined {
    if (!this.#isOn) return undefined
    const { records, clock } = this.#parts
    // The counter is hashed. With exactly every eighth call, a balancer that takes turns among two, four or eight
    // instances would always have the same one timed.
    return this.reductions > 0 || (mix(records.results) >>> 8) % CALLS_PER_TIMING === 0
      ? clock.now()
      : undefined
  }

  /**
   * @param begunAt - from `startTiming`
   * @param wasPaused - see `InstanceCounts.add`
   */
  add(
    record: CallRecord,
    result: Result,
    matching: Matching,
    begunAt: number | undefined,
    wasPaused: boolean,
  ): void {
    if (!this.#isOn) return
    const counts = (record.counts ??= new InstanceCounts(result.at))
    const isPlain = begunAt === undefined && record.reduction === undefined
    if (!isPlain || !counts.addIfPlainSuccess(result))
      this.#add(record, counts, result, matching, begunAt, wasPaused)
  }

  /**
   * Undefined if the chosen instance gets this call. Otherwise the instances to avoid instead. A hash key gets the same answer
   * until the share changes.
   */
  divert({ id, name }: Instance, key: string | undefined): ReadonlySet<string> | undefined {
    const record = this.#parts.records.byId.get(id)
    const reduction = record?.reduction
    if (reduction === undefined) return undefined
    const point =
      key === undefined ? (++reduction.turns * GOLDEN_STEP) % 1 : hashText(key, hashText(id, SEED)) / 2 ** 32
    if (point < reduction.share) return undefined
    record?.counts?.skipTurn()
    return this.#services.get(name)?.reduced
  }

  /**
   * Whether an instance takes a call that was diverted from a reduced one. If it has served no call since the reduction
   * began, it may hang, so it takes one call at a time. But its open call may be a long stream. So it also takes
   * another one after a pause, which doubles each time.
   */
  takes(instance: Instance): boolean {
    const { pending = 0, timer, reduction, counts } = this.#parts.records.byId.get(instance.id) ?? {}
    if (timer !== undefined || reduction !== undefined) return false
    if ((counts?.servedAt ?? -1) >= (this.#ifReducing(instance.name)?.reducedSince ?? 0)) return true
    const now = this.#parts.clock.now()
    const last = pending > 0 ? this.#probes.get(instance) : undefined
    if (last !== undefined && now - last.at < last.pauseMs) return false
    const pauseMs = last === undefined ? PROBE_MS.first : Math.min(2 * last.pauseMs, PROBE_MS.most)
    this.#probes.set(instance, { at: now, pauseMs })
    return true
  }

  /** The ids of the instances with a reduced share. Undefined if there are none. */
  reducedOf(name: string): ReadonlySet<string> | undefined {
    return this.#ifReducing(name)?.reduced
  }

  forget(record: CallRecord): void {
    this.#setShare(record, 1)
  }

  stop(): void {
    for (const { timer } of this.#services.values()) timer?.cancel()
    this.#services.clear()
  }

  #add(
    record: CallRecord,
    counts: InstanceCounts,
    result: Result,
    matching: Matching,
    begunAt: number | undefined,
    wasPaused: boolean,
  ): void {
    const { name, reduction } = record
    const reducing = this.#ifReducing(name)
    if (reducing !== undefined && failsAtPeers(reducing, record, result)) return
    if (result.kind === 'ok') {
      if (begunAt !== undefined) counts.times.add(begunAt, result.at, reducing === undefined)
    } else if (reducing !== undefined) {
      const isHeld = reducing.lowestShare < HOLD.share && result.at - reducing.reducedAt < HOLD.ms
      const isInStreak = result.kind !== 'rejected' && (record.windows[result.kind]?.streak ?? 0) > 1
      if (reduction !== undefined && !isHeld && !isInStreak) reducing.lowestShare *= STEP
      // This instance has served no call since another one was reduced, and now it fails. It may have broken while it
      // was idle, so its old results count for less.
      if (reduction === undefined && counts.servedAt < reducing.reducedSince) counts.discount()
    }
    const isReduced = reduction !== undefined
    if (!counts.add(result, matching, wasPaused, isReduced, this.#parts.rules) && !isReduced) return
    const service = this.#services.get(name) ?? this.#watch(name)
    service.lookups.set(matching, true)
    if (result.order >= service.nextPlan) this.#plan(service)
  }

  #ifReducing(name: string): Service | undefined {
    const service = this.reductions === 0 ? undefined : this.#services.get(name)
    return service?.reduced.size === 0 ? undefined : service
  }

  #watch(name: string): Service {
    const lookups = new BoundedMap<Matching, true>(MAX_LOOKUPS)
    const service: Service = {
      lookups,
      failingKeys: new BoundedMap(MAX_KEYS),
      reduced: new Set(),
      reducedSince: 0,
      reducedAt: 0,
      lowestShare: STEP,
      nextPlan: 0,
      timer: undefined,
    }
    const review = (): void => {
      this.#plan(service)
      if (service.reduced.size === 0) return void this.#services.delete(name)
      service.timer = this.#parts.clock.setTimer(review, REVIEW_MS)
      this.#parts.reducing(name)
    }
    service.timer = this.#parts.clock.setTimer(review, REVIEW_MS)
    this.#services.set(name, service)
    return service
  }

  /** If several lookups match an instance, the smallest of its shares applies. */
  #plan(service: Service): void {
    const { clock, rules, records } = this.#parts
    const now = clock.now()
    const recordOf = (id: string): CallRecord | undefined => {
      const record = records.byId.get(id)
      record?.counts?.update(now, rules)
      return record
    }
    const shares = new Map(
      [...service.reduced].flatMap((id) => recordOf(id) ?? []).map((record) => [record, 1]),
    )
    let instances = 0
    for (const matching of service.lookups.keys()) {
      instances += matching.all().length
      for (const [record, share] of planShares(matching, recordOf, rules.outlierErrors))
        shares.set(record, Math.min(share, shares.get(record) ?? 1))
    }
    service.nextPlan = records.results + instances - CHEAP_INSTANCES
    if (service.reduced.size === 0)
      Object.assign(service, { reducedSince: records.results, reducedAt: now, lowestShare: STEP })
    for (const [record, share] of shares) this.#setShare(record, share, service.lowestShare)
    const reduced = [...shares.keys()].filter(({ reduction }) => reduction !== undefined).map(({ id }) => id)
    if (reduced.length === service.reduced.size && reduced.every((id) => service.reduced.has(id))) return
    service.reduced = new Set(reduced)
    this.#parts.rerouted?.()
  }

  /** @param lowest - it gets at least this share, whatever is planned */
  #setShare(record: CallRecord, planned: number, lowest = 0): void {
    const share = Math.max(planned, lowest)
    const before = record.reduction
    const wasOutlier = before?.isOutlier === true
    const isOutlier = share < (wasOutlier ? OUTLIER.until : OUTLIER.below)
    const isReduced = planned < (before === undefined ? REDUCED.below : REDUCED.until)
    record.reduction = isReduced ? { share, isOutlier, turns: before?.turns ?? 0 } : undefined
    this.reductions += +isReduced - +(before !== undefined)
    if (isOutlier !== wasOutlier) this.#parts.changed(record)
  }
}

/**
 * Updates `failingKeys`. Returns true if a reduced instance has failed a hash key that also fails at an instance with a full share. A key
 * that fails everywhere visits each instance in turn, and would outweigh the few keys that a small share admits.
 */
function failsAtPeers({ failingKeys }: Service, { reduction }: CallRecord, { kind, key }: Result): boolean {
  if (key === undefined) return false
  if (kind === 'ok') failingKeys.delete(key)
  else if (reduction === undefined) failingKeys.set(key, true)
  return reduction !== undefined && failingKeys.has(key)
}
