import { compareHeads, type NodeId, type SignedHead } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { join } from '../../core/join.ts'
import type { Received } from '../../core/owner-state.ts'
import type { Replica } from '../../core/replica.ts'
import { LEAF_BYTES } from '../../wire/hash.ts'
import type { HashedFrame } from '../../wire/writes.ts'
import { mostOfOneKind } from './entry-kinds.ts'
import { Leaves } from './leaves.ts'
import { MemoryBudget } from './memory-budget.ts'
import { noUsage, usageAfter, usageOf, type Usage } from './usage.ts'

interface Owner extends Usage {
  readonly leaves: Leaves
  /** The newest head that the owner signed for the entries held here. */
  head: SignedHead
  /** The owner signed other entries than those held here, so a snapshot must replace them. */
  isDiverged: boolean
}

/**
 * Result of `receive`.
 *
 * - `mismatch`: the frame does not lead to the entries that the owner signed
 * - `full`: the entries would take too much memory, namely `bytes`
 * - `crowded`: there would be too many entries of one kind, namely `count`
 */
export type VerifiedResult =
  | Received<Json>
  | { readonly kind: 'mismatch' }
  | { readonly kind: 'full'; readonly bytes: number }
  | { readonly kind: 'crowded'; readonly bytes: number; readonly count: number }

/**
 * Applies the frames of other owners to the replica, if they lead to exactly the entries that the owner signed. So a node
 * that passes a frame on cannot change, add or remove anything (J7).
 */
export class VerifiedReplica {
  readonly #replica: Replica<Json>
  readonly #budget: MemoryBudget
  readonly #maxEntries: number
  readonly #owners = new Map<NodeId, Owner>()

  /** Without `budget` and `maxEntries` there are no limits. */
  constructor(replica: Replica<Json>, budget = new MemoryBudget(Infinity), maxEntries = Infinity) {
    this.#maxEntries = maxEntries
    this.#replica = replica
    this.#budget = budget
  }

  /** The newest head that the owner signed for the entries held here. Undefined if there are none. */
  headOf(owner: NodeId): SignedHead | undefined {
    return this.#owners.get(owner)?.head
  }

  /** Estimated memory of the owner's entries, bytes. */
  sizeOf(owner: NodeId): number {
    return this.#owners.get(owner)?.bytes ?? 0
  }

  /** True while the owner's signature contradicts the entries held here. */
  isDiverged(owner: NodeId): boolean {
    return this.#owners.get(owner)?.isDiverged ?? false
  }

  /** @param head - the owner's head at the end of the frame, with a valid signature */
  receive(node: NodeId, frame: HashedFrame, head: SignedHead): VerifiedResult {
    const owner = this.#owners.get(node)
    const held = this.#replica.head(node)
    const isRepair = owner?.isDiverged === true && frame.from === 0 && !isOlder(head, owner.head)
    const joined = join(isRepair ? undefined : held, frame)
    if (joined.kind === 'gap') return joined
    if (joined.kind === 'stale') {
      this.compare(node, head)
      return joined
    }
    const leaves =
      joined.kind === 'replace'
        ? Leaves.of(frame)
        : (owner?.leaves ?? Leaves.none).with({
            writes: joined.writes,
            leaves: frame.leaves.subarray((frame.writes.length - joined.writes.length) * LEAF_BYTES),
          })
    if (leaves.digest !== head.digest) {
      // Either the frame is wrong, or the entries to which it was added.
      if (owner !== undefined && joined.kind === 'extend') owner.isDiverged = true
      return { kind: 'mismatch' }
    }
    const before = owner ?? noUsage()
    const after =
      joined.kind === 'replace'
        ? usageOf(frame)
        : usageAfter(before, this.#replica.state(node)?.entries, joined.writes)
    const { bytes, applicationBytes, counts } = after
    const count = mostOfOneKind(counts)
    if (count > this.#maxEntries) return { kind: 'crowded', bytes, count }
    if (!this.#budget.accepts(before, after)) return { kind: 'full', bytes }
    const received = this.#replica.receive(node, frame, isRepair)
    if (received.kind !== 'applied') return received
    this.#budget.replace(before, after)
    this.#owners.set(node, { leaves, head, isDiverged: false, bytes, applicationBytes, counts })
    return received
  }

  /** The owner published these entries, but nobody can prove that to others. Its next snapshot replaces them. */
  distrust(node: NodeId): void {
    const owner = this.#owners.get(node)
    if (owner !== undefined) owner.isDiverged = true
  }

  forget(node: NodeId): void {
    this.#budget.replace(this.#owners.get(node) ?? noUsage(), noUsage())
    this.#owners.delete(node)
    this.#replica.forget(node)
  }

  /** Compares a head with the entries held here, if it is of the same version. */
  compare(node: NodeId, head: SignedHead): void {
    const owner = this.#owners.get(node)
    if (owner === undefined || compareHeads(head, owner.head) !== 0 || isOlder(head, owner.head)) return
    if (head.digest === owner.head.digest) owner.head = head
    else owner.isDiverged = true
  }
}

/** Whether the owner signed `head` before `other`. */
const isOlder = (head: SignedHead, other: SignedHead): boolean =>
  (compareHeads(head, other) || head.beat - other.beat) < 0
