import { Delays } from '../../base/time/delays.ts'
import type { MeasuredLoad } from '../../base/time/load.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Member } from '../../core/life/member.ts'
import { OF_DOWN_PERIOD } from '../../core/life/silence.ts'
import type { Membership } from '../../core/membership.ts'
import {
  areEnoughWitnesses,
  areManyDown,
  areManyLost,
  areManyReported,
  haveManyDied,
  isLarge,
  isOnSmallSide,
  reliesOnReports,
} from '../../core/scale.ts'
import { tagOf, type NeighbourList } from '../../wire/probe-message.ts'
import type { Broadcaster } from '../gossip/broadcaster.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Alarms } from './alarms.ts'
import type { Hints } from './hints.ts'
import type { NeighbourLists } from './neighbour-lists.ts'
import type { RollCall } from './roll-call.ts'

/** After the report of another node, the failed one has this part of the down period to answer. Then its other neighbours report too. */
const ANSWER_FIRST = 1 / 20
/** Load lengthens the wait for their reports by at most this factor. */
const MAX_PATIENCE = 4
/** As many probe time-outs as a neighbour waits before it suspects a node. */
const HAND_OVER_TIMEOUTS = 3

export interface WitnessPorts {
  readonly load: MeasuredLoad
  readonly alarms: Pick<Alarms, 'periodOf' | 'silenceOf'>
  readonly lists: NeighbourLists
  readonly hints: Pick<
    Hints,
    'suspected' | 'report' | 'reportersOf' | 'silentSince' | 'lastAt' | 'areAsksFrequent'
  >
  readonly rollCall: Pick<RollCall, 'isCalledByReports' | 'callSoon' | 'expect' | 'request'>
  readonly broadcaster: Pick<Broadcaster, 'floodBeatWithin'>
  /** Sets the deadline of a node that has been silent for so long. */
  readonly expect: (peer: NodeId, silentMs: number) => void
  readonly isReported: (member: Member) => boolean
  readonly countReported: () => number
  /** Whether no neighbour answers. */
  readonly isStranded: () => boolean
  readonly hangUp: (peer: NodeId) => void
  readonly isHealing: () => boolean
}

/**
 * Decides whether a failure in a large cluster needs a roll call. The witnesses of a failure are the neighbours of the failed node, and
 * each of them reports it once.
 *
 * A node is hidden if all its neighbours have failed or are cut off, because then nobody reports its silence. But the way from here to
 * such a node passes a failed node whose next neighbour cannot report. So if all listed neighbours of a failed node have reported,
 * or were reported themselves, nobody is hidden behind it. Only otherwise is the roll called.
 */
export class Witnesses {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #ports: WitnessPorts
  readonly #delays: Delays
  /** When another node has last reported any node. */
  #reportedAt = -Infinity
  #waits = 0
  /** The last tick at which many nodes were down. While a split heals, the present number is soon too low to show it. */
  #splitAt = -Infinity
  /** The last tick at which the cluster had each size. */
  readonly #sizes = new Map<number, number>()
  #shrunkAt = -Infinity

  constructor(options: ResolvedTrackerOptions, membership: Membership, ports: WitnessPorts) {
    this.#options = options
    this.#membership = membership
    this.#ports = ports
    this.#delays = new Delays(options)
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  get #areManyReported(): boolean {
    return areManyReported(this.#ports.countReported())
  }

  /** Whether so many nodes have just gone that a group may have lost all its witnesses. */
  get hasShrunk(): boolean {
    return this.#now < this.#shrunkAt + this.#options.downPeriodMs
  }

  /** The link to the peer has been silent for 2/5 of the down period. */
  alarm(peer: NodeId, heardAt: number): void {
    const { alarms, lists, hints, rollCall, expect, isStranded } = this.#ports
    const [now, member, periodMs] = [this.#now, this.#membership.get(peer), alarms.periodOf(peer)]
    const stepMs = OF_DOWN_PERIOD.step * periodMs
    // The link is probed in each quarter of the period, so it has failed by then.
    const callRoll = (): void =>
      rollCall.callSoon(stepMs, heardAt, heardAt + OF_DOWN_PERIOD.answer * periodMs)
    // The hints of this node may be left out, or wait for their budget.
    expect(peer, now - heardAt)
    if (member === undefined || rollCall.isCalledByReports || isStranded()) {
      rollCall.expect()
      if (member?.status === 'up' && rollCall.isCalledByReports) hints.suspected(peer, now - stepMs)
      else callRoll()
      return
    }
    const isLeftToOthers = lists.isLeftToOthers(peer)
    if (!isLeftToOthers) hints.report(peer, heardAt, () => this.#mustReport(peer, heardAt), 0)
    if (areManyLost(this.#membership.counts)) {
      rollCall.expect()
      callRoll()
      return
    }
    const list = lists.of(peer)
    const check = (): void => {
      const isHeard = (this.#membership.get(peer)?.lastBeat.heardAt ?? Infinity) > now
      const isBack = isHeard || (alarms.silenceOf(peer) ?? Infinity) < this.#now - now
      if (!isBack && this.#mayHide(list, now, hints.reportersOf(peer))) callRoll()
    }
    void this.#awaitReports(peer, heardAt, isLeftToOthers).then(check)
  }

  /** Another node has called this one silent. If this node is a witness too, it says so. */
  reported(peer: NodeId): void {
    const { load, alarms, lists, hints, rollCall } = this.#ports
    this.#reportedAt = this.#now
    // Under load, the node is probably only slow. If it has failed, the alarm of this node will follow.
    if (load.hasLongDelays) return
    const silentMs = alarms.silenceOf(peer)
    if (silentMs === undefined || lists.of(peer) === undefined || lists.isLeftToOthers(peer)) return
    // It has just been heard here, so the report is older, or is about one link.
    if (silentMs < Math.min(this.#options.probeTimeoutMs, OF_DOWN_PERIOD.step * alarms.periodOf(peer))) return
    const isNeeded = (): boolean =>
      hints.reportersOf(peer).length > 0 &&
      !this.#hasReported(peer) &&
      !load.hasLongDelays &&
      !hints.areAsksFrequent &&
      !rollCall.isCalledByReports &&
      !this.#areManyReported
    hints.report(peer, this.#now - silentMs, isNeeded, ANSWER_FIRST * alarms.periodOf(peer))
  }

  /** Whether the peer keeps enough witnesses when this node and those others have left. */
  doOthersStay(peer: NodeId, leaving: ReadonlySet<NodeId>): boolean {
    const tags = this.#ports.lists.of(peer)?.tags ?? []
    const stays = ({ node, life }: Member): boolean =>
      life.is === 'up' && !leaving.has(node) && tags.includes(tagOf(node))
    return areEnoughWitnesses([...this.#membership.all()].filter(stays).length)
  }

  /** Whether the peer stays, and all its neighbours have left or are leaving. Nobody would report it before it has found new ones. */
  isAbandoned(peer: NodeId, leaving: ReadonlySet<NodeId>): boolean {
    const list = this.#ports.lists.of(peer)
    if (list === undefined || list.more || leaving.has(peer) || this.#membership.get(peer)?.status !== 'up')
      return false
    return ![...this.#membership.all()].some(
      ({ node, status }) => status !== 'down' && !leaving.has(node) && list.tags.includes(tagOf(node)),
    )
  }

  /** A node that left has reported the peer after one late ping. Other reports take several, so this one counts only after as long. */
  handedOver(peer: NodeId, check: () => void): void {
    const { load, isReported } = this.#ports
    void this.#delays.wait(HAND_OVER_TIMEOUTS * this.#options.probeTimeoutMs * load.stretch).then(() => {
      const member = this.#membership.get(peer)
      if (member !== undefined && isReported(member)) check()
    })
  }

  /**
   * A node that connects again has missed the reports about it, and only its neighbours hear it. So the report is repeated, and the node
   * answers all. After a split, a beat request does that for the whole other side.
   */
  connected(peer: NodeId): void {
    const { hints, rollCall, isReported, isHealing } = this.#ports
    const [member, now] = [this.#membership.get(peer), this.#now]
    const { counts } = this.#membership
    if (member === undefined || !isLarge(counts) || areManyLost(counts) || areManyDown(counts)) return
    if (isHealing() || now < this.#splitAt + OF_DOWN_PERIOD.step * this.#options.downPeriodMs) return
    if (member.life.is !== 'down' && !isReported(member)) return
    if (this.#areManyReported) {
      rollCall.request()
      return
    }
    const { heardAt, beat } = member.lastBeat
    hints.report(
      peer,
      heardAt,
      () => hints.lastAt(peer) < now && this.#membership.get(peer)?.lastBeat.beat === beat,
    )
  }

  /** The peer has restarted before its alarm. Nobody reports a node that is up, so its earlier neighbours each send a beat instead. */
  restarted(peer: NodeId): void {
    const { lists, rollCall, broadcaster } = this.#ports
    const [now, list, { downPeriodMs }] = [this.#now, lists.of(peer), this.#options]
    if (list === undefined) return
    if (!list.more) broadcaster.floodBeatWithin(ANSWER_FIRST * downPeriodMs)
    void this.#awaitReports(peer, -Infinity, lists.isLeftToOthers(peer)).then(() => {
      if (this.#mayHide(list, now, [])) rollCall.callSoon(OF_DOWN_PERIOD.step * downPeriodMs, now, now)
    })
    lists.forget(peer)
  }

  tick(): void {
    const { alarms, lists, hangUp } = this.#ports
    this.#noteSize()
    if (areManyDown(this.#membership.counts)) this.#splitAt = this.#now
    // Load makes the prober hang up late. A connection that outlasts a split would deliver all old reports, and each would be answered.
    const silent = this.#options.transport
      .neighbours()
      .filter((peer) => (alarms.silenceOf(peer) ?? 0) > OF_DOWN_PERIOD.alarm * alarms.periodOf(peer))
    if (silent.length > 0 && this.#areManyReported) for (const peer of silent) hangUp(peer)
    // The list of a former neighbour is needed until its alarm.
    for (const peer of lists.peers())
      if (alarms.silenceOf(peer) === undefined && this.#membership.get(peer)?.status !== 'up')
        lists.forget(peer)
  }

  close(): void {
    this.#delays.close()
  }

  /** A node that has just come up does not count, because it has not yet taken the place of a witness. */
  #noteSize(): void {
    const [now, { downPeriodMs }] = [this.#now, this.#options]
    let { up } = this.#membership.counts
    for (const { life } of this.#membership.all())
      if (life.is === 'up' && life.upAt > now - OF_DOWN_PERIOD.step * downPeriodMs) up--
    this.#sizes.set(up, now)
    for (const [size, at] of this.#sizes)
      if (at <= now - downPeriodMs) this.#sizes.delete(size)
      else if (haveManyDied(size - up, { up })) this.#shrunkAt = now
  }

  #mustReport(peer: NodeId, heardAt: number): boolean {
    const since = this.#ports.hints.silentSince(peer)
    // The hint about a death does not tell the other witnesses to report, and a node may have missed it.
    if (since === undefined) return true
    const isCorrection = heardAt > since + this.#options.probePeriodMs
    return !this.#hasReported(peer) && (isCorrection || !this.#areManyReported)
  }

  #hasReported(peer: NodeId): boolean {
    return this.#ports.hints.reportersOf(peer).includes(this.#options.transport.id)
  }

  /**
   * Gives the other witnesses time to report. Those that a hub has not listed also give the listed ones time to call the roll.
   *
   * @param since - earlier delays do not lengthen the wait
   */
  async #awaitReports(peer: NodeId, since: number, isLeftToOthers: boolean): Promise<void> {
    const periodMs = Math.max(this.#options.downPeriodMs, this.#membership.get(peer)?.downPeriodMs ?? 0)
    const stepMs = OF_DOWN_PERIOD.step * periodMs
    // The reports of several failures wait behind each other. After a split, the missing ones never come.
    const isBusy = (): boolean =>
      (this.#ports.load.longDelayAt ?? -Infinity) > since ||
      (this.#now - this.#reportedAt < stepMs / 2 && !isOnSmallSide(this.#waits))
    this.#waits++
    for (let steps = 0; steps === 0 || (steps < MAX_PATIENCE && isBusy()); steps++)
      await this.#delays.wait(stepMs)
    this.#waits--
    if (isLeftToOthers && !this.#ports.isStranded()) await this.#delays.wait(2 * stepMs)
  }

  /** Whether a node with these neighbours may hide others. */
  #mayHide(list: NeighbourList | undefined, since: number, reporters: readonly NodeId[]): boolean {
    if (list === undefined || list.more) return reliesOnReports(this.#membership.counts)
    const known = new Set([...reporters, ...this.#options.transport.neighbours()])
    return [...this.#membership.all()].some(
      ({ node, status, lastBeat }) =>
        status === 'up' &&
        lastBeat.heardAt < since &&
        !known.has(node) &&
        list.tags.includes(tagOf(node)) &&
        this.#ports.hints.reportersOf(node).length === 0,
    )
  }
}
