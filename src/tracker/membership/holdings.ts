import { RollcallError } from '../../base/errors.ts'
import type { NodeId, SignedHead, Write } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { Membership } from '../../core/membership.ts'
import { NO_HEAD, type Received } from '../../core/owner-state.ts'
import type { Replica } from '../../core/replica.ts'
import { holdingsOf, isFlood, limitedBytes, noSize } from '../../core/capacity.ts'
import type { Demand, Holding, Peers, Size } from '../../core/capacity.ts'
import type { ExcerptWrites } from '../../wire/excerpt.ts'
import type { HashedFrame } from '../../wire/writes.ts'
import type { Acquaintances } from './acquaintances.ts'
import { Drops } from './drops.ts'
import { reportDiff } from './report-diff.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Report } from '../types.ts'
import { ENTRY_KINDS, mostOfKind } from '../trust/entry-kinds.ts'
import { LaterWrites } from '../trust/later-writes.ts'
import type { MemoryBudget } from '../trust/memory-budget.ts'
import { longestPauseMs } from '../trust/refusals.ts'
import { isOfApplication, isStub } from '../trust/stubs.ts'
import { noUsage, usageAfter, usageOf, usageOfExcerpt, type Usage } from '../trust/usage.ts'
import type { Source, Verified, VerifiedReplica } from '../trust/verified-replica.ts'

/** For the `LaterWrites` of all owners together: about 30,000 writes. */
const LATER_BYTES = 16 * 1024 * 1024

interface Copy {
  readonly usage: Usage
  readonly holding: Holding
  /** After a fetched snapshot has turned out not to fit, no other one is fetched before this time. */
  readonly pausedUntil: number
}

const NO_COPY: Copy = { usage: noUsage(), holding: 'whole', pausedUntil: -Infinity }

type Owner = Demand & { readonly node: NodeId }

/**
 * - `mismatch`: the frame does not lead to the entries that the owner signed
 * - `postponed`: it fits, but other frames took the room while it arrived
 * - `refused`: its owner breaks a limit
 */
type Result =
  | Received<Json>
  | { readonly kind: 'mismatch' | 'postponed' }
  | { readonly kind: 'refused'; readonly bytes: number; readonly why: string }

interface Known {
  readonly replica: Replica<Json>
  readonly verified: VerifiedReplica
  readonly budget: MemoryBudget
  readonly membership: Pick<Membership, 'get' | 'upCount'>
  readonly acquaintances: Pick<Acquaintances, 'hasMet'>
}

/**
 * Keeps a whole or a partial copy of each other owner, as `holdingsOf` decides. All their entries reach the replica through this class.
 * It never takes a member down or up (C1).
 */
export class Holdings {
  readonly #options: ResolvedTrackerOptions
  readonly #known: Known
  readonly #report: Report
  readonly #copies = new Map<NodeId, Copy>()
  readonly #drops = new Drops()
  #wanted = new Map<NodeId, LaterWrites>()
  #partialCount = 0
  #peers: (Peers & { readonly upCount: number }) | undefined

  constructor(options: ResolvedTrackerOptions, known: Known, report: Report) {
    this.#options = options
    this.#known = known
    this.#report = report
  }

  isPartial(node: NodeId): boolean {
    return this.#copyOf(node).holding === 'services'
  }

  /** Whether entries of an owner that is up are missing here. */
  get isFull(): boolean {
    return this.#partialCount > 0 && [...this.#copies.keys()].some((node) => this.isMissed(node))
  }

  /** Whether the owner is up, and entries of it are missing here. */
  isMissed(node: NodeId): boolean {
    return this.isPartial(node) && this.#known.replica.isVisible(node)
  }

  /** Number of the owner's entries that are missing here. Undefined for a whole copy. */
  leftOutOf(node: NodeId): number | undefined {
    return this.isPartial(node) ? this.#copyOf(node).usage.counts.application : undefined
  }

  /** Estimated memory of a whole copy, bytes. */
  sizeOf(node: NodeId): number {
    return limitedBytes(this.#copyOf(node).usage.size)
  }

  /** The owners of partial copies whose entries may fit now. */
  get wanted(): Pick<ReadonlyMap<NodeId, unknown>, 'has' | 'keys'> {
    return this.#wanted
  }

  /**
   * The memory that the other owners use. Their entries that are left out here count too, so that new writes of this node do not take the
   * room that those entries wait for.
   */
  get peers(): Peers {
    const { upCount } = this.#known.membership
    if (this.#peers?.upCount === upCount) return this.#peers
    const [sum, kept] = [noSize(), this.#discount]
    let smallest = Infinity
    for (const [node, { usage, holding }] of this.#copies) {
      kept.service += usage.size.service
      if (this.#statusOf(node) !== 'living') continue
      if (holding === 'whole') kept.application += usage.size.application
      sum.service += usage.size.service
      sum.application += Math.min(usage.size.application, this.#known.budget.share)
      smallest = Math.min(smallest, limitedBytes(usage.size))
    }
    this.#peers = { size: sum, kept, smallest, upCount }
    return this.#peers
  }

  /** @param head - the owner's head at the end of the frame, with a valid signature */
  receive(node: NodeId, frame: HashedFrame, head: SignedHead, source: Source): Result {
    const { verified } = this.#known
    const checked = verified.check(node, frame, head, source)
    if (checked.kind === 'verified') return this.#take(node, checked)
    if (checked.kind !== 'stale' || frame.from > 0 || !this.isPartial(node)) return checked
    const completed = verified.checkOvertaken(node, frame, this.#wanted.get(node)?.since(frame.to) ?? [])
    return completed === undefined ? checked : this.#take(node, completed)
  }

  /** Makes the copy partial, if the excerpt is newer. */
  receiveExcerpt(node: NodeId, excerpt: ExcerptWrites, head: SignedHead): Result {
    const checked = this.#known.verified.checkExcerpt(node, excerpt.writes, head)
    return checked === undefined ? { kind: 'stale' } : this.#take(node, checked, usageOfExcerpt(excerpt))
  }

  /** Divides the room again, because owners may have gone down, come up or shrunk. */
  tick(): void {
    const { budget, acquaintances } = this.#known
    this.#peers = undefined
    let ofDown = 0
    for (const [node, { usage }] of this.#copies)
      if (this.#statusOf(node) !== 'living' && acquaintances.hasMet(node)) ofDown += usage.size.service
    budget.spared = Math.min(ofDown, budget.spare)
    if (this.#partialCount > 0 || limitedBytes(budget.held) > budget.all) this.#decide()
  }

  forget(node: NodeId): void {
    this.#record(node, NO_COPY)
    this.#copies.delete(node)
    this.#drops.forget(node)
    this.#known.verified.forget(node)
  }

  #take(node: NodeId, update: Verified, usage = this.#usageAfter(node, update)): Result {
    const { budget, replica } = this.#known
    const before = this.#copyOf(node)
    const isHeld = heldOf(before).application > 0
    const owner = this.#ownerOf(node, usage, isHeld ? 'held' : 'arrived')
    const others = add(add(this.#discount, budget.held, 1), heldOf(before), -1)
    const why = isFlood(owner, before.usage.size, budget, others) ? budget.tooLarge : this.#tooMany(usage)
    if (why !== undefined) return { kind: 'refused', bytes: limitedBytes(usage.size), why }
    const partial: Copy = { usage, holding: 'services', pausedUntil: before.pausedUntil }
    if (update.leaves === undefined) {
      this.#leaveOut(node, 'the nodes on the way to it have no room for its entries (maxReplicaBytes)')
      return this.#applyServices(node, update, partial)
    }

    const isWanted = this.#wanted.has(node)
    let holding = holdingsOf([owner], budget, others).get(owner)
    // If it does not fit, `#decide` may make room, but visits all owners. An owner that this node has never met waits for the next tick
    // instead, unless its entries are held or wanted already. Otherwise each invented node would cost such a visit.
    if (holding !== 'whole' && (isHeld || isWanted || !owner.isStranger))
      holding = this.#decide(owner).get(owner)
    if (holding !== 'whole') {
      const pauseMs = isWanted ? longestPauseMs(usage.size.application) : 0
      this.#wanted.delete(node)
      const pausedUntil = Math.max(before.pausedUntil, this.#options.clock.now() + pauseMs)
      return this.#applyServices(node, update, { ...partial, pausedUntil })
    }
    if (update.frame.writes.some(isStub))
      return isHeld && replica.isVisible(node)
        ? { kind: 'postponed' }
        : this.#applyServices(node, update, partial)
    this.#record(node, { usage, holding, pausedUntil: -Infinity })
    return this.#known.verified.apply(node, update)
  }

  #usageAfter(node: NodeId, { frame: { from, writes } }: Verified): Usage {
    const state = this.#known.replica.state(node)
    if (from === 0 || state === undefined) return usageOf(writes)
    const { version } = (this.isPartial(node) ? state.head : undefined) ?? NO_HEAD
    return usageAfter(this.#copyOf(node).usage, state, writes, version)
  }

  #tooMany({ counts }: Usage): string | undefined {
    const most = this.#options.maxEntriesPerNode
    const kind = ENTRY_KINDS.find((each) => counts[each] > mostOfKind(each, most))
    return kind && `${counts[kind]} entries, the limit is ${most} (maxEntriesPerNode)`
  }

  /** Decides on all owners. @param writer - an owner as it is after a frame, which the caller applies */
  #decide(writer?: Owner): ReadonlyMap<Owner, Holding> {
    const now = this.#options.clock.now()
    const owners = writer === undefined ? [] : [writer]
    const taken = this.#discount
    for (const [node, copy] of this.#copies) {
      if (node === writer?.node) continue
      const owner = this.#ownerOf(node, copy.usage, copy.holding === 'whole' ? 'held' : 'missing')
      if (copy.holding === 'whole' || (owner.status === 'living' && copy.pausedUntil <= now))
        owners.push(owner)
      else add(taken, heldOf(copy), 1)
    }
    const holdings = holdingsOf(owners, this.#known.budget, taken)
    const wanted = new Map<NodeId, LaterWrites>()
    for (const [{ node, entries, status, size }, holding] of holdings) {
      if (holding === 'whole' && entries === 'missing')
        wanted.set(node, this.#wanted.get(node) ?? new LaterWrites())
      if (holding !== 'services' || entries !== 'held') continue
      if (status === 'living')
        this.#drops.add(node, size.application > this.#known.budget.share ? 'share' : 'all', now)
      this.#leaveOut(node)
    }
    this.#wanted = wanted
    return holdings
  }

  #applyServices(node: NodeId, update: Verified, copy: Copy): Received<Json> {
    this.#leaveOut(node)
    const { frame } = update
    if (frame.from > 0) this.#wanted.get(node)?.add(frame.writes, LATER_BYTES / this.#wanted.size)
    const held = frame.from > 0 ? this.#known.replica.state(node)?.entries : undefined
    const writes: Write<Json>[] = []
    for (const write of frame.writes) {
      const { kind, version, ref } = write
      if (kind === 'put' && !isOfApplication(write)) writes.push(write)
      // Only a hostile owner turns a service into an entry of the application.
      else if (held?.has(ref) === true) writes.push(kind === 'put' ? { kind: 'remove', version, ref } : write)
    }
    this.#record(node, copy)
    return this.#known.verified.apply(node, { ...update, frame: { ...frame, writes }, leaves: undefined })
  }

  /** Drops the owner's entries of the application, and says so (C5). Idempotent. */
  #leaveOut(node: NodeId, why?: string): void {
    if (this.isPartial(node)) return
    const { verified, replica, budget } = this.#known
    this.#record(node, { ...this.#copyOf(node), holding: 'services' })
    const dropped = verified.drop(node, isOfApplication)
    if (dropped?.kind === 'applied' && replica.isVisible(node)) reportDiff(this.#report, node, dropped.change)
    const message = `${why ?? budget.tooLarge}. This node holds only its services and levers until there is room`
    if (this.#statusOf(node) === 'living')
      this.#report('rejected', { from: node, code: 'ROLLCALL_FRAME_LIMIT', message })
    else {
      const error = new RollcallError('ROLLCALL_LIMIT_NEAR', `it is down, and ${message}`)
      this.#report('problem', { where: node, error })
    }
  }

  #record(node: NodeId, copy: Copy): void {
    add(add(this.#known.budget.held, heldOf(this.#copyOf(node)), -1), heldOf(copy), 1)
    this.#partialCount += Number(copy.holding === 'services') - Number(this.isPartial(node))
    this.#copies.set(node, copy)
    if (copy.holding === 'whole') this.#wanted.delete(node)
    this.#peers = undefined
  }

  /** Each sum that is compared with the limit starts from this negative size. So the services in `budget.spared` do not count. */
  get #discount(): Size {
    return { ...noSize(), service: -this.#known.budget.spared }
  }

  #copyOf(node: NodeId): Copy {
    return this.#copies.get(node) ?? NO_COPY
  }

  #ownerOf(node: NodeId, { size }: Usage, entries: Demand['entries']): Owner {
    return {
      node,
      size,
      entries,
      status: this.#statusOf(node),
      isStranger: !this.#known.acquaintances.hasMet(node),
      tightLimit: entries === 'held' ? undefined : this.#drops.tightLimit(node, this.#options.clock.now()),
    }
  }

  #statusOf(node: NodeId): Demand['status'] {
    const member = this.#known.membership.get(node)
    if (member === undefined || member.status === 'up') return 'living'
    const { life, lastBeat } = member
    if (life.is === 'dead') return 'dead'
    // An owner that is still joining or returning is not `down`, but may have been silent for just as long.
    const { clock, downPeriodMs } = this.#options
    return life.is === 'down' || clock.now() - lastBeat.heardAt > downPeriodMs + lastBeat.promiseMs
      ? 'silent'
      : 'living'
  }
}

const heldOf = ({ usage: { size }, holding }: Copy): Size =>
  holding === 'whole' ? size : { ...size, application: 0 }

function add(sum: Size, size: Size, sign: 1 | -1): Size {
  for (const kind of ENTRY_KINDS) sum[kind] += sign * size[kind]
  return sum
}
