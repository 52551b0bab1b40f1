import { compareHeads, type Frame, type NodeId, type SignedHead, type Write } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { join } from '../../core/join.ts'
import { NO_HEAD, type Received } from '../../core/owner-state.ts'
import type { Replica } from '../../core/replica.ts'
import { LEAF_BYTES } from '../../wire/hash.ts'
import { hashWrites, type HashedFrame } from '../../wire/writes.ts'
import { mostOfOneKind } from './entry-kinds.ts'
import { Leaves } from './leaves.ts'
import { isStub, leaveOut, NONE_LEFT_OUT, stillLeftOut, type LeftOut } from './left-out.ts'
import { MemoryBudget } from './memory-budget.ts'
import { noUsage, usageAfter, usageOf, type Usage } from './usage.ts'

interface Owner extends Usage {
  /** Only a whole copy has them. */
  readonly leaves: Leaves | undefined
  /** Only a partial copy has it. */
  readonly leftOut: LeftOut | undefined
  /** The newest head that the owner signed for the entries held here. */
  head: SignedHead
  /** The owner signed other entries than those held here, so a snapshot must replace them. */
  isDiverged: boolean
}

/** A frame that has passed its checks, and what the copy is after it. */
interface Update extends Partial<Pick<Owner, 'leaves' | 'leftOut'>> {
  readonly frame: Frame<Json>
  /** The writes of the frame that are applied. */
  readonly writes: readonly Write<Json>[]
  readonly head: SignedHead
  readonly isRepair: boolean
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
 *
 * If entries of the application do not fit, they are left out, and the copy is partial until a snapshot fits. A partial copy
 * has no digest, so it takes deltas only from the owner itself.
 */
export class VerifiedReplica {
  readonly #replica: Replica<Json>
  readonly #budget: MemoryBudget
  readonly #maxEntries: number
  readonly #partial = new Set<NodeId>()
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

  /** Whether entries of the application take at least half of that. */
  isMostlyApplication(node: NodeId): boolean {
    const owner = this.#owners.get(node)
    return owner !== undefined && 2 * owner.applicationBytes >= owner.bytes
  }

  /** True while the owner's signature contradicts the entries held here. */
  isDiverged(owner: NodeId): boolean {
    return this.#owners.get(owner)?.isDiverged ?? false
  }

  /** The owners of which this node has a partial copy. */
  get partial(): ReadonlySet<NodeId> {
    return this.#partial
  }

  leftOutOf(owner: NodeId): LeftOut | undefined {
    return this.#owners.get(owner)?.leftOut
  }

  /** Whether the copy is partial, and the rest would fit now. */
  canComplete(node: NodeId): boolean {
    const owner = this.#owners.get(node)
    return owner?.leftOut !== undefined && this.#budget.hasRoomForAll(owner)
  }

  /**
   * @param head - the owner's head at the end of the frame, with a valid signature
   * @param isFromOwner - nobody else can have made or changed the frame
   * @param mayLeaveOut - the copy may become partial
   */
  receive(
    node: NodeId,
    frame: HashedFrame,
    head: SignedHead,
    isFromOwner = false,
    mayLeaveOut = false,
  ): VerifiedResult {
    const owner = this.#owners.get(node)
    const held = this.#replica.head(node)
    const isRepair = owner?.isDiverged === true && frame.from === 0 && !isOlder(head, owner.head)
    const joined = join(isRepair ? undefined : held, frame)
    if (joined.kind === 'gap') return joined
    if (joined.kind === 'stale') {
      this.compare(node, head)
      return (frame.from === 0 ? this.#complete(node, frame) : undefined) ?? joined
    }
    const { writes } = joined
    const leaves =
      joined.kind === 'replace'
        ? Leaves.of(frame)
        : owner?.leaves?.with({
            writes,
            leaves: frame.leaves.subarray((frame.writes.length - writes.length) * LEAF_BYTES),
          })
    if (leaves === undefined && !isFromOwner) return { kind: 'gap', have: held?.version ?? 0 }
    if (leaves !== undefined && leaves.digest !== head.digest) {
      // Either the frame is wrong, or the entries to which it was added.
      if (owner !== undefined && joined.kind === 'extend') owner.isDiverged = true
      return { kind: 'mismatch' }
    }
    return this.#fit(node, { frame, writes, head, leaves, isRepair }, mayLeaveOut)
  }

  /** Leaves out all entries of the application, if they take most of the owner's memory. Otherwise returns undefined. */
  shed(node: NodeId): Received<Json> | undefined {
    const owner = this.#owners.get(node)
    const frame = this.#replica.state(node)?.frameSince(NO_HEAD)
    if (owner === undefined || frame === undefined || !this.isMostlyApplication(node)) return undefined
    const { kept: writes, leftOut } = leaveOut(owner.leftOut ?? NONE_LEFT_OUT, undefined, frame.writes, true)
    return this.#apply(
      node,
      { frame, writes, head: owner.head, leftOut, isRepair: true },
      usageOf({ writes }),
    )
  }

  #fit(node: NodeId, update: Update, mayLeaveOut: boolean): VerifiedResult {
    const { frame, writes } = update
    const owner = this.#owners.get(node)
    const before = owner ?? noUsage()
    const isSnapshot = frame.from === 0
    const entries =
      owner?.head.incarnation === frame.incarnation ? this.#replica.state(node)?.entries : undefined
    const whole = isSnapshot ? usageOf(frame) : usageAfter(before, entries, writes)
    const { bytes } = whole
    const count = mostOfOneKind(whole.counts)
    if (count > this.#maxEntries) return { kind: 'crowded', bytes, count }
    const earlier = isSnapshot
      ? undefined
      : owner?.leftOut && stillLeftOut(owner.leftOut, entries, owner.head.version, writes)
    if (this.#budget.accepts(before, whole) && !writes.some(isStub))
      return this.#apply(node, earlier === undefined ? update : { ...update, leftOut: earlier }, whole)
    // An owner may exceed its share while it runs alone. One that does so later has other limits.
    const breaksLimit = owner?.leaves !== undefined && this.#budget.isAboveShare(whole)
    if (!mayLeaveOut || breaksLimit) return { kind: 'full', bytes }
    const { kept, leftOut } = leaveOut(earlier ?? NONE_LEFT_OUT, entries, writes, isSnapshot)
    const part = isSnapshot ? usageOf({ writes: kept }) : usageAfter(before, entries, kept)
    if (!this.#budget.accepts(before, part)) return { kind: 'full', bytes }
    return this.#apply(node, { ...update, writes: kept, leaves: undefined, leftOut }, part)
  }

  /**
   * Makes a partial copy whole by a snapshot, and by the writes that gossip brought while that was on its way. Returns
   * undefined if they do not fit, or are not all that the owner signed.
   */
  #complete(node: NodeId, snapshot: HashedFrame): Received<Json> | undefined {
    const owner = this.#owners.get(node)
    if (owner?.leftOut === undefined || snapshot.writes.some(isStub)) return undefined
    const { head } = owner
    const later = this.#replica.state(node)?.writesSince(snapshot.to) ?? []
    const leaves = Leaves.of(snapshot).with(hashWrites(later))
    if (leaves.digest !== head.digest) return undefined
    const changed = new Set(later.map(({ ref }) => ref))
    const writes = snapshot.writes.filter(({ ref }) => !changed.has(ref)).concat(later)
    const usage = usageOf({ writes })
    if (mostOfOneKind(usage.counts) > this.#maxEntries || !this.#budget.accepts(owner, usage))
      return undefined
    const frame = { incarnation: head.incarnation, from: 0, to: head.version, writes }
    return this.#apply(node, { frame, writes, head, leaves, isRepair: true }, usage)
  }

  #apply(node: NodeId, update: Update, { bytes, applicationBytes, counts }: Usage): Received<Json> {
    const {
      frame: { incarnation, from, to },
      writes,
      head,
      leaves,
      leftOut,
      isRepair,
    } = update
    const received = this.#replica.receive(node, { incarnation, from, to, writes }, isRepair)
    if (received.kind !== 'applied') return received
    const owner = { leaves, leftOut, head, isDiverged: false, bytes, applicationBytes, counts }
    this.#budget.replace(this.#owners.get(node) ?? noUsage(), owner)
    this.#owners.set(node, owner)
    if (leftOut === undefined) this.#partial.delete(node)
    else this.#partial.add(node)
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
    this.#partial.delete(node)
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
