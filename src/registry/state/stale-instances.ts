import type { NodeId } from '../../core/frame.ts'
import type { Diff } from '../../tracker/types.ts'
import { instanceId, hasCapability, hasFunction, isOutOfService, stateOf } from '../definition/instance.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import type { ServiceChange } from './service-changes.ts'
import { put } from './node-states.ts'

/** The instances of a node at the moment at which it went down as `silent`. */
interface Hidden {
  /** Ms on the clock. */
  readonly at: number
  readonly entries: readonly ServiceEntry[]
  /** Made on first use. */
  byName: Map<string, ServiceEntry[]> | undefined
}

/** When a visible instance became unready, or lost a capability, ms on the clock. */
interface LostAbility {
  readonly readyUntil: number | undefined
  readonly capableUntil: ReadonlyMap<string, number>
}

/** The stale instances changed. The maps have the values from before. */
export interface StaleStep {
  readonly kind: 'stale'
  readonly hidden: Map<NodeId, Hidden | undefined>
  readonly lostAbilities: Map<string, LostAbility | undefined>
  /** Instances of silent nodes that were dropped or replaced. */
  readonly replaced: ServiceEntry[]
}

/** The conditions of a lookup that a stale instance may fail. */
interface Abilities {
  readonly state: string
  readonly capability: string | undefined
}

/**
 * Instances that matched recently and may still work: those on nodes that are `silent`, and those that became
 * unready. Instances that are known to be gone are not included.
 *
 * They are for `keep-last` lookups (see `findStale`); other lookups pay nothing. An instance of a silent node costs one
 * reference, an unready one about 200 bytes.
 */
export class StaleInstances {
  readonly #returnsStale: (service: string) => void
  #hidden = new Map<NodeId, Hidden>()
  /** By instance id. */
  #lostAbilities = new Map<string, LostAbility>()
  readonly #returned = new Set<string>()
  #step: StaleStep | undefined

  constructor(returnsStale: (service: string) => void) {
    this.#returnsStale = returnsStale
  }

  /** Silent nodes with instances. */
  nodes(): readonly NodeId[] {
    return [...this.#hidden.keys()]
  }

  /** Takes in the changes of one node, at the time `now`. */
  apply(
    { node, reason, changes }: Pick<Diff, 'node' | 'reason'> & { readonly changes: readonly ServiceChange[] },
    now: number,
  ): void {
    if (reason === 'silent') {
      const entries = changes.flatMap((change) => (change.kind === 'down' ? [change.entry] : []))
      if (entries.length > 0) this.#setHidden(node, { at: now, entries, byName: undefined })
      return
    }
    // The node is no longer silent: its present entries count.
    this.forget(node)
    for (const change of changes) this.#follow(change, now)
  }

  /** Replaces each instance of a silent node by the result of `review`, or drops it if there is none. */
  review(review: (entry: ServiceEntry) => ServiceEntry | undefined): void {
    for (const [node, { at, entries }] of this.#hidden) {
      const reviewed = entries.map(review)
      if (reviewed.every((entry, index) => entry === entries[index])) continue
      this.#setHidden(node, { at, entries: reviewed.flatMap((entry) => entry ?? []), byName: undefined })
      for (const [index, entry] of entries.entries()) {
        if (reviewed[index] !== entry) this.#openStep.replaced.push(entry)
        if (reviewed[index] === undefined) this.#forgetLoss(entry)
      }
    }
  }

  /** Drops the instances of a silent node. */
  forget(node: NodeId): void {
    const hidden = this.#hidden.get(node)
    if (hidden === undefined) return
    this.#setHidden(node, undefined)
    for (const entry of hidden.entries) {
      this.#openStep.replaced.push(entry)
      this.#forgetLoss(entry)
      this.#returned.delete(entry.key)
    }
  }

  /** What has changed since the last call, if anything. */
  takeStep(): StaleStep | undefined {
    const step = this.#step
    this.#step = undefined
    return step
  }

  /** Takes the state that `present` had before these steps. They are given newest first. */
  rewind(present: StaleInstances, steps: readonly StaleStep[]): void {
    this.#hidden = new Map(present.#hidden)
    this.#lostAbilities = new Map(present.#lostAbilities)
    for (const step of steps) {
      for (const [node, hidden] of step.hidden) put(this.#hidden, node, hidden)
      for (const [id, loss] of step.lostAbilities) put(this.#lostAbilities, id, loss)
    }
  }

  clear(): void {
    this.#hidden.clear()
    this.#lostAbilities.clear()
    this.#returned.clear()
  }

  /** A lookup returns stale instances of this service. */
  noteReturned(service: string): void {
    if (this.#returned.has(service)) return
    this.#returned.add(service)
    this.#returnsStale(service)
  }

  /** The instances of a service on silent nodes, each with the time at which its node went down. */
  *hidden(name: string): Generator<readonly [ServiceEntry, at: number]> {
    for (const hidden of this.#hidden.values()) {
      hidden.byName ??= Map.groupBy(hidden.entries, ({ key }) => key)
      for (const entry of hidden.byName.get(name) ?? []) yield [entry, hidden.at]
    }
  }

  /** Whether silent nodes have instances of a service. */
  has(name: string): boolean {
    return this.hidden(name).next().done === false
  }

  /**
   * The last moment at which a query matched an instance that now fails only by its state, a capability, or a silent
   * node. `hiddenAt`: when its node went down. Undefined: the query never matched it, or the instance is draining or out of service.
   */
  lastFoundAt(query: Abilities, entry: ServiceEntry, hiddenAt = Infinity): number | undefined {
    const state = stateOf(entry.meta)
    if (state === 'draining' || isOutOfService(entry)) return undefined
    const loss = this.#lostAbilities.size === 0 ? undefined : this.#lostAbilities.get(instanceId(entry))
    let at = hiddenAt
    if (query.state !== 'any' && query.state !== state) {
      if (query.state !== 'ready' || loss?.readyUntil === undefined) return undefined
      at = Math.min(at, loss.readyUntil)
    }
    if (query.capability !== undefined && !hasCapability(entry.meta, query.capability)) {
      const until = loss?.capableUntil.get(query.capability)
      if (until === undefined) return undefined
      at = Math.min(at, until)
    }
    return at
  }

  #follow(change: ServiceChange, now: number): void {
    if (change.kind === 'rejected') return
    const { entry } = change
    if (change.kind === 'down') this.#forgetLoss(entry)
    else if (change.kind === 'changed' && (this.#lostAbilities.size > 0 || mayLack(entry))) {
      const id = instanceId(entry)
      this.#setLoss(id, lossOf(entry, change.previous, this.#lostAbilities.get(id), now))
    }
    // 10,000 instances can appear at once.
    if (this.#returned.size > 0 && (change.kind !== 'changed' || gains(entry, change.previous)))
      this.#returned.delete(entry.key)
  }

  get #openStep(): StaleStep {
    return (this.#step ??= { kind: 'stale', hidden: new Map(), lostAbilities: new Map(), replaced: [] })
  }

  #setHidden(node: NodeId, hidden: Hidden | undefined): void {
    this.#openStep.hidden.getOrInsert(node, this.#hidden.get(node))
    put(this.#hidden, node, hidden)
  }

  #setLoss(id: string, loss: LostAbility | undefined): void {
    const before = this.#lostAbilities.get(id)
    if (loss === before) return
    this.#openStep.lostAbilities.getOrInsert(id, before)
    put(this.#lostAbilities, id, loss)
  }

  #forgetLoss(entry: ServiceEntry): void {
    if (this.#lostAbilities.size > 0) this.#setLoss(instanceId(entry), undefined)
  }
}

/** Whether the instance may be unready, or lack a capability. */
const mayLack = ({ meta }: ServiceEntry): boolean =>
  stateOf(meta) === 'unready' || meta.capabilities !== undefined

/** Whether lookups may find the instance now that did not find it before the change. */
function gains({ meta }: ServiceEntry, { meta: was }: ServiceEntry): boolean {
  if (stateOf(meta) !== 'ready') return false
  if (stateOf(was) !== 'ready') return true
  const hasNewFunction = Object.keys(meta.functions ?? {}).some((name) => !hasFunction(was, name))
  const isNewlyCapable = Object.keys(meta.capabilities ?? {}).some(
    (name) => hasCapability(meta, name) && !hasCapability(was, name),
  )
  return hasNewFunction || isNewlyCapable
}

/**
 * What an instance has lost, after a change at `now`; `before` is what it had lost earlier. Undefined: nothing. Pure.
 */
function lossOf(
  { meta }: ServiceEntry,
  { meta: was }: ServiceEntry,
  before: LostAbility | undefined,
  now: number,
): LostAbility | undefined {
  const isUnready = stateOf(meta) === 'unready'
  const lastReady = stateOf(was) === 'ready' ? now : before?.readyUntil
  const capableUntil = new Map<string, number>()
  // A capability that is no longer listed was withdrawn: it does not count.
  for (const [name, state] of Object.entries(meta.capabilities ?? {})) {
    if (state !== 'unready') continue
    const until = hasCapability(was, name) ? now : before?.capableUntil.get(name)
    if (until !== undefined) capableUntil.set(name, until)
  }
  const readyUntil = isUnready ? lastReady : undefined
  return readyUntil === undefined && capableUntil.size === 0 ? undefined : { readyUntil, capableUntil }
}
