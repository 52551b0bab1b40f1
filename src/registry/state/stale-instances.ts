import type { NodeId } from '../../core/frame.ts'
import type { Diff } from '../../tracker/types.ts'
import { instanceId, hasCapability, hasFunction, isOutOfService, stateOf } from '../definition/instance.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import type { Query } from '../lookup/query.ts'
import type { ServiceChange } from './service-changes.ts'

/** The instances of a node at the moment at which it went down as `silent`. */
interface Hidden {
  /** Ms on the clock. */
  readonly at: number
  readonly changes: readonly ServiceChange[]
  /** Made on first use. */
  byName: Map<string, ServiceEntry[]> | undefined
}

/** When a visible instance became unready, or lost a capability, ms on the clock. */
interface LostAbility {
  readonly readyUntil: number | undefined
  readonly capableUntil: ReadonlyMap<string, number>
}

export interface StaleInstancesPorts {
  /** The clock by which stale instances age, ms. It stands still during a freeze. */
  readonly now: () => number
  /** Lookups of this service have started to return stale instances. Called once per episode. */
  readonly returned: (service: string) => void
  /** `review` has replaced an instance of a silent node, or dropped it. */
  readonly replaced?: (entry: ServiceEntry, by: ServiceEntry | undefined) => void
}

/**
 * Instances that matched recently and may still work: those on nodes that are `silent`, and those that became
 * unready. Instances that are known to be gone are not included.
 *
 * They are for `keep-last` lookups (see `findStale`); other lookups pay nothing. A silent node costs one reference,
 * an unready instance about 200 bytes.
 */
export class StaleInstances {
  readonly #ports: StaleInstancesPorts
  readonly #hidden = new Map<NodeId, Hidden>()
  /** By instance id. */
  readonly #lostAbilities = new Map<string, LostAbility>()
  readonly #returned = new Set<string>()
  #revision = 0

  constructor(ports: StaleInstancesPorts) {
    this.#ports = ports
  }

  /** The clock by which stale instances age, ms. It stands still during a freeze. */
  get now(): number {
    return this.#ports.now()
  }

  /** Rises with every change, so that cached results can be checked. */
  get revision(): number {
    return this.#revision
  }

  /** Silent nodes with instances. */
  nodes(): readonly NodeId[] {
    return [...this.#hidden.keys()]
  }

  apply({ node, reason }: Pick<Diff, 'node' | 'reason'>, changes: readonly ServiceChange[]): void {
    if (reason === 'silent') {
      if (changes.length === 0) return
      this.#hidden.set(node, { at: this.now, changes, byName: undefined })
      this.#revision++
      return
    }
    // The node is no longer silent: its present entries count.
    this.forget(node)
    for (const change of changes) this.#follow(change)
  }

  /**
   * Replaces each instance of a silent node by the result of `review`, or drops it if there is none. Returns the
   * instances that are no longer the same.
   */
  review(review: (entry: ServiceEntry) => ServiceEntry | undefined): readonly ServiceChange[] {
    const replaced: ServiceChange[] = []
    for (const [node, { at, changes }] of this.#hidden) {
      const kept = changes.flatMap((change): readonly ServiceChange[] => {
        if (change.kind !== 'down') return [change]
        const entry = review(change.entry)
        if (entry === change.entry) return [change]
        replaced.push(change)
        this.#ports.replaced?.(change.entry, entry)
        if (entry !== undefined) return [{ ...change, entry }]
        this.#lostAbilities.delete(instanceId(change.entry))
        return []
      })
      this.#hidden.set(node, { at, changes: kept, byName: undefined })
    }
    if (replaced.length > 0) this.#revision++
    return replaced
  }

  /** Drops the instances of a silent node, and returns them. */
  forget(node: NodeId): readonly ServiceChange[] {
    const hidden = this.#hidden.get(node)
    if (hidden === undefined) return NOTHING
    this.#hidden.delete(node)
    this.#revision++
    for (const { entry } of hidden.changes) {
      if (this.#lostAbilities.size > 0) this.#lostAbilities.delete(instanceId(entry))
      this.#returned.delete(entry.key)
    }
    return hidden.changes
  }

  clear(): void {
    this.#hidden.clear()
    this.#lostAbilities.clear()
    this.#returned.clear()
    this.#revision++
  }

  /** A lookup returns stale instances of this service. */
  noteReturned(service: string): void {
    if (this.#returned.has(service)) return
    this.#returned.add(service)
    this.#ports.returned(service)
  }

  /** The instances of a service on silent nodes, each with the time at which its node went down. */
  *hidden(name: string): Generator<readonly [ServiceEntry, at: number]> {
    for (const hidden of this.#hidden.values()) {
      hidden.byName ??= indexByName(hidden.changes)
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
  lastFoundAt(query: Query, entry: ServiceEntry, hiddenAt = Infinity): number | undefined {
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

  #follow(change: ServiceChange): void {
    switch (change.kind) {
      case 'changed':
        if (this.#lostAbilities.size > 0 || mayLack(change.entry))
          this.#compare(change.entry, change.previous)
        if (this.#returned.size > 0 && gains(change.entry, change.previous))
          this.#returned.delete(change.entry.key)
        return
      case 'down':
        if (this.#lostAbilities.size > 0 && this.#lostAbilities.delete(instanceId(change.entry)))
          this.#revision++
        if (this.#returned.size > 0) this.#returned.delete(change.entry.key)
        return
      case 'up':
        // 10,000 instances can appear at once.
        if (this.#returned.size > 0) this.#returned.delete(change.entry.key)
        return
      case 'rejected':
    }
  }

  #compare(entry: ServiceEntry, previous: ServiceEntry): void {
    const id = instanceId(entry)
    const loss = lossOf(entry, previous, this.#lostAbilities.get(id), this.now)
    if (loss !== undefined) this.#lostAbilities.set(id, loss)
    else if (!this.#lostAbilities.delete(id)) return
    this.#revision++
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

const NOTHING: readonly ServiceChange[] = []

function indexByName(changes: readonly ServiceChange[]): Map<string, ServiceEntry[]> {
  const byName = new Map<string, ServiceEntry[]>()
  for (const change of changes) {
    if (change.kind !== 'down') continue
    const entries = byName.get(change.entry.key)
    if (entries === undefined) byName.set(change.entry.key, [change.entry])
    else entries.push(change.entry)
  }
  return byName
}
