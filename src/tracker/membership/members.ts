import type { Finding } from '../../core/dial-verdict.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Change, DialMode, Effect, Evidence, Purpose, Surroundings } from '../../core/life/evidence.ts'
import { isUnheard, reasonOf, wasFoundDead, type Member } from '../../core/life/member.ts'
import { canComeUp } from '../../core/life/return.ts'
import type { SignOfLife } from '../../core/liveness.ts'
import { isLarge } from '../../core/scale.ts'
import type { BeatRequests } from '../failure-detection/beat-requests.ts'
import type { Challenges } from '../failure-detection/challenges.ts'
import type { Hints } from '../failure-detection/hints.ts'
import type { Prober } from '../failure-detection/prober.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import { Delays } from '../../base/time/delays.ts'
import type { Report } from '../types.ts'
import { Admission } from './admission.ts'
import { Conflicts } from './conflicts.ts'
import { Dials } from './dials.ts'
import { Isolation } from './isolation.ts'
import type { KnownNodes } from './known-nodes.ts'
import { showChange } from './node-changes.ts'
import { PurgedNodes } from './purged-nodes.ts'

/** A member can invent 10,000 nodes that go down together. In one turn, that would take 100 ms of CPU, without the listeners (measured). */
const MAX_VERDICTS_PER_TURN = 128

export interface MembersPorts {
  readonly report: Report
  /** Writes of `owner` are missing here, and `via` has them. */
  readonly behind: (owner: NodeId, via: NodeId) => void
  readonly hints: Surroundings['hints'] & Pick<Hints, 'send'>
  readonly prober: Pick<Prober, 'check' | 'pingIndirectly' | 'pingThrough'>
  readonly challenges: Pick<Challenges, 'send' | 'extraWaitMs'>
  readonly requests: Pick<BeatRequests, 'isOpen' | 'send'>
  readonly ages: Surroundings['ages']
  readonly runTime: Surroundings['runTime']
  readonly load: Surroundings['load']
  readonly changed: (was: Member, event: Change['event']) => void
  /** `step` has run for a member. Also called if that caused no event. */
  readonly weighed: () => void
  /** This node hears of an incarnation for the first time. */
  readonly started: (incarnation: number, earlier: number | undefined) => void
}

/** The driver of `step`. It passes evidence in, runs the effects, and passes their results in again. */
export class Members {
  readonly #options: ResolvedTrackerOptions
  readonly #known: KnownNodes
  readonly #ports: MembersPorts
  readonly #around: Surroundings
  readonly #dials: Dials
  readonly #delays: Delays
  readonly #purged: PurgedNodes
  readonly #isolation: Isolation
  readonly #conflicts: Conflicts
  readonly #admission: Admission
  /** The `accessVersion` of the transport when `#removeDisallowed` last visited all members. */
  #accessVersion: number | undefined
  #isClosed = false

  constructor(options: ResolvedTrackerOptions, known: KnownNodes, ports: MembersPorts) {
    const { clock, transport } = options
    this.#options = options
    this.#known = known
    this.#ports = ports
    this.#dials = new Dials(transport)
    this.#delays = new Delays(options)
    this.#purged = new PurgedNodes(transport)
    this.#isolation = new Isolation(known.membership, known.acquaintances.hasMet, ports.report)
    this.#conflicts = new Conflicts(transport, known.replica, known.membership, known.directory)
    this.#admission = new Admission(clock, (node, newcomer) => {
      if (this.#conflicts.haveOnePlace(node, newcomer)) this.weigh(node, { is: 'addressTaken' })
      return this.#dial(node, 'queued', 'conflict')
    })
    this.#around = {
      limits: options,
      counts: known.membership.counts,
      haveManyDied: () => known.membership.haveManyDied(clock.now()),
      isNeighbour: (node) => this.#conflicts.isNeighbour(node),
      ages: ports.ages,
      held: (node) => known.replica.head(node),
      heldBeat: (node) => known.verified.headOf(node)?.beat ?? -1,
      hints: ports.hints,
      challenges: ports.challenges,
      requests: ports.requests,
      load: ports.load,
      runTime: ports.runTime,
    }
  }

  /** Whether so many nodes fell silent together that this node itself is probably cut off. */
  get isolated(): boolean {
    return this.#isolation.isActive
  }

  /** In a large cluster, whether the member is up but answers nobody. */
  isProbablyGone(member: Member): boolean {
    return isLarge(this.#around.counts) && isUnheard(member)
  }

  /** Takes one step in the life of a node. Returns true if its state changed. */
  weigh(node: NodeId, evidence: Evidence): boolean {
    const step = this.#known.membership.apply(node, evidence, this.#options.clock.now(), this.#around)
    if (step === undefined) return false
    this.#ports.weighed()
    for (const effect of step.effects) this.#run(step.was, effect, false)
    if (evidence.is === 'dialled' || evidence.is === 'atOurAddress') this.#forgetIfReplaced(node)
    return step.member.life.is !== step.was.life.is
  }

  /**
   * Stops dialling a dead node once a member has its addresses. A process that is no member may be there only for a moment, so the dials
   * then go on. If the node lives after all, `#emit` gives its addresses back to the transport.
   */
  #forgetIfReplaced(node: NodeId): void {
    if (this.#known.membership.get(node)?.life.is === 'dead' && this.#conflicts.isPlaceTaken(node))
      this.#options.transport.forget(node)
  }

  receiveSign(owner: NodeId, sign: SignOfLife): 'accepted' | 'outdated' | 'full' {
    const known = this.#known.membership.get(owner)?.lastBeat.incarnation
    const result = this.#known.membership.accept(owner, sign, this.#options.clock.now())
    if (result === 'full' && this.#dropDown()) return this.receiveSign(owner, sign)
    if (result === 'outdated' || result === 'full') return result
    if (sign.incarnation !== known) this.#ports.started(sign.incarnation, known)
    if (result === 'new') this.#purged.delete(owner)
    else this.weigh(owner, { is: 'beat', sign })
    return 'accepted'
  }

  /** The transport dialled a node by itself. */
  redialled(node: NodeId, found: Exclude<Finding, 'alive'>): void {
    if (found !== 'unknown') this.#purged.found(node, found)
    this.weigh(node, { is: 'dialled', found, purpose: 'transport' })
  }

  markLeft(owner: NodeId, incarnation: number): void {
    if (this.weigh(owner, { is: 'left', incarnation })) this.#purged.delete(owner)
  }

  /** The owner announced new addresses while it is up. */
  announcePlace(owner: NodeId): void {
    for (const node of this.#conflicts.of(owner))
      if (this.#conflicts.haveOnePlace(node, owner)) this.weigh(node, { is: 'addressAnnounced' })
    this.#known.directory.announcePlace(owner)
  }

  /** @param now - when the tick began */
  judge(now: number): void {
    const { suspicions, directory } = this.#known
    this.#removeDisallowed()
    this.#judgeSilence(now)
    for (const node of suspicions.tick().flatMap((id) => directory.infoOf(id) ?? []))
      this.#ports.report('node_recovered', { node })
  }

  /**
   * Makes room for a new node: of the members that are down, purges the one that has been silent for longest. Returns false if there is none.
   */
  #dropDown(): boolean {
    const { membership } = this.#known
    let oldest: Member | undefined
    for (const member of membership.size > membership.upCount ? membership.all() : []) {
      const isOlder = member.lastBeat.heardAt < (oldest?.lastBeat.heardAt ?? Infinity)
      if (isOlder && reasonOf(member) !== undefined) oldest = member
    }
    return (
      oldest !== undefined && this.weigh(oldest.node, { is: 'removed', reason: reasonOf(oldest) ?? 'silent' })
    )
  }

  /** Purges a node that this one has never met. It may be invented, and must not keep others out. */
  dropStranger(): boolean {
    const stranger = this.#known.acquaintances.lastStranger()
    return stranger !== undefined && this.weigh(stranger, { is: 'removed', reason: 'silent' })
  }

  /** Tries to make the node a neighbour. A failure is no evidence, because the addresses may be unsigned ones from a third node. */
  connect(node: NodeId): void {
    const member = this.#known.membership.get(node)
    if (member !== undefined) void this.#dials.dial(member, 'queued')
  }

  close(): void {
    this.#isClosed = true
    this.#delays.close()
  }

  /** Visits the members only when the list of allowed nodes may have changed. New members need no check: `OwnerEntries` admits no others. */
  #removeDisallowed(): void {
    const { transport } = this.#options
    const { accessVersion } = transport
    if (accessVersion !== undefined && accessVersion === this.#accessVersion) return
    this.#accessVersion = accessVersion
    for (const member of this.#known.membership.all())
      if (!transport.allows(member.node)) this.weigh(member.node, { is: 'removed', reason: 'disallowed' })
  }

  /** Takes several turns of the event loop if many members are due. `now` is the same in all of them. */
  #judgeSilence(now: number): void {
    const { membership } = this.#known
    const known = membership.size + this.#purged.size
    const steps = membership.judge(now, this.#around, MAX_VERDICTS_PER_TURN)
    const isOutnumbered = known > 2 * membership.upCount
    for (const { was, effects } of steps) for (const effect of effects) this.#run(was, effect, isOutnumbered)
    if (steps.length < MAX_VERDICTS_PER_TURN) this.#isolation.judge(now)
    else this.#options.clock.setTimer(() => this.#judgeSilence(now), 0)
  }

  /** @param isOutnumbered - this node has lost at least half of the cluster */
  #run(was: Member, effect: Effect, isOutnumbered: boolean): void {
    const { node } = was
    const { hints, challenges, prober, requests, behind } = this.#ports
    if (effect.do === 'emit') this.#emit(was, effect, isOutnumbered)
    else if (effect.do === 'hint') hints.send(node, effect)
    else if (effect.do === 'challenge') challenges.send(node)
    else if (effect.do === 'pingThrough')
      void prober
        .pingThrough(effect.via, node)
        .then((isReached) => this.#tellResult(was, isReached ? effect.answer : { is: 'notReached' }))
    else if (effect.do === 'probe') prober.check(node)
    else if (effect.do === 'sync') behind(node, effect.via)
    else if (effect.do === 'admit') this.#admit(node)
    else if (effect.do === 'dial') void this.#dial(node, effect.mode, effect.purpose)
    else if (effect.do === 'ping')
      void prober
        .pingIndirectly(node)
        .then((isReached) => this.#tellResult(was, { is: 'pinged', isReached, purpose: effect.purpose }))
    else if (effect.do === 'wait') {
      const spreadMs = effect.spreadMs === 0 ? 0 : effect.spreadMs * this.#options.random.next()
      void this.#delays.wait(effect.ms + spreadMs).then(() => this.#tellResult(was, effect.next))
    } else requests.send()
  }

  /** The result of an effect says nothing about a later incarnation. */
  #tellResult({ node, lastBeat }: Member, evidence: Evidence): void {
    const isSame = this.#known.membership.get(node)?.lastBeat.incarnation === lastBeat.incarnation
    if (isSame && !this.#isClosed) this.weigh(node, evidence)
  }

  /** Resolves with true if the node lives. */
  async #dial(node: NodeId, mode: DialMode, purpose: Purpose): Promise<boolean> {
    const member = this.#known.membership.get(node)
    if (member === undefined) return false
    // If the node has the addresses that this one has now, a dial would reach this node itself. So it counts as
    // replaced without a dial.
    const found = await (this.#conflicts.isAtOurPlace(node)
      ? ('replaced' as const)
      : this.#dials.dial(member, mode))
    if (found !== undefined) this.#tellResult(member, { is: 'dialled', found, purpose })
    return found === 'alive' || this.#conflicts.isNeighbour(node)
  }

  /** Dials other nodes with the same name or place before a node comes up. */
  #admit(node: NodeId): void {
    const { membership } = this.#known
    if (membership.get(node)?.status === 'up') return
    if (!wasFoundDead(membership.get(node)) && this.#conflicts.isAtOurPlace(node))
      this.weigh(node, { is: 'atOurAddress' })
    const member = membership.get(node)
    if (member === undefined || !canComeUp(member, this.#options.clock.now(), this.#around)) return
    if (this.#admission.admits(node, this.#conflicts.of(node), () => this.#admit(node)))
      this.weigh(node, { is: 'admitted', downPeriodMs: this.#known.directory.factsOf(node).downPeriodMs })
  }

  #emit(was: Member, change: Change, isOutnumbered: boolean): void {
    const { node } = was
    const { event } = change
    if (event === 'up' || event === 'restarted' || event === 'purged') this.#admission.forget(node)
    this.#ports.changed(was, event)
    if (event === 'purged') {
      const mayBeSplit = change.reason === 'silent' || (change.reason === 'refused' && isOutnumbered)
      // Only a few purged nodes are still dialled, to heal a network split. An invented node must not be one of them.
      if (mayBeSplit && this.#known.acquaintances.hasMet(node))
        this.#purged.add(node, isOutnumbered, change.reason === 'refused')
      else this.#options.transport.forget(node)
    }
    const predecessor = this.#known.directory.nodeAtPlaceOf(node)
    showChange(this.#known, this.#ports.report, was, change)
    if (event === 'down') this.#known.acquaintances.release(node)
    if (event !== 'up') return
    if (predecessor !== undefined) this.#forgetIfReplaced(predecessor)
    if (wasFoundDead(was)) this.#options.transport.learn(node, this.#known.directory.factsOf(node).addresses)
    void this.#reportNameConflicts(node)
  }

  /** Reports other nodes with the same name. All stay up. A node that this one has never met is dialled first. */
  async #reportNameConflicts(owner: NodeId): Promise<void> {
    const others = this.#conflicts.withNameOf(owner)
    if (others.length === 0) return
    if (!this.#known.acquaintances.hasMet(owner) && !(await this.#dial(owner, 'queued', 'conflict'))) return
    const newer = this.#known.directory.infoOf(owner)
    for (const node of others) {
      const older = this.#known.directory.infoOf(node)
      if (older !== undefined && newer !== undefined) this.#ports.report('name_conflict', { older, newer })
    }
  }
}
