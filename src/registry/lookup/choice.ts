import { BlockList } from '../../base/block-list.ts'
import type { LookupHit } from '../api/lookups.ts'
import type { Edited, SharedHits } from '../balance/balancer.ts'
import type { Part } from '../balance/lever-shares.ts'
import { placeOf, type Slot, type SlotEdit } from '../state/service-record.ts'
import { millionthsOf, sizeOf, type Group, type Traits } from './groups.ts'

/** How a reader chooses between the entries of a service. */
export interface Rules {
  /** Must give the same result for a slot until the service is touched. See `ServiceIndex.touch`. */
  traitsOf(slot: Slot): Traits
  /** The groups that are chosen. All given groups have instances. */
  narrow(groups: readonly Group[]): readonly Part<Group>[]
  hitOf(slot: Slot): LookupHit
}

/** Chosen instances that have one share of the lookups, in the order of their record. */
interface List {
  readonly slots: BlockList<Slot>
  readonly items: BlockList<LookupHit>
  share: number
}

interface ListedGroup extends Group {
  size: number
  weight: bigint
  /** Undefined: the group is not chosen. */
  list: List | undefined
}

/**
 * The instances that a reader chooses from. The rules decide about groups, of which a service has few. So most edits
 * leave the decision as it is, and cost a binary search and a `splice`.
 */
export class Choice {
  readonly #rules: Rules
  /** By `Traits.key`. */
  readonly #groups = new Map<string, ListedGroup>()
  readonly #lists: readonly List[]

  /** Cost: two passes over the slots. */
  constructor(rules: Rules, slots: readonly Slot[]) {
    this.#rules = rules
    const groups = slots.map((slot) => this.#count(slot, 1))
    this.#lists = rules.narrow(this.groups).map(({ items, share }) => {
      const list: List = { slots: new BlockList(), items: new BlockList(), share }
      for (const group of items as ListedGroup[]) group.list = list
      return list
    })
    for (const [at, slot] of slots.entries()) {
      const list = groups[at]?.list
      list?.slots.push(slot)
      list?.items.push(rules.hitOf(slot))
    }
  }

  /** Empty if nothing matches. More than one only under a lever `shift`. `edit` modifies their lists. */
  get parts(): readonly SharedHits[] {
    return this.#lists
  }

  /** All groups, chosen or not. */
  get groups(): readonly Group[] {
    return [...this.#groups.values()]
  }

  /** Follows edits of the record. Returns false if they change the decision: then this choice must not be used again. */
  edit(edits: readonly SlotEdit[], edited?: Edited): boolean {
    for (const { before, after } of edits) {
      const from = before && this.#count(before, -1).list
      const to = after && this.#count(after, 1).list
      const isInPlace = from === to
      if (from !== undefined && !this.#splice(from, before, isInPlace ? after : undefined, edited))
        return false
      if (to !== undefined && !isInPlace) this.#splice(to, undefined, after, edited)
    }
    for (const [key, { size }] of this.#groups) if (size <= 0) this.#groups.delete(key)
    const parts = this.#rules.narrow(this.groups)
    return (
      parts.length === this.#lists.length &&
      this.#lists.every((list, at) => {
        const groups = (parts[at]?.items ?? []) as ListedGroup[]
        list.share = parts[at]?.share ?? 0
        return groups.every((group) => group.list === list) && sizeOf(groups) === list.slots.length
      })
    )
  }

  #count(slot: Slot, by: 1 | -1): ListedGroup {
    const traits = this.#rules.traitsOf(slot)
    const group = this.#groups.getOrInsertComputed(traits.key, () => ({
      ...traits,
      size: 0,
      weight: 0n,
      list: undefined,
    }))
    group.size += by
    group.weight += by > 0 ? millionthsOf(slot.entry) : -millionthsOf(slot.entry)
    return group
  }

  /** Returns false if `before` is not in the list. */
  #splice(list: List, before: Slot | undefined, after: Slot | undefined, edited?: Edited): boolean {
    const at = placeOf(list.slots, (before ?? after) as Slot)
    if (before !== undefined && list.slots.at(at) !== before) return false
    const hit = after && this.#rules.hitOf(after)
    list.slots.splice(at, before !== undefined, after)
    list.items.splice(at, before !== undefined, hit)
    edited?.(list.items, at, before !== undefined, hit)
    return true
  }
}
