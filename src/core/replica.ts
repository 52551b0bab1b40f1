import { EntryIndex } from './entry-index.ts'
import type { Entry, Frame, Head, NodeId } from './frame.ts'
import { OwnerState, type Change, type Received } from './owner-state.ts'
import { DEFAULT_LOG_LIMIT } from './write-log.ts'

interface Owner<V> {
  readonly state: OwnerState<V>
  isVisible: boolean
}

/**
 * This node's copy of the entries of all owners.
 *
 * An owner is visible or hidden as a whole. `list` and `getByKey` return entries of visible owners only. Cost:
 * `receive` is proportional to the frame, `show` and `hide` to the owner's entries. Neither depends on the size of the
 * replica.
 */
export class Replica<V> {
  readonly #logLimit: number
  readonly #owners = new Map<NodeId, Owner<V>>()
  readonly #index = new EntryIndex<V>()

  constructor(logLimit: number = DEFAULT_LOG_LIMIT) {
    this.#logLimit = logLimit
  }

  /** All owners with a state here, visible or hidden. */
  owners(): IterableIterator<NodeId> {
    return this.#owners.keys()
  }

  /** Undefined for an unknown owner. */
  state(node: NodeId): OwnerState<V> | undefined {
    return this.#owners.get(node)?.state
  }

  head(node: NodeId): Head | undefined {
    return this.#owners.get(node)?.state.head
  }

  isVisible(node: NodeId): boolean {
    return this.#owners.get(node)?.isVisible ?? false
  }

  list(topic: string): Entry<V>[] {
    return this.#index.list(topic)
  }

  count(topic: string): number {
    return this.#index.count(topic)
  }

  countKeys(topic: string): number {
    return this.#index.countKeys(topic)
  }

  has(topic: string, key: string): boolean {
    return this.#index.has(topic, key)
  }

  getByKey(topic: string, key: string, limit?: number): Entry<V>[] {
    return this.#index.getByKey(topic, key, limit)
  }

  /** Entries of hidden owners with this topic and key. Cost: proportional to all entries of hidden owners. */
  hiddenEntries(topic: string, key: string): Entry<V>[] {
    const found: Entry<V>[] = []
    for (const { state, isVisible } of this.#owners.values()) {
      if (isVisible) continue
      for (const entry of state.entries.values())
        if (entry.topic === topic && entry.key === key) found.push(entry)
    }
    return found
  }

  /** All entries of a visible owner. Empty for a hidden owner. */
  entriesOf(node: NodeId): Entry<V>[] {
    const owner = this.#owners.get(node)
    return owner?.isVisible === true ? [...owner.state.entries.values()] : []
  }

  topics(): string[] {
    return this.#index.topics()
  }

  /** Applies a frame of `node`, see `OwnerState.receive`. A new owner is hidden until `show`. */
  receive(node: NodeId, frame: Frame<V>, isRepair = false): Received<V> {
    const owner = this.#owners.get(node) ?? {
      state: new OwnerState<V>(node, this.#logLimit),
      isVisible: false,
    }
    const received = owner.state.receive(frame, isRepair)
    if (received.kind !== 'applied') return received
    this.#owners.set(node, owner)
    if (owner.isVisible) this.#reindex(received.change)
    return received
  }

  /** Makes an owner visible. Returns the entries that became visible. */
  show(node: NodeId): Entry<V>[] {
    const owner = this.#owners.get(node)
    if (owner === undefined || owner.isVisible) return []
    owner.isVisible = true
    const entries = [...owner.state.entries.values()]
    for (const entry of entries) this.#index.add(entry)
    return entries
  }

  /** Hides an owner but keeps its entries. Returns the entries that became hidden. */
  hide(node: NodeId): Entry<V>[] {
    const owner = this.#owners.get(node)
    if (owner?.isVisible !== true) return []
    owner.isVisible = false
    const entries = [...owner.state.entries.values()]
    for (const entry of entries) this.#index.remove(entry)
    return entries
  }

  /** Removes an owner and its entries. Returns the entries that were visible. */
  forget(node: NodeId): Entry<V>[] {
    const entries = this.hide(node)
    this.#owners.delete(node)
    return entries
  }

  #reindex({ joins, leaves, updates }: Change<V>): void {
    for (const entry of leaves) this.#index.remove(entry)
    for (const { entry, previous } of updates) this.#index.replace(previous, entry)
    for (const entry of joins) this.#index.add(entry)
  }
}
