import type { MeasuredLoad } from '../../../base/time/load.ts'
import type { Ticker } from '../../../base/time/ticker.ts'
import type { NodeId } from '../../../core/frame.ts'
import type { Member } from '../../../core/life/member.ts'
import { beatsRarely, OF_DOWN_PERIOD } from '../../../core/life/deadlines.ts'
import type { Membership } from '../../../core/membership.ts'
import { someBeatRarely } from '../../../core/scale.ts'
import { encodeHint, kindOf, type Hint } from '../../../wire/gossip.ts'
import type { OfferedHead } from '../../../wire/sync-message.ts'
import type { Broadcaster } from '../../gossip/broadcaster.ts'
import { reachOf } from '../../gossip/reach.ts'
import type { RepairQueue } from '../../gossip/repair-queue.ts'
import type { KnownNodes } from '../../membership/known-nodes.ts'
import { REVISION } from '../../membership/node-entry.ts'
import type { ResolvedTrackerOptions } from '../../options.ts'
import type { NeighbourLists } from '../neighbour-lists.ts'
import { Alarms } from './alarms.ts'
import { CALL, Calls } from './calls.ts'
import { RollCall } from './roll-call.ts'

interface EarlierReleasePorts {
  readonly ticker: Ticker
  readonly load: MeasuredLoad
  readonly queue: RepairQueue
  readonly broadcaster: Broadcaster
  readonly lists: NeighbourLists
  readonly requestBeats: () => void
  /** From now on, nodes are presumed to live. */
  readonly begun: () => void
  readonly ping: (peer: NodeId) => Promise<boolean>
}

/**
 * All that a large cluster needs for nodes before 0.8.0. They neither send ages nor pass them on, so while one is up, a high age
 * proves nothing. They presume that a node lives until a report names it or the roll is called, and this node then does the same.
 * In return, it calls the roll whenever one of its links falls silent.
 */
export class EarlierReleases {
  readonly alarms: Alarms
  readonly #options: ResolvedTrackerOptions
  readonly #known: KnownNodes
  readonly #membership: Membership
  readonly #ports: EarlierReleasePorts
  readonly #calls: Calls
  readonly #rollCall: RollCall
  /** Those that are up. */
  readonly #nodes = new Set<NodeId>()
  /** When the first one came up. */
  #begunAt = -Infinity
  /** When the last one went. The duties last for another down period, because reports may still be due. */
  #goneAt = -Infinity
  #isActive = false
  /** When all members were last called, and the beginning of the silence that was told. */
  #expected = { at: -Infinity, since: Infinity }
  #lostAt = -Infinity

  constructor(options: ResolvedTrackerOptions, known: KnownNodes, ports: EarlierReleasePorts) {
    this.#options = options
    this.#known = known
    this.#membership = known.membership
    this.#ports = ports
    this.#calls = new Calls(options, known.membership, ports.ticker)
    this.#rollCall = new RollCall(options, { ...ports, sent: (hint) => this.hinted(hint) })
    this.alarms = new Alarms(options, known.membership, {
      ticker: ports.ticker,
      areNeeded: () => this.#needsReports,
      raise: (peer, heardAt) => {
        if (!this.#isDispensable(peer)) this.#callRoll(heardAt, this.alarms.periodOf(peer))
      },
    })
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  get #needsReports(): boolean {
    return this.#isActive && someBeatRarely(this.#membership.counts)
  }

  /** Whether the ages of this node may fail to arrive although it lives. */
  mayHide(node?: NodeId): boolean {
    return this.#isActive || (node !== undefined && this.#revisionOf(node) < REVISION)
  }

  /** Nodes before 0.4.0 do not answer every challenge. */
  readonly mayIgnoreChallenges = (node: NodeId): boolean =>
    /^0\.[0-3]\./.test(this.#known.directory.factsOf(node).library)

  /** The run time until which the member is presumed to have lived. */
  presumedUntil(member: Member): number {
    const isAboutToComeUp = !this.#nodes.has(member.node) && this.#revisionOf(member.node) < REVISION
    if (isAboutToComeUp) return Infinity
    if (this.#goneAt === -Infinity) return -Infinity
    const goneAt = this.#nodes.size > 0 ? Infinity : this.#ports.ticker.runTime(this.#goneAt)
    return Math.min(goneAt, this.#calls.of(member)?.since ?? Infinity)
  }

  /** A peer that has missed a report learns of it because the node is left out of a sync. */
  isReported(member: Member): boolean {
    return this.#calls.isReported(member)
  }

  /** Nodes before 0.6.0 take a hint for a report only if it calls the roll. */
  adapt(hint: Hint): Hint {
    const rollCall = kindOf(hint) !== 'late' && [...this.#nodes].some((node) => this.#revisionOf(node) === 0)
    // A report sets deadlines. So a message that has waited here during a pause must not shorten the silence.
    const linkMs = Math.ceil(this.alarms.silenceOf(hint.node) ?? 0)
    const isLonger = this.#needsReports && linkMs > (hint.silentMs ?? Infinity)
    return { ...hint, rollCall, ...(isLonger && { silentMs: linkMs }) }
  }

  /** A hint was sent or received. */
  hinted(hint: Hint): void {
    const { node, incarnation, rollCall, silentMs } = hint
    const isReport = this.#needsReports && kindOf(hint) !== 'late'
    if (rollCall || (isReport && node === this.#options.transport.id)) this.#rollCall.answer()
    if (!isReport) return
    if (rollCall) {
      this.#rollCall.lastAt = this.#now
      this.#expectAll(silentMs)
    }
    const member = this.#membership.get(node)
    if (member?.lastBeat.incarnation === incarnation) this.#calls.add(member, silentMs, 'report')
  }

  /** The node has come up, gone down, or restarted. */
  changed(node: NodeId, event: string): void {
    const member = this.#membership.get(node)
    // Its new connection ends the alarm, but the nodes behind it may have failed too.
    if (event === 'restarted' && this.#needsReports && this.#ports.lists.of(node) !== undefined)
      this.#callRoll(this.#now - (this.alarms.silenceOf(node) ?? 0), 0)
    if (member?.status !== 'up' && this.#nodes.delete(node)) {
      this.#goneAt = this.#now
      this.#membership.reconsider()
    }
    if (member === undefined || event !== 'up') return
    if (this.#revisionOf(node) < REVISION) {
      const isFirst = this.#nodes.size === 0
      if (isFirst) this.#begin()
      this.#nodes.add(node)
      this.#membership.reconsider()
      if (isFirst) this.#ports.begun()
    }
    const answeredAt = this.#expected.at + CALL.answer * (member.downPeriodMs ?? this.#options.downPeriodMs)
    if (member.lastBeat.heardAt < answeredAt) this.#calls.add(member, undefined, 'roll call')
    this.alarms.update(node)
  }

  /** The new neighbour, or the nodes behind it, may have missed a call. */
  connected(peer: NodeId): void {
    const member = this.#membership.get(peer)
    this.alarms.connected(peer)
    if (!this.#needsReports) return
    if (member !== undefined && (member.life.is === 'down' || this.#calls.isUnheard(member)))
      this.#ports.requestBeats()
    const pauseMs = this.#rollCall.lastAt + CALL.answer * this.#options.downPeriodMs - this.#now
    const connectedAt = this.#ports.ticker.runTime(this.#now)
    // A node that was reported by then is left out of the sync.
    const isOffered = (each: Member): boolean => {
      const call = this.#calls.of(each)
      return call?.isInRollCall === true && call.reportedAt > connectedAt
    }
    this.#callIfUnheard(this.#expected.since, Math.max(0, pauseMs), isOffered)
  }

  disconnected(peer: NodeId, isReleased: boolean): void {
    if (isReleased || this.#isDispensable(peer)) this.alarms.forget(peer)
    else {
      this.alarms.disconnected(peer)
      this.#lostAt = this.#now
      // Reports may be lost with the connection, and nodes before 0.6.0 do not show them in a sync.
      if (this.#needsReports && [...this.#nodes].some((node) => this.#revisionOf(node) === 0))
        this.#expectAll()
    }
  }

  /** After a lost connection, the nodes that a peer leaves out of a sync stand for the reports that this node has missed. */
  offered(peer: NodeId, heads: readonly OfferedHead[]): void {
    if (!this.#needsReports || this.#now > this.#lostAt + this.#options.downPeriodMs) return
    if (!heads.some(({ owner, hasJoined }) => owner === peer && hasJoined === true)) return
    const offered = new Set(heads.map(({ owner }) => owner))
    for (const member of this.#membership.all()) {
      const wasUp = 'upAt' in member.life && member.life.upAt < this.#lostAt
      if (wasUp && !offered.has(member.node) && this.#calls.of(member) === undefined)
        this.#calls.add(member, undefined, 'report')
    }
  }

  tick(): void {
    const { load, lists, ping } = this.#ports
    this.#rollCall.tick()
    this.#calls.tick(load)
    this.#callOverdue()
    if (this.#isActive && this.#nodes.size === 0 && this.#now > this.#goneAt + this.#options.downPeriodMs) {
      this.#isActive = false
      this.#membership.reconsider()
    }
    // They use the list to decide whether the failure of this node needs a roll call.
    if (this.#needsReports && load.stretch === 1)
      for (const peer of lists.untold()) if (this.#nodes.has(peer)) void ping(peer)
  }

  /** This node leaves, and may be the last that could report this neighbour. Under load, its late answer says nothing. */
  async leaveSilent(node: NodeId): Promise<void> {
    const [{ transport }, { load, broadcaster }] = [this.#options, this.#ports]
    const incarnation = this.#membership.get(node)?.lastBeat.incarnation
    if (
      !this.#needsReports ||
      load.hasDelays ||
      incarnation === undefined ||
      !transport.neighbours().includes(node)
    )
      return
    const silentMs = Math.max(1, Math.ceil(this.alarms.silenceOf(node) ?? 0))
    await broadcaster.send(encodeHint(this.adapt({ node, incarnation, rollCall: false, silentMs })))
    await transport.flush()
  }

  /** The silences so far go on, although nobody has reported them. */
  #begin(): void {
    const [now, { runTime }] = [this.#now, this.#ports.ticker]
    for (const member of this.#membership.all()) {
      if (this.#membership.ages.livedAt(member.node) === -Infinity) continue
      const since = Math.max(runTime(this.#membership.heardAt(member)), this.presumedUntil(member))
      this.#calls.add(member, runTime(now) - since, 'own silence')
    }
    this.#isActive = true
    this.#begunAt = this.#goneAt = now
    for (const peer of this.#options.transport.neighbours()) this.alarms.update(peer)
    this.#callOverdue()
  }

  /**
   * Calls the roll once if one of those silences becomes overdue. The node may be dead, and then the earlier node must learn of it.
   * Or it lives behind the earlier node, which passes on no ages, and then only its answer keeps it up.
   */
  #callOverdue(): void {
    const [now, { downPeriodMs }] = [this.#now, this.#options]
    if (this.#rollCall.lastAt >= this.#begunAt || now > this.#begunAt + downPeriodMs) return
    const since = now - OF_DOWN_PERIOD.overdue * downPeriodMs
    this.#callIfUnheard(since, 0, (member) => this.#membership.heardAt(member) <= since)
  }

  #callRoll(heardAt: number, periodMs: number): void {
    // The call may be left out, or wait for its budget.
    this.#expectAll(this.#now - heardAt)
    // The link is probed in each quarter of the period, so it has failed by then.
    this.#rollCall.send(heardAt, heardAt + CALL.answer * periodMs, this.#drawDelayMs(periodMs))
  }

  #callIfUnheard(since: number, delayMs: number, counts: (member: Member) => boolean): void {
    const { downPeriodMs } = this.#options
    const isUnheard = (member: Member): boolean =>
      beatsRarely(member, this.#options) && this.#calls.isUnheard(member) && counts(member)
    // At a slow node, the answers are probably only late.
    const isNeeded = (): boolean =>
      !this.#ports.load.hasLongDelays && [...this.#membership.all()].some(isUnheard)
    const toldAt = Math.max(since, this.#now + delayMs - CALL.alarm * downPeriodMs)
    if (isNeeded())
      this.#rollCall.send(toldAt, this.#now, delayMs + this.#drawDelayMs(downPeriodMs), isNeeded)
  }

  #drawDelayMs(periodMs: number): number {
    return (this.#options.random.next() * OF_DOWN_PERIOD.step * periodMs) / 2
  }

  #expectAll(silentMs?: number): void {
    const [at, { downPeriodMs }] = [this.#now, this.#options]
    const since = at - (silentMs ?? CALL.alarm * downPeriodMs)
    // After a split there is a call for each lost node. To visit all members for each would cost their square.
    if (at - this.#expected.at < (OF_DOWN_PERIOD.step * downPeriodMs) / 2 && since >= this.#expected.since)
      return
    this.#expected = { at, since }
    for (const member of this.#membership.all()) this.#calls.add(member, silentMs, 'roll call')
  }

  /** Nobody depends on a node that has left, if each can dial whom it likes. */
  #isDispensable(peer: NodeId): boolean {
    return this.#membership.get(peer) === undefined && reachOf(this.#options, this.#membership) !== 'some'
  }

  #revisionOf(node: NodeId): number {
    return this.#known.directory.factsOf(node).revision
  }
}
