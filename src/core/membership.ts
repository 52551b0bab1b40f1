import type { Absence } from './dial-verdict.ts'
import type { Head, NodeId, SignedHead } from './frame.ts'
import {
  allowedSilenceMs,
  callDueAt,
  updateLastBeat,
  judge,
  type Backdating,
  type LivenessLimits,
  type LastBeat,
  type SignOfLife,
  type Verdict,
} from './liveness.ts'
import { RetiredTable, canRevive } from './retired.ts'

/**
 * Why a node is down.
 *
 * - `silent`: it was not heard for too long
 * - `refused`: it refused a connection
 * - `left`: it closed
 * - `replaced`: another node, or a later incarnation of it, has its addresses or id
 * - `disallowed`: it is no longer on the list of allowed nodes
 */
export type DownReason = 'silent' | 'refused' | 'left' | 'replaced' | 'disallowed'

export interface MembershipLimits extends LivenessLimits {
  /** Largest number of members, and of retired nodes that are remembered. */
  readonly maxNodes: number
}

/** A node as seen from here. Times are ms on this node's monotonic clock. */
export interface Member {
  readonly node: NodeId
  readonly lastBeat: LastBeat
  /** `joining`: the node was heard, but its entries have not all arrived. They are not visible yet. */
  readonly status: 'joining' | 'up' | 'down'
  readonly reason: DownReason | undefined
  /** Highest version known of this incarnation. The replica may be behind it. */
  readonly latest: number
  /** When it last came up. -Infinity if it never did. */
  readonly upAt: number
  /** Since when there is proof that it is dead: `refused` or `replaced`. -Infinity if there is none. */
  readonly deathProofAt: number
  /**
   * False after a proof of death, because a beat may still have been on its way. True again when the node sends something
   * over a connection with us, answers a challenge, or does not refuse a dial. A beat counts if it comes more than `downPeriodMs` after the proof.
   */
  readonly isCredible: boolean
  /**
   * True if it lives although another node answers at its addresses. They exist on several hosts, as those of a container
   * network do. So such an answer proves nothing about this node any more.
   */
  readonly sharesPlace: boolean
  /**
   * When something other than a refusal last suggested its death: somebody lost a connection to it, a dial got no answer, or
   * a new node has its name or place. -Infinity if it has shown since that it lives.
   */
  readonly lostAt: number
  /** When a dial to it was first refused. -Infinity if none was. */
  readonly refusedAt: number
  /** True if it gave a sign of life that it made after a refusal. Refusals prove nothing about this incarnation any more. */
  readonly outlivedRefusal: boolean
  /** When it was asked for a sign of life. A further call counts only after it has given one. */
  readonly calledAt: number
  readonly backdating: Backdating | undefined
}

/** What a sign of life changed. */
export type SignResult =
  /** Ignored: the incarnation is old or has left, or the sign is older than the purge (J4). */
  | { readonly kind: 'outdated' }
  /** Ignored: there are `maxNodes` members already. */
  | { readonly kind: 'full' }
  /** `new`: the node was not a member. `newer`: it has a newer beat. `unchanged`: the beat was known. */
  | { readonly kind: 'new' | 'newer' | 'unchanged' }
  /** The node has a new incarnation. `was` is the old one. */
  | { readonly kind: 'restarted'; readonly was: Member }

/** Nodes whose silence became too long. A node can be in both lists. */
export interface Verdicts {
  readonly down: readonly NodeId[]
  readonly purged: readonly Member[]
}

const NO_VERDICTS: Verdicts = Object.freeze({ down: [], purged: [] })

/** A verdict subtracts times, and `#dueAtOf` adds them. Their rounding errors differ by much less than this, ms. */
const ROUNDING_MS = 1

/**
 * Which nodes are up, down or gone, as seen from here.
 *
 * Every method returns what changed, and the caller acts on it. Calls of all nodes, `compensateStall` and `countSilent` visit every
 * member, and so does `judge` if a verdict may have changed. All other methods cost O(1).
 */
export class Membership {
  readonly #limits: MembershipLimits
  readonly #members = new Map<NodeId, Member>()
  readonly #retired: RetiredTable
  #up = 0
  #silent = 0
  #notCredible = 0
  /** No verdict changes before this time. After a sign of life it may be too early, until `judge` visits all members. */
  #dueAt = Infinity
  #lastHeardAt = -Infinity

  /** @param hasMet - whether a node was ever connected to this one. Default: all were */
  constructor(limits: MembershipLimits, hasMet: (node: NodeId) => boolean = () => true) {
    this.#limits = limits
    this.#retired = new RetiredTable(limits.maxNodes, hasMet)
  }

  get(node: NodeId): Member | undefined {
    return this.#members.get(node)
  }

  all(): IterableIterator<Member> {
    return this.#members.values()
  }

  get size(): number {
    return this.#members.size
  }

  get upCount(): number {
    return this.#up
  }

  /** Number of members that are down because they are silent. */
  get silentCount(): number {
    return this.#silent
  }

  /** Number of members that are joining, and not credible. */
  get notCredibleCount(): number {
    return this.#notCredible
  }

  /** When any member was last heard. */
  get lastHeardAt(): number {
    return this.#lastHeardAt
  }

  /** Number of nodes remembered after they left or were purged. */
  get retiredCount(): number {
    return this.#retired.size
  }

  hasLeft(node: NodeId, incarnation: number): boolean {
    return this.#retired.hasLeft(node, { incarnation })
  }

  /**
   * The incarnation that the node must exceed to be accepted here. Undefined when `incarnation` is acceptable.
   *
   * This is an incarnation that left, or a higher one that this node knows.
   */
  incarnationToExceed(node: NodeId, incarnation: number): number | undefined {
    if (this.hasLeft(node, incarnation)) return this.#retired.get(node)?.incarnation
    const last = (this.#members.get(node)?.lastBeat ?? this.#retired.get(node))?.incarnation ?? 0
    return last > incarnation ? last : undefined
  }

  /** Whether a head that somebody tells of says more about the node than is known here. */
  isNews(node: NodeId, { incarnation, version, beat, left }: SignedHead): boolean {
    const member = this.#members.get(node)
    if (member?.lastBeat.incarnation !== incarnation) return true
    return left || beat > member.lastBeat.beat || version > member.latest
  }

  /** Records a sign of life. It does not bring the node up: `markUp` does, once all entries have arrived. */
  receiveSign(node: NodeId, sign: SignOfLife, now: number): SignResult {
    const member = this.#members.get(node)
    if (member === undefined) return this.#addMember(node, sign, now)

    const { lastBeat } = member
    if (sign.incarnation < lastBeat.incarnation) return { kind: 'outdated' }
    if (sign.incarnation > lastBeat.incarnation && this.#isTooOld(sign, now)) return { kind: 'outdated' }
    const updated = updateLastBeat(lastBeat, sign, now)
    if (updated === lastBeat) {
      this.#hearNewcomer(member, sign, now)
      return { kind: 'unchanged' }
    }
    if (sign.incarnation === lastBeat.incarnation) {
      // No message is on its way for so long.
      const madeAfter = updated.heardAt - this.#limits.downPeriodMs
      const isCredible = member.isCredible || sign.direct || madeAfter > member.deathProofAt
      const outlivedRefusal = member.outlivedRefusal || (wasRefused(member) && madeAfter > member.refusedAt)
      this.#set({ ...member, lastBeat: updated, isCredible, outlivedRefusal })
      return { kind: 'newer' }
    }
    this.#set(newMember(node, updated, 0))
    return { kind: 'restarted', was: member }
  }

  /**
   * Another peer tells of the same beat of a node that has not been up yet. The latest time counts, because a peer could
   * otherwise hide the node until its next beat.
   */
  #hearNewcomer(member: Member, { beat, heardAt }: SignOfLife, now: number): void {
    const { status, isCredible, lastBeat } = member
    if (status !== 'joining' || !isCredible || beat !== lastBeat.beat || heardAt <= lastBeat.heardAt) return
    this.#set({ ...member, lastBeat: { ...lastBeat, heardAt: Math.min(heardAt, now) } })
  }

  /**
   * Members are asked for a sign of life. One that does not give it within `downPeriodMs` is down, whatever it promised.
   *
   * @param node - default: all members
   */
  call(now: number, node?: NodeId): void {
    for (const member of this.#oneOrAll(node))
      if (!isCalled(member)) this.#set({ ...member, calledAt: now, backdating: undefined })
  }

  /**
   * The silence of called members began at `silentSince`, so `downPeriodMs` counts from then. The latest such time counts.
   *
   * @param least - `byMs`: no hint comes sooner after a silence began. `graceMs`: least time for the answer
   * @param node - default: all members
   */
  backdate(silentSince: number, least: Backdating, node?: NodeId): void {
    for (const member of this.#oneOrAll(node)) {
      const { calledAt, backdating } = member
      const [isNamed, wasNamed] = [node !== undefined, backdating?.isNamed === true]
      if (!isCalled(member) || silentSince > calledAt || (wasNamed && !isNamed)) continue
      const earlierMs = wasNamed === isNamed ? backdating?.byMs : undefined
      const byMs = Math.min(earlierMs ?? Infinity, Math.max(least.byMs, calledAt - silentSince))
      const graceMs = Math.min(backdating?.graceMs ?? Infinity, least.graceMs)
      this.#set({ ...member, backdating: { byMs, graceMs, isNamed } })
    }
  }

  /** Every member is down when it has been silent for `downPeriodMs`, without any time to answer. */
  callWithoutGrace(now: number): void {
    const backdating = { byMs: Infinity, graceMs: -Infinity }
    for (const member of this.#members.values()) this.#set({ ...member, calledAt: now, backdating })
  }

  #oneOrAll(node: NodeId | undefined): Iterable<Member> {
    if (node === undefined) return this.#members.values()
    const member = this.#members.get(node)
    return member === undefined ? [] : [member]
  }

  /** The node answered or asked over a connection. That keeps it up, but does not bring it back from `down`. */
  touch(node: NodeId, now: number): void {
    const member = this.#members.get(node)
    if (member?.status === 'up') this.#set({ ...member, lastBeat: { ...member.lastBeat, heardAt: now } })
  }

  /** Records a version that the owner announced or that the replica has. */
  noteVersion(node: NodeId, incarnation: number, version: number): void {
    const member = this.#members.get(node)
    if (member?.lastBeat.incarnation === incarnation && version > member.latest)
      this.#set({ ...member, latest: version })
  }

  /**
   * True when a node that is not up can come up: it was heard recently, it is credible, and the replica has all its known
   * writes.
   *
   * @param held - the owner's head in the replica
   */
  canMarkUp(node: NodeId, held: Head | undefined, now: number): boolean {
    const member = this.#members.get(node)
    if (member === undefined || member.status === 'up' || !member.isCredible) return false
    if (held?.incarnation !== member.lastBeat.incarnation || held.version < member.latest) return false
    return this.#verdict(member, now) === 'up'
  }

  /** Brings the node up if `canMarkUp` allows it. Returns true when it did. */
  markUp(node: NodeId, held: Head | undefined, now: number): boolean {
    const member = this.#members.get(node)
    if (member === undefined || !this.canMarkUp(node, held, now)) return false
    const sharesPlace = member.sharesPlace || member.reason === 'replaced'
    this.#set({ ...member, status: 'up', reason: undefined, upAt: now, deathProofAt: -Infinity, sharesPlace })
    return true
  }

  /** A later dial was not refused, so an earlier proof of death no longer counts. */
  dropDeathProof(node: NodeId): void {
    const member = this.#members.get(node)
    if (member !== undefined) this.#set({ ...member, isCredible: true })
  }

  /** Something other than a refusal suggests that the node is dead, see `Member.lostAt`. */
  noteLoss(node: NodeId, at: number): void {
    const member = this.#members.get(node)
    if (member !== undefined && at > member.lostAt) this.#set({ ...member, lostAt: at })
  }

  /** A dial to the node was refused, whatever that proves. */
  noteRefusal(node: NodeId, now: number): void {
    const member = this.#members.get(node)
    if (member !== undefined && !wasRefused(member)) this.#set({ ...member, refusedAt: now })
  }

  /** The node gave a sign of life that it made after all that suggests its death. */
  noteSurvival(node: NodeId): void {
    const member = this.#members.get(node)
    if (member === undefined) return
    const outlivedRefusal = wasRefused(member)
    if (member.isCredible && member.lostAt === -Infinity && member.outlivedRefusal === outlivedRefusal) return
    this.#set({ ...member, isCredible: true, lostAt: -Infinity, outlivedRefusal })
  }

  /** A dial proved that the node is dead, see `judgeDial`. Returns true when it was up. */
  markDead(node: NodeId, reason: Absence, now: number): boolean {
    const member = this.#members.get(node)
    if (member === undefined) return false
    const status = member.status === 'joining' ? 'joining' : 'down'
    const hasProof = reason === 'replaced' ? member.deathProofAt !== -Infinity : !member.isCredible
    const isNews = member.reason === undefined || member.reason === 'silent'
    this.#set({
      ...member,
      status,
      reason: isNews ? reason : member.reason,
      deathProofAt: hasProof ? member.deathProofAt : now,
      isCredible: false,
    })
    return member.status === 'up'
  }

  /** The node closed. Removes it, and ignores this incarnation from now on. Returns the removed member, if there was one. */
  markLeft(node: NodeId, incarnation: number): Member | undefined {
    const member = this.#members.get(node)
    const latest = (member?.lastBeat ?? this.#retired.get(node))?.incarnation ?? 0
    if (latest > incarnation) return undefined
    if (!this.hasLeft(node, incarnation))
      this.#retired.add(node, { incarnation, version: Infinity, beat: Infinity })
    this.#delete(node)
    return member
  }

  /** Removes a node without remembering it, so it can return at once. */
  forget(node: NodeId): void {
    this.#delete(node)
  }

  /** Marks nodes down or purges them when their silence is too long. Stops when `limit` is reached: call it again. */
  judge(now: number, limit = Infinity): Verdicts {
    if (now < this.#dueAt - ROUNDING_MS) return NO_VERDICTS
    const down: NodeId[] = []
    const purged: Member[] = []
    this.#dueAt = Infinity
    for (const member of this.#members.values()) {
      // A member that changes now was due. So the next call visits all again, also those that the limit leaves out.
      this.#dueAt = Math.min(this.#dueAt, this.#dueAtOf(member))
      const verdict = this.#verdict(member, now)
      if (verdict === 'up') continue
      if (down.length + purged.length >= limit) break
      if (member.status === 'up') {
        down.push(member.node)
        this.#set({ ...member, status: 'down', reason: 'silent' })
      }
      if (verdict === 'purge') {
        const { incarnation, beat } = member.lastBeat
        purged.push(member)
        this.#retired.add(member.node, { incarnation, version: member.latest, beat })
        this.#delete(member.node)
      }
    }
    return { down, purged }
  }

  /**
   * This node's own event loop was blocked for `lateMs`. That time does not count as silence of the other nodes.
   *
   * @param lateMs - `Infinity` restarts every silence now
   */
  compensateStall(lateMs: number, now: number): void {
    for (const member of this.#members.values()) {
      if (member.status === 'down') continue
      const heardAt = Math.min(now, member.lastBeat.heardAt + lateMs)
      const calledAt = isCalled(member) ? Math.min(now, member.calledAt + lateMs) : member.calledAt
      const lostAt = Math.min(now, member.lostAt + heardAt - member.lastBeat.heardAt)
      this.#set({ ...member, calledAt, lostAt, lastBeat: { ...member.lastBeat, heardAt } })
    }
  }

  /**
   * Counts the members that are down because they are silent.
   *
   * `together`: those of them that were last heard within about two down periods. Many at once suggest that this node is
   * cut off.
   *
   * @param counts - whether a member counts at all
   */
  countSilent(
    now: number,
    counts: (node: NodeId) => boolean = () => true,
  ): { readonly known: number; readonly silent: number; readonly together: number } {
    let known = 0
    let silent = 0
    let together = 0
    for (const { node, status, reason, lastBeat } of this.#members.values()) {
      if (!counts(node)) continue
      known++
      if (status !== 'down' || reason !== 'silent') continue
      silent++
      if (now - lastBeat.heardAt <= 2 * Math.max(this.#limits.downPeriodMs, 2 * lastBeat.promiseMs))
        together++
    }
    return { known, silent, together }
  }

  #addMember(node: NodeId, sign: SignOfLife, now: number): SignResult {
    const retired = this.#retired.get(node)
    if (!canRevive(retired, sign) || this.#isTooOld(sign, now)) return { kind: 'outdated' }
    if (this.#members.size >= this.#limits.maxNodes) return { kind: 'full' }
    this.#retired.delete(node)
    const lastBeat = updateLastBeat(undefined, sign, now)
    this.#set(newMember(node, lastBeat, retired?.incarnation === sign.incarnation ? retired.version : 0))
    return { kind: 'new' }
  }

  /** A node with the same limits would already have purged an owner after such a silence. */
  #isTooOld({ heardAt, promiseMs }: SignOfLife, now: number): boolean {
    return judge(now - heardAt, promiseMs, this.#limits) === 'purge'
  }

  #verdict(member: Member, now: number): Verdict {
    const { lastBeat } = member
    const verdict = judge(now - lastBeat.heardAt, lastBeat.promiseMs, this.#limits)
    return verdict === 'up' && now > this.#callDueAt(member) ? 'down' : verdict
  }

  #callDueAt(member: Member): number {
    const { calledAt, lastBeat, backdating } = member
    return isCalled(member) ? callDueAt(calledAt, lastBeat.heardAt, backdating, this.#limits) : Infinity
  }

  /** The time until which the verdict about a member stays the same, if nothing is heard of it. */
  #dueAtOf(member: Member): number {
    const { status, lastBeat } = member
    const purgeAt = lastBeat.heardAt + this.#limits.permdownPeriodMs
    if (status !== 'up') return purgeAt
    const silentAt = lastBeat.heardAt + allowedSilenceMs(lastBeat.promiseMs, this.#limits)
    return Math.min(purgeAt, silentAt, this.#callDueAt(member))
  }

  #set(member: Member): void {
    this.#count(this.#members.get(member.node), -1)
    this.#count(member, 1)
    this.#members.set(member.node, member)
    this.#lastHeardAt = Math.max(this.#lastHeardAt, member.lastBeat.heardAt)
    this.#dueAt = Math.min(this.#dueAt, this.#dueAtOf(member))
  }

  #delete(node: NodeId): void {
    this.#count(this.#members.get(node), -1)
    this.#members.delete(node)
  }

  /** Adds a member to the counts, or removes it from them. */
  #count(member: Member | undefined, change: 1 | -1): void {
    if (member?.status === 'up') this.#up += change
    else if (member?.status === 'down' && member.reason === 'silent') this.#silent += change
    else if (member?.status === 'joining' && !member.isCredible) this.#notCredible += change
  }
}

/** Whether it was asked for a sign of life, and has not given one. */
const isCalled = ({ calledAt, lastBeat }: Member): boolean => calledAt > lastBeat.heardAt

const wasRefused = ({ refusedAt }: Member): boolean => refusedAt !== -Infinity

const newMember = (node: NodeId, lastBeat: LastBeat, latest: number): Member => ({
  node,
  lastBeat,
  status: 'joining',
  reason: undefined,
  latest,
  upAt: -Infinity,
  deathProofAt: -Infinity,
  isCredible: true,
  sharesPlace: false,
  lostAt: -Infinity,
  refusedAt: -Infinity,
  outlivedRefusal: false,
  calledAt: -Infinity,
  backdating: undefined,
})
