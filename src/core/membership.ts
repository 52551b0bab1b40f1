import type { NodeId, SignedHead } from './frame.ts'
import { AgeTable } from './life/age-table.ts'
import type { Evidence, Step, Surroundings } from './life/evidence.ts'
import { newMember, reasonOf, wasFoundDead, type Member } from './life/member.ts'
import { beatsRarely, dueAt } from './life/deadlines.ts'
import { step } from './life/step.ts'
import { allowedSilenceMs, updateLastBeat, type LivenessLimits, type SignOfLife } from './liveness.ts'
import { RetiredTable, canRevive } from './retired.ts'
import { haveManyDied, type Counts } from './scale.ts'

export interface MembershipLimits extends LivenessLimits {
  /** Largest number of members, and of retired nodes that are remembered. */
  readonly maxNodes: number
}

export interface Transition extends Step {
  readonly was: Member
}

/** The table of members, and of those that are gone. `step` decides about each, and the caller runs the effects. */
export class Membership {
  readonly counts: Counts = { all: 0, joining: 0, up: 0, rare: 0, silent: 0, searched: 0 }
  readonly ages: AgeTable
  readonly #limits: MembershipLimits
  readonly #members = new Map<NodeId, Member>()
  readonly #retired: RetiredTable
  /** No verdict changes before this run time. After a sign of life it may be too early, until `judge` visits all members. */
  #dueAt = Infinity
  /** The last result of `countDeadSince`, and the times for which it holds. */
  #recentDeaths: { readonly count: number; readonly from: number; readonly until: number } | undefined

  /** @param hasMet - whether a node was ever connected to this one. Default: all were */
  constructor(
    limits: MembershipLimits,
    hasMet: (node: NodeId) => boolean = () => true,
    ages = new AgeTable(() => []),
  ) {
    this.ages = ages
    this.#limits = limits
    this.#retired = new RetiredTable(limits.maxNodes, hasMet)
  }

  get(node: NodeId): Member | undefined {
    return this.#members.get(node)
  }

  /** When any node has last heard the member, as far as this one knows. */
  heardAt({ node, lastBeat }: Member): number {
    return Math.max(lastBeat.heardAt, this.ages.livedAt(node))
  }

  all(): IterableIterator<Member> {
    return this.#members.values()
  }

  get size(): number {
    return this.#members.size
  }

  get upCount(): number {
    return this.counts.up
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

  /** Whether a head that a peer reports says more about the node than is known here. */
  isNews(node: NodeId, { incarnation, version, beat, left }: SignedHead): boolean {
    const member = this.#members.get(node)
    if (member?.lastBeat.incarnation !== incarnation) return true
    return left || beat > member.lastBeat.beat || version > member.latest
  }

  /** Records a version that the owner announced or that the replica has. */
  noteVersion(node: NodeId, incarnation: number, version: number): void {
    const member = this.#members.get(node)
    if (member?.lastBeat.incarnation === incarnation && version > member.latest)
      this.#set({ ...member, latest: version })
  }

  /**
   * Whether a sign of life counts. An unknown node becomes a member.
   *
   * @returns `outdated` if the incarnation is old or has left, or the sign is older than the purge (J4)
   */
  accept(node: NodeId, sign: SignOfLife, now: number): 'known' | 'new' | 'outdated' | 'full' {
    const incarnation = this.#members.get(node)?.lastBeat.incarnation
    if (sign.incarnation === incarnation) return 'known'
    if (now - sign.heardAt > this.#limits.permdownPeriodMs) return 'outdated'
    if (incarnation !== undefined) return sign.incarnation > incarnation ? 'known' : 'outdated'
    const retired = this.#retired.get(node)
    if (!canRevive(retired, sign)) return 'outdated'
    if (this.#members.size >= this.#limits.maxNodes) return 'full'
    this.#retired.delete(node)
    const lastBeat = updateLastBeat(undefined, sign, now)
    // A purged node that is heard again starts as down, not as joining. The message may be old, so the node must first prove that it lives,
    // like any other that is down (P3).
    const life = { is: 'down', reason: 'silent', since: lastBeat.heardAt } as const
    this.#set(
      retired?.incarnation === sign.incarnation
        ? { ...newMember(node, lastBeat, retired.version), life }
        : newMember(node, lastBeat),
    )
    this.#dueAt = -Infinity
    return 'new'
  }

  /** Takes one step. Undefined if the node is no member, except for a goodbye: that is recorded for any node. */
  apply(node: NodeId, evidence: Evidence, now: number, around: Surroundings): Transition | undefined {
    const was = this.#members.get(node) ?? (evidence.is === 'left' ? this.#former(node, now) : undefined)
    if (was === undefined) return undefined
    const { member, effects } = step(was, evidence, now, around)
    if (member !== was) {
      this.#set(member)
      this.#dueAt = Math.min(this.#dueAt, dueAt(member, around))
    }
    return { was, member, effects }
  }

  #former(node: NodeId, heardAt: number): Member {
    const { incarnation = 0, beat = 0 } = this.#retired.get(node) ?? {}
    return newMember(node, { incarnation, beat, promiseMs: 0, heardAt })
  }

  /** Gives the evidence `time` to each member whose deadline has come. Stops after `limit` steps with effects: call it again. */
  judge(now: number, around: Surroundings, limit = Infinity): Transition[] {
    const transitions: Transition[] = []
    if (around.runTime(now) < this.#dueAt) return transitions
    this.#dueAt = Infinity
    for (const member of this.#members.values()) {
      // This is the due time before the step. For a member that is due, it lies in the past, and so does `#dueAt` then.
      // So the next call visits all members again, also those that `limit` leaves out now.
      const at = dueAt(member, around)
      this.#dueAt = Math.min(this.#dueAt, at)
      if (around.runTime(now) < at) continue
      const transition = this.apply(member.node, { is: 'time' }, now, around)
      if (transition === undefined || transition.effects.length === 0) continue
      if (transitions.push(transition) >= limit) break
    }
    return transitions
  }

  /**
   * Counts the members that may still live, and those of them that are down as silent. It leaves out those that are proven
   * dead, and those that fell silent long before `at`.
   *
   * @param counts - whether a member counts at all
   */
  countSilent(at: number, counts: (node: NodeId) => boolean = () => true): { known: number; silent: number } {
    const found = { known: 0, silent: 0 }
    for (const member of this.#members.values()) {
      const { heardAt, promiseMs } = member.lastBeat
      const isLongSilent =
        member.status !== 'up' && at - heardAt > 2 * allowedSilenceMs(promiseMs, this.#limits)
      if (isLongSilent || wasFoundDead(member) || !counts(member.node)) continue
      found.known++
      if (member.status === 'down') found.silent++
    }
    return found
  }

  haveManyDied(now: number): boolean {
    return haveManyDied(this.countDeadSince(now - this.#limits.downPeriodMs), this.counts)
  }

  /** `judge` may ask once for each member, so the result is kept until it changes. */
  countDeadSince(at: number): number {
    const kept = this.#recentDeaths
    if (kept !== undefined && at >= kept.from && at < kept.until) return kept.count
    const deaths = { count: 0, from: at, until: Infinity }
    for (const { life } of this.#members.values()) {
      if (life.is !== 'dead' || life.since <= at) continue
      deaths.count++
      deaths.until = Math.min(deaths.until, life.since)
    }
    this.#recentDeaths = deaths
    return deaths.count
  }

  #set(member: Member): void {
    const was = this.#members.get(member.node)
    this.ages.follow(member)
    if (was !== undefined) this.#count(was, -1)
    if (was?.life !== member.life && (was?.life.is === 'dead' || member.life.is === 'dead')) {
      this.#recentDeaths = undefined
      // After many deaths, silent members are suspected sooner. So `judge` must compute all deadlines again.
      this.#dueAt = -Infinity
    }
    if (member.life.is === 'gone') {
      const { incarnation, beat } = member.lastBeat
      this.#members.delete(member.node)
      this.#retired.add(member.node, { incarnation, version: member.latest, beat })
      return
    }
    this.#count(member, 1)
    this.#members.set(member.node, member)
  }

  #count(member: Member, change: 1 | -1): void {
    this.counts.all += change
    if (member.life.is === 'joining') this.counts.joining += change
    if (member.status === 'up' && beatsRarely(member, this.#limits)) this.counts.rare += change
    if (member.status === 'up') this.counts.up += change
    else if (reasonOf(member) === 'silent') this.counts.silent += change
    if (member.doubt.search !== undefined) this.counts.searched += change
  }
}
