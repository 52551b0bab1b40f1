import { compareHeads, type Frame, type NodeId, type SignedHead, type Write } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { join } from '../../core/join.ts'
import { toPut, type Received } from '../../core/owner-state.ts'
import type { Replica } from '../../core/replica.ts'
import { LEAF_BYTES } from '../../wire/hash.ts'
import { hashWrites, type HashedFrame } from '../../wire/writes.ts'
import { Leaves } from './leaves.ts'

interface Owner {
  /** Undefined unless all entries are held. */
  leaves: Leaves | undefined
  /** The newest head that the owner signed for the entries held here. */
  head: SignedHead
  /** The owner signed other entries than those held here, so a snapshot must replace them. */
  isDiverged: boolean
}

/** `owner`: nobody else can have made or changed the frame. */
export type Source = 'owner' | 'relay'

/** The new writes of a frame that has passed its check. */
export interface Verified extends Readonly<Pick<Owner, 'leaves' | 'head'>> {
  readonly kind: 'verified'
  readonly frame: Frame<Json>
  readonly isRepair: boolean
}

type Checked = Verified | Exclude<Received<Json>, { kind: 'applied' }> | { readonly kind: 'mismatch' }

/**
 * Checks that the frames of other owners lead to exactly the entries that the owner signed. So a node that passes a frame on
 * cannot change, add or remove anything (J7). A copy without leaves has no digest, so it takes deltas only from the owner.
 */
export class VerifiedReplica {
  readonly #replica: Replica<Json>
  readonly #owners = new Map<NodeId, Owner>()

  constructor(replica: Replica<Json>) {
    this.#replica = replica
  }

  /** The newest head that the owner signed for the entries held here. Undefined if there are none. */
  headOf(owner: NodeId): SignedHead | undefined {
    return this.#owners.get(owner)?.head
  }

  /** True while the owner's signature contradicts the entries held here. */
  isDiverged(owner: NodeId): boolean {
    return this.#owners.get(owner)?.isDiverged ?? false
  }

  /** @param head - the owner's head at the end of the frame, with a valid signature */
  check(node: NodeId, frame: HashedFrame, head: SignedHead, source: Source): Checked {
    const owner = this.#owners.get(node)
    const held = this.#replica.head(node)
    const isRepair = owner?.isDiverged === true && frame.from === 0 && !isOlder(head, owner.head)
    const joined = join(isRepair ? undefined : held, frame)
    if (joined.kind === 'gap') return joined
    if (joined.kind === 'stale') {
      this.compare(node, head)
      return joined
    }
    const { writes } = joined
    const leaves =
      joined.kind === 'replace'
        ? Leaves.of(frame)
        : owner?.leaves?.with({
            writes,
            leaves: frame.leaves.subarray((frame.writes.length - writes.length) * LEAF_BYTES),
          })
    if (leaves === undefined && source !== 'owner') return { kind: 'gap', have: held?.version ?? 0 }
    if (leaves !== undefined && leaves.digest !== head.digest) {
      // Either the frame is wrong, or the entries to which it was added.
      if (owner !== undefined && joined.kind === 'extend') owner.isDiverged = true
      return { kind: 'mismatch' }
    }
    const { incarnation, from, to } = frame
    return { kind: 'verified', frame: { incarnation, from, to, writes }, head, leaves, isRepair }
  }

  /** @param writes - some entries at the head, which the owner itself has published */
  checkExcerpt(node: NodeId, writes: readonly Write<Json>[], head: SignedHead): Verified | undefined {
    const owner = this.#owners.get(node)
    const isRepair = owner?.isDiverged === true && !isOlder(head, owner.head)
    if (!isRepair && owner !== undefined && compareHeads(head, owner.head) <= 0) return undefined
    return { kind: 'verified', frame: snapshotAt(head, writes), head, leaves: undefined, isRepair }
  }

  /** Joins an old snapshot and the writes after it. Undefined unless the owner signed the result in the head held here. */
  checkOvertaken(node: NodeId, snapshot: HashedFrame, later: readonly Write<Json>[]): Verified | undefined {
    const head = this.headOf(node)
    const leaves = Leaves.of(snapshot).with(hashWrites(later))
    if (leaves.digest !== head?.digest) return undefined
    const changed = new Set(later.map(({ ref }) => ref))
    const writes = snapshot.writes.filter(({ ref }) => !changed.has(ref)).concat(later)
    return { kind: 'verified', frame: snapshotAt(head, writes), head, leaves, isRepair: true }
  }

  apply(node: NodeId, { frame, head, leaves, isRepair }: Verified): Received<Json> {
    this.#owners.set(node, { leaves, head, isDiverged: false })
    return this.#replica.receive(node, frame, isRepair)
  }

  /** Makes the copy partial: removes entries here, although the owner still has them. Returns undefined for an unknown owner. */
  drop(node: NodeId, isDropped: (put: Write<Json>) => boolean): Received<Json> | undefined {
    const owner = this.#owners.get(node)
    if (owner === undefined) return undefined
    owner.leaves = undefined
    const puts = Array.from(this.#replica.state(node)?.entries.values() ?? [], toPut)
    const kept = puts.filter((put) => !isDropped(put))
    return this.#replica.receive(node, snapshotAt(owner.head, kept), true)
  }

  /** The owner published these entries with an invalid signature, so they cannot be passed on. Its next snapshot replaces them. */
  distrust(node: NodeId): void {
    const owner = this.#owners.get(node)
    if (owner !== undefined) owner.isDiverged = true
  }

  forget(node: NodeId): void {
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

const snapshotAt = ({ incarnation, version }: SignedHead, writes: readonly Write<Json>[]): Frame<Json> => ({
  incarnation,
  from: 0,
  to: version,
  writes,
})
