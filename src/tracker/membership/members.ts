import type { Absence } from '../../core/dial-verdict.ts'
import type { NodeId } from '../../core/frame.ts'
import type { SignOfLife } from '../../core/liveness.ts'
import type { DownReason, Member } from '../../core/membership.ts'
import type { SuspicionReporter } from './suspicion-reporter.ts'
import type { BeatRequests } from '../gossip/beat-requests.ts'
import { FEW_NODES, type ResolvedTrackerOptions } from '../options.ts'
import type { Report } from '../types.ts'
import { Admission } from './admission.ts'
import { Conflicts } from './conflicts.ts'
import { DialChecks } from './dial-checks.ts'
import { Isolation } from './isolation.ts'
import type { KnownNodes } from './known-nodes.ts'
import { PurgedNodes } from './purged-nodes.ts'
import { reportDiff } from './report-diff.ts'

/** Nodes that go down or are purged in one turn of the event loop. Each takes up to 0.1 ms. */
const MAX_VERDICTS_PER_TURN = 128

export interface MembersPorts {
  readonly report: Report
  /** Writes of `owner` are missing here, and `via` has them. */
  readonly behind: (owner: NodeId, via: NodeId) => void
  /** A dial proved the death of a node that was up. */
  readonly dead: (node: NodeId) => void
  /** Asks a node that is not up here for a beat, and its neighbours to probe it. Not if one did so within `pauseMs`. */
  readonly ask: (node: NodeId, pauseMs: number) => void
  /** Asks a node for a sign of life that it makes now. Resolves with true if a neighbour reaches it. */
  readonly challenge: (node: NodeId) => Promise<boolean>
  readonly beatRequests: Pick<BeatRequests, 'isOpen' | 'send'>
}

/**
 * Brings other nodes up and down, and reports it. `Membership` of `core` decides. This class passes it what happened, and
 * acts on its results.
 */
export class Members {
  readonly dials: DialChecks
  readonly #options: ResolvedTrackerOptions
  readonly #known: KnownNodes
  readonly #suspicions: SuspicionReporter
  readonly #ports: MembersPorts
  readonly #purged: PurgedNodes
  readonly #isolation: Isolation
  readonly #conflicts: Conflicts
  readonly #admission: Admission
  /** When `judge` last ran. */
  #judgedAt = -Infinity
  /** The `accessVersion` of the transport when `#removeDisallowed` last visited all members. */
  #accessVersion: number | undefined

  constructor(
    options: ResolvedTrackerOptions,
    known: KnownNodes,
    suspicions: SuspicionReporter,
    ports: MembersPorts,
  ) {
    const { clock, transport } = options
    this.#options = options
    this.#known = known
    this.#suspicions = suspicions
    this.#ports = ports
    this.#purged = new PurgedNodes(transport)
    this.#isolation = new Isolation(known.membership, known.acquaintances.hasMet, ports.report)
    this.#conflicts = new Conflicts(transport, known.replica, known.membership, known.directory)
    this.dials = new DialChecks(options, known.membership, this.#conflicts, (node, reason) =>
      this.markDead(node, reason),
    )
    this.#admission = new Admission(clock, (node) => this.dials.isPredecessorAlive(node))
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  /** Whether so many nodes fell silent together that this node itself is probably cut off. */
  get isolated(): boolean {
    return this.#isolation.isActive
  }

  /** A dial proved that the node is dead. */
  markDead(node: NodeId, reason: Absence): void {
    const member = this.#known.membership.get(node)
    if (member === undefined) {
      this.#purged.found(node, reason)
      return
    }
    const wasUp = this.#known.membership.markDead(node, reason, this.#now)
    this.#known.unconfirmed.delete(node)
    this.#reportDeath(member, reason)
    if (wasUp) this.#ports.dead(node)
  }

  /** The node answered a challenge. So it lives, whatever a dial found before. */
  markAlive(node: NodeId): void {
    const wasDead = this.#known.membership.get(node)?.isCredible === false
    this.#known.membership.noteSurvival(node)
    if (wasDead) this.#bringUp(node)
  }

  /**
   * Takes nodes down, or purges them, if they have been silent for too long. Purges those that are no longer allowed.
   *
   * @param now - when the tick began. If this node is blocked after that, it does not count as silence
   * @param lateMs - how long this node itself was blocked before. That does not count either
   */
  judge(now: number, lateMs: number): void {
    this.#removeDisallowed()
    if (lateMs > 0) this.#known.membership.compensateStall(lateMs, now)
    // A beat that no sync has confirmed for so long says nothing about the silence since.
    for (const node of this.#known.unconfirmed)
      if (this.#known.directory.silenceOf(node) > this.#options.downPeriodMs)
        this.#known.unconfirmed.delete(node)
    this.#askReplaced(now)
    this.#judgeSilence(now)
    this.#suspicions.tick()
  }

  /** Visits all members only after a change, because new ones are allowed: `OwnerEntries` ignores all others. */
  #removeDisallowed(): void {
    const { transport } = this.#options
    const { accessVersion } = transport
    if (accessVersion !== undefined && accessVersion === this.#accessVersion) return
    this.#accessVersion = accessVersion
    for (const member of this.#known.membership.all())
      if (!transport.allows(member.node)) this.#remove(member, 'disallowed')
  }

  /**
   * Another node answers at the address of a node that is new here. It may still live, on another host with the same
   * address. A beat that is later than this finding shows it. Asks for that beat once, because heartbeats can be rare.
   */
  #askReplaced(now: number): void {
    const since = this.#judgedAt
    this.#judgedAt = now
    if (this.#known.membership.notCredibleCount === 0) return
    for (const { node, status, isCredible, deathProofAt } of this.#known.membership.all()) {
      const dueAt = deathProofAt + this.#options.downPeriodMs
      const isDue = dueAt >= since && dueAt < now
      if (isDue && status === 'joining' && !isCredible) this.#ports.ask(node, 0)
    }
  }

  /** Takes several turns of the event loop if there are many. `now` is the same in all of them. */
  #judgeSilence(now: number): void {
    const { down, purged } = this.#known.membership.judge(now, MAX_VERDICTS_PER_TURN)
    for (const node of down) {
      const member = this.#known.membership.get(node) ?? purged.find((gone) => gone.node === node)
      if (member !== undefined) this.#bringDown(member, 'silent')
    }
    const { size, upCount } = this.#known.membership
    const isOutnumbered = size - upCount + purged.length + this.#purged.size > upCount
    for (const member of purged) this.#purge(member, member.reason ?? 'silent', isOutnumbered)
    if (down.length + purged.length < MAX_VERDICTS_PER_TURN) this.#isolation.judge(now)
    else this.#options.clock.setTimer(() => this.#judgeSilence(now), 0)
  }

  /** Records that `owner` lives. */
  receiveSign(owner: NodeId, sign: SignOfLife): 'accepted' | 'outdated' | 'full' {
    const result = this.#known.membership.receiveSign(owner, sign, this.#now)
    switch (result.kind) {
      case 'outdated':
      case 'full':
        return result.kind
      case 'restarted':
        // All entries of the old incarnation leave before the first one of the new incarnation joins.
        this.#reportDeath(result.was, 'replaced')
        this.#known.forgetEntries(owner)
        this.#admission.forget(owner)
        break
      case 'newer':
        this.#suspicions.heard(owner, sign)
        // Without a connection, the message may have waited here since before the node died.
        if (sign.direct && this.#isInDoubt(owner) && this.#conflicts.isNeighbour(owner))
          this.#known.membership.noteSurvival(owner)
        if (this.#known.membership.get(owner)?.isCredible === false) void this.#checkDeath(owner)
        break
      case 'new':
        this.#purged.delete(owner)
        break
      case 'unchanged':
    }
    return 'accepted'
  }

  #isInDoubt(node: NodeId): boolean {
    const member = this.#known.membership.get(node)
    return member?.outlivedRefusal === false && Math.max(member.lostAt, member.refusedAt) !== -Infinity
  }

  /** The owner announced new addresses while it is up. */
  claimPlace(owner: NodeId): void {
    // Only a dial shows who is at the place now.
    for (const node of this.#conflicts.of(owner)) this.dials.placeClaimed(node)
    this.#known.directory.claimPlace(owner)
  }

  /**
   * The node was proven dead, but was heard since. The beat may have been on its way, or the proof was wrong. A dial
   * decides. If it is refused again, the node is challenged.
   */
  async #checkDeath(node: NodeId): Promise<void> {
    const { membership } = this.#known
    const incarnation = membership.get(node)?.lastBeat.incarnation
    const verdict = await this.dials.check(node)
    if (verdict === 'alive' || verdict === 'unknown') membership.dropDeathProof(node)
    else {
      // A node of an earlier release answers no challenge, but it answers the pings of its neighbours.
      const isReached = membership.get(node)?.isCredible === false && (await this.#ports.challenge(node))
      if (!isReached || membership.get(node)?.lastBeat.incarnation !== incarnation) return
      membership.noteSurvival(node)
    }
    this.bringUpAfterBeat(node, node)
  }

  /**
   * Brings an owner up if it is alive and its entries are complete. Dials other nodes with the same name or place
   * first.
   */
  #bringUp(owner: NodeId): void {
    const member = this.#known.membership.get(owner)
    if (member === undefined || member.status === 'up') return
    if (member.deathProofAt === -Infinity && this.#conflicts.isAtOurPlace(owner))
      this.dials.judge(owner, 'replaced')
    const held = this.#known.replica.head(owner)
    if (!this.#known.membership.canMarkUp(owner, held, this.#now)) return
    if (!this.#admission.admits(owner, this.#conflicts.of(owner), () => this.#bringUp(owner))) return

    this.#known.membership.markUp(owner, held, this.#now)
    this.#known.unconfirmed.delete(owner)
    this.#admission.forget(owner)
    this.#known.directory.claimPlace(owner)
    const joins = this.#known.replica.show(owner)
    const info = this.#known.directory.infoOf(owner)
    if (info !== undefined) this.#ports.report('node_up', { node: info })
    reportDiff(this.#ports.report, owner, { joins })
    void this.#reportNameConflicts(owner)
  }

  /**
   * Brings an owner up because `via` told of it in a sync. Only the owner itself can end its silence: by a beat, over a
   * connection, or by accepting a dial.
   */
  async bringUpAfterSync(owner: NodeId, via: NodeId): Promise<void> {
    const member = this.#known.membership.get(owner)
    const isSilent = member?.status === 'down' && !this.#known.unconfirmed.has(owner)
    if (!isSilent || owner === via) this.#bringUp(owner)
    else if (member.isCredible && this.#isOneOfMany(owner)) this.#ports.beatRequests.send()
    // The process that answers may be a later one with the same id, so the owner itself is asked for its head.
    else if (member.isCredible && (await this.dials.isAlive(owner))) this.bringUpAfterBeat(owner, owner)
    // Either `via` has missed the death, or the owner lives and this node cannot dial it.
    else if (this.#known.membership.get(owner)?.status === 'down')
      this.#ports.ask(owner, this.#options.downPeriodMs)
  }

  /** Whether too many nodes come back together with this silent one to dial each of them. */
  #isOneOfMany(owner: NodeId): boolean {
    const areMany = this.#known.membership.silentCount > FEW_NODES || this.#ports.beatRequests.isOpen
    return areMany && !this.#conflicts.isNeighbour(owner)
  }

  /** The owner has left the cluster. */
  markLeft(owner: NodeId, incarnation: number): void {
    const member = this.#known.membership.markLeft(owner, incarnation)
    if (member === undefined) {
      // An old goodbye says nothing about a later incarnation, which may be behind a network split.
      if (this.#known.membership.hasLeft(owner, incarnation)) this.#purged.stopDialling(owner)
      return
    }
    if (member.status === 'up') this.#bringDown(member, 'left')
    this.#purge(member, 'left')
  }

  /**
   * Brings an owner up after a beat that `via` delivered. An owner that is down needs a sync first. Gossip delivers
   * missed messages some seconds late, so the beat may be from before the silence, and the entries may be outdated.
   */
  bringUpAfterBeat(owner: NodeId, via: NodeId): void {
    const member = this.#known.membership.get(owner)
    if (member?.status !== 'down') this.#bringUp(owner)
    else if (this.#known.membership.canMarkUp(owner, this.#known.replica.head(owner), this.#now)) {
      this.#known.unconfirmed.add(owner)
      this.#ports.behind(owner, via)
    }
  }

  /** @param was - the node as it was before the proof of its death */
  #reportDeath(was: Member, reason: Absence): void {
    if (was.status === 'up') this.#bringDown(was, reason)
    else if (was.reason === 'silent') {
      this.#ports.report('node_dead', { node: this.#known.directory.info({ ...was, reason }), reason })
    }
  }

  /** Forgets a node that this one has never met. It may be invented, and must not keep others out. */
  dropStranger(): boolean {
    const stranger = this.#known.acquaintances.lastStranger()
    const member = stranger === undefined ? undefined : this.#known.membership.get(stranger)
    if (member === undefined) return false
    this.#remove(member, 'silent')
    return true
  }

  /**
   * Forgets the largest node that this one has never met, if its entries take more than `bytes`. So invented nodes cannot
   * keep the memory from others. Returns false if there is none.
   */
  dropLargerStranger(bytes: number): boolean {
    const { membership, verified, acquaintances } = this.#known
    let largest: Member | undefined
    let most = bytes
    for (const member of membership.all()) {
      const size = verified.sizeOf(member.node)
      if (size <= most || acquaintances.hasMet(member.node)) continue
      largest = member
      most = size
    }
    if (largest !== undefined) this.#remove(largest, 'silent')
    return largest !== undefined
  }

  /** Forgets a node at once, and remembers nothing of it. So it can come back. */
  #remove(member: Member, reason: 'silent' | 'disallowed'): void {
    this.#known.membership.forget(member.node)
    if (member.status === 'up') this.#bringDown(member, reason)
    this.#purge(member, reason)
  }

  /** Hides the entries of a node that was up. */
  #bringDown(member: Member, reason: DownReason): void {
    const leaves = this.#known.replica.hide(member.node)
    reportDiff(this.#ports.report, member.node, { leaves, reason })
    const startsFlapping = this.#known.suspicions.recordDown(member.node)
    const info = this.#known.directory.info({ ...member, status: 'down', reason })
    this.#ports.report('node_down', { node: info, reason })
    if (startsFlapping) this.#ports.report('node_flapping', { node: info })
  }

  /** @param isOutnumbered - this node has lost at least half of the cluster */
  #purge(member: Member, reason: DownReason, isOutnumbered = false): void {
    const info = this.#known.directory.info({ ...member, status: 'down', reason })
    this.#known.forget(member.node)
    this.#admission.forget(member.node)
    const mayBeSplit = reason === 'silent' || (reason === 'refused' && isOutnumbered)
    // Invented nodes must not take the few places of those that are dialled after a network split.
    if (mayBeSplit && this.#known.acquaintances.hasMet(member.node))
      this.#purged.add(member.node, isOutnumbered)
    else this.#options.transport.forget(member.node)
    if (member.status !== 'joining') this.#ports.report('node_purged', { node: info })
  }

  /** Reports other nodes with the same name. All stay up. A node that this one has never met is dialled first. */
  async #reportNameConflicts(owner: NodeId): Promise<void> {
    const others = this.#conflicts.withNameOf(owner)
    if (others.length === 0) return
    if (!this.#known.acquaintances.hasMet(owner) && !(await this.dials.isAlive(owner))) return
    const newer = this.#known.directory.infoOf(owner)
    for (const node of others) {
      const older = this.#known.directory.infoOf(node)
      if (older !== undefined && newer !== undefined) this.#ports.report('name_conflict', { older, newer })
    }
  }
}
