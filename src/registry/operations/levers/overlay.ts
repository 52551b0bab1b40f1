import { instanceId, stateOf, type ServiceEntry } from '../../definition/instance.ts'
import type { ServiceChange } from '../../state/service-changes.ts'
import type { Order } from './order-book.ts'
import { RemovalLimit } from './removal-limit.ts'
import { actsOn, addedEntry, toRule, withMarks, type Rule } from './rules.ts'
import type { LeverMark, LeverScope } from '../../api/levers.ts'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import type { Overrides } from '../../stages/line.ts'
import type { ServiceIndex } from '../../state/service-index.ts'

/** The windows stand still during a freeze. So a short rest must not make the timer spin, ms. */
const MIN_FROZEN_WAIT_MS = 1_000

/** The newest `limit-removal` of a service. */
interface Limit {
  readonly rule: Rule
  readonly removals: RemovalLimit
}

const isIn = ({ spec }: Rule, scope: LeverScope | undefined): boolean => (scope ?? spec.scope) === spec.scope

/**
 * Replaces what owners wrote by what readers see under the levers. It works before the index, so that all readers
 * agree and a lookup pays nothing. Without levers it stores nothing and passes every change on.
 */
export class Overlay implements Overrides {
  readonly #index: ServiceIndex
  readonly #clock: Clock
  readonly #due: () => void
  /** Oldest first. */
  #rules: readonly Rule[] = []
  /** By service. */
  #limits = new Map<string, Limit>()
  /** Entries of the index that a lever has changed, by the id of the instance. */
  readonly #shown = new Map<string, ServiceEntry>()
  /** What the owner wrote, by the entry that readers see. */
  readonly #written = new WeakMap<ServiceEntry, ServiceEntry>()
  /** Instances that levers have added, by the id of the lever. */
  readonly #added = new Map<string, ServiceEntry>()
  /** Ids of instances that a limit has let go, and that readers may still see as ready. */
  readonly #letGo: string[] = []
  #freeze: LeverMark | undefined
  #timer: Timer | undefined

  /** @param due - called when a limit lets further instances leave: `obey` then returns their changes */
  constructor(index: ServiceIndex, clock: Clock, due: () => void) {
    this.#index = index
    this.#clock = clock
    this.#due = due
  }

  /** The oldest lever `freeze` that acts. */
  get freeze(): LeverMark | undefined {
    return this.#freeze
  }

  /** The entry without the effect of levers. */
  writtenOf(shown: ServiceEntry): ServiceEntry {
    return shown.levers === undefined ? shown : (this.#written.get(shown) ?? shown)
  }

  /** The entry under the present levers. Returns `before` if that is the same. */
  show(written: ServiceEntry, before?: ServiceEntry): ServiceEntry {
    const marks = this.#marksOf(written)
    if (marks === undefined) return written
    const isSame =
      before?.levers?.length === marks.length &&
      this.writtenOf(before) === written &&
      before.levers.every((mark, at) => mark === marks[at])
    if (isSame) return before
    const shown = withMarks(written, marks)
    this.#written.set(shown, written)
    return shown
  }

  /** The entry under these levers. Default: those for the whole cluster that this node obeys. */
  showShared(
    written: ServiceEntry,
    marks: readonly LeverMark[] = this.#marksOf(written, 'cluster') ?? [],
  ): ServiceEntry {
    return marks.length === 0 ? written : withMarks(written, marks)
  }

  /** The instances that levers for the whole cluster have added to a service. */
  addedShared(service: string): ServiceEntry[] {
    return this.#rules.flatMap((rule) =>
      rule.service === service && isIn(rule, 'cluster') ? (this.#added.get(rule.id) ?? []) : [],
    )
  }

  /** Converts the changes of a node to those that readers see. */
  review(changes: readonly ServiceChange[]): readonly ServiceChange[] {
    if (this.#rules.length === 0) return changes
    if (this.#limits.size > 0) this.#count(changes)
    return changes.map((change) => this.#review(change))
  }

  /**
   * Replaces the orders. Returns the changes for readers. Cost: proportional to the instances of the services that the
   * new and the ended orders name. For an order without a service these are all instances.
   */
  obey(orders: readonly Order[]): ServiceChange[] {
    const before = new Map(this.#rules.map((rule) => [rule.id, rule]))
    const rules = orders
      .filter(({ spec }) => spec.kind !== 'freeze')
      .map((order) => before.get(order.id) ?? toRule(order))
    const ended = this.#rules.filter((rule) => !rules.includes(rule))
    const begun = rules.filter(({ id }) => !before.has(id))
    this.#rules = rules
    const freeze = orders.find(({ spec }) => spec.kind === 'freeze')
    this.#freeze = freeze && toRule(freeze).mark
    const added = this.#changeAdded(ended, begun)
    const gone = new Set(added.flatMap(({ kind, entry }) => (kind === 'down' ? [entry.node] : [])))
    this.#renewLimits()
    this.#count(added)
    // The pass below finds them.
    this.#letGo.length = 0
    const changes = added.map((change) => this.#review(change))
    const services = new Set([...[...ended, ...begun].map(({ service }) => service), ...this.#limits.keys()])
    for (const service of services.has(undefined) ? [undefined] : services)
      for (const shown of this.#index.entries(service))
        if (!gone.has(shown.node)) this.#compare(shown, changes)
    this.#schedule()
    return changes
  }

  /** Lets waiting instances leave the rotation, as far as their limits allow. Returns the changes for readers. */
  settle(): ServiceChange[] {
    const changes: ServiceChange[] = []
    if (this.#limits.size === 0) return changes
    this.#settleLimits()
    this.#schedule()
    for (const id of this.#letGo.splice(0)) {
      const shown = this.#shown.get(id)
      if (shown !== undefined) this.#compare(shown, changes)
    }
    return changes
  }

  clear(): void {
    this.#rules = []
    this.#limits.clear()
    this.#shown.clear()
    this.#added.clear()
    this.#schedule()
  }

  #schedule(): void {
    const { nodes } = this.#index
    const leftMs = Math.min(...[...this.#limits.values()].map(({ removals }) => removals.dueAt)) - nodes.now
    const waitMs = Math.max(leftMs, nodes.degraded.has('frozen') ? MIN_FROZEN_WAIT_MS : 0)
    this.#timer?.cancel()
    this.#timer = waitMs < Infinity ? this.#clock.setTimer(this.#due, waitMs) : undefined
  }

  /** Undefined if there are none. Of two shifts of one version or zone, the newer one counts. */
  #marksOf(entry: ServiceEntry, scope?: LeverScope): LeverMark[] | undefined {
    let marks: LeverMark[] | undefined
    for (const rule of this.#rules) {
      if (!isIn(rule, scope) || !actsOn(rule, entry, this.#index.nodes)) continue
      const { shift } = rule.mark
      marks = [...(marks ?? []).filter((mark) => !shift || mark.shift?.of !== shift.of), rule.mark]
    }
    const limit = this.#limits.get(entry.key)
    return limit?.removals.keeps(instanceId(entry)) === true && isIn(limit.rule, scope)
      ? [...(marks ?? []), limit.rule.mark]
      : marks
  }

  #review(change: ServiceChange): ServiceChange {
    if (change.kind === 'rejected') return change
    // An id is a new string, and 100,000 entries can join at once.
    const before =
      change.kind === 'up' || this.#shown.size === 0 ? undefined : this.#shown.get(instanceId(change.entry))
    if (change.kind === 'down') {
      if (before === undefined) return change
      this.#shown.delete(instanceId(before))
      return { ...change, entry: before }
    }
    const entry = this.show(change.entry)
    if (entry === change.entry && before === undefined) return change
    this.#remember(entry)
    return change.kind === 'up'
      ? { kind: 'up', entry }
      : { ...change, entry, previous: before ?? change.previous }
  }

  /** Adds a change if the levers no longer give this entry. */
  #compare(previous: ServiceEntry, changes: ServiceChange[]): void {
    const entry = this.show(this.writtenOf(previous), previous)
    if (entry === previous) return
    this.#remember(entry)
    changes.push({ kind: 'changed', entry, previous })
  }

  #remember(entry: ServiceEntry): void {
    if (entry.levers === undefined) this.#shown.delete(instanceId(entry))
    else this.#shown.set(instanceId(entry), entry)
  }

  /** The instances that come and go with these rules, without the effect of levers. */
  #changeAdded(ended: readonly Rule[], begun: readonly Rule[]): ServiceChange[] {
    const changes: ServiceChange[] = []
    for (const { id } of ended) {
      const entry = this.#added.get(id)
      if (entry !== undefined) changes.push({ kind: 'down', entry, why: undefined })
      this.#added.delete(id)
    }
    for (const rule of begun) {
      const entry = addedEntry(rule)
      if (entry === undefined) continue
      this.#added.set(rule.id, entry)
      changes.push({ kind: 'up', entry })
    }
    return changes
  }

  /** Reads the fleet of each limit again, because other instances may be out of service now. */
  #renewLimits(): void {
    const before = this.#limits
    this.#limits = new Map()
    for (const rule of this.#rules) {
      const { spec } = rule
      if (spec.kind !== 'limit-removal') continue
      const known = before.get(spec.service)
      this.#limits.set(
        spec.service,
        known?.rule === rule ? known : { rule, removals: new RemovalLimit(spec) },
      )
    }
    for (const [service, { removals }] of this.#limits)
      for (const shown of this.#index.entries(service)) this.#note(removals, this.writtenOf(shown))
  }

  /** Tells the limits of these changes. An instance that may leave then does so with its own change. */
  #count(changes: readonly ServiceChange[]): void {
    for (const change of changes) {
      const removals = this.#limits.get(change.entry.key)?.removals
      if (removals === undefined || change.kind === 'rejected') continue
      if (change.kind === 'down') removals.note(instanceId(change.entry), undefined)
      else this.#note(removals, change.entry)
    }
    this.#settleLimits()
  }

  #note(removals: RemovalLimit, entry: ServiceEntry): void {
    const isOut = (rule: Rule): boolean =>
      rule.spec.kind === 'out-of-service' && actsOn(rule, entry, this.#index.nodes)
    removals.note(instanceId(entry), this.#rules.some(isOut) ? undefined : stateOf(entry.meta))
  }

  #settleLimits(): void {
    for (const { removals } of this.#limits.values())
      for (const id of removals.settle(this.#index.nodes.now)) this.#letGo.push(id)
  }
}
