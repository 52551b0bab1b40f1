import type { NodeId } from '../../core/frame.ts'
import type { RollcallError } from '../../base/errors.ts'
import type { LinkNews } from '../../wire/probe-message.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { Channel } from '../ports.ts'
import { NORMAL_DELAY_MS, type Ticker } from '../../base/time/ticker.ts'
import type { Report } from '../types.ts'
import { answerProbes } from './probe-answers.ts'
import { ProbeChannel, type ProbeCounts } from './probe-channel.ts'
import { Redials, type RedialPorts } from './redials.ts'
import { TwinSearch } from './twin-search.ts'
import { Watchers } from './watchers.ts'

/**
 * A neighbour is probed when it was silent for this part of its period. The part is random, so that one of two
 * neighbours probes first. Its probe also shows the other one that it is alive.
 */
const PROBE_AFTER = { min: 0.7, max: 0.9 }
/** The same for a neighbour that has asked to be watched. As long as it runs, its own probe comes first, at `PROBE_AFTER.max`. */
const ASKED_PROBE_AFTER = 0.95
/**
 * A watched neighbour has a period of `probePeriodMs`. The period of the others is this part of
 * `downPeriodMs`. So a node that is blocked for half of `downPeriodMs` does not go down on any node.
 */
const OTHERS_PERIOD = 1 / 4
/**
 * Unanswered probes in a row after which a node is suspected. With two, one lost packet and its retransmission would
 * be enough.
 */
const SUSPECT_AFTER = 3
/**
 * Neighbours that are asked to ping a node that does not answer. SWIM calls this number k; memberlist uses 3 as well.
 */
const INDIRECT_PINGS = 3
/**
 * When probes were unanswered for as long as this many take, the connections are closed and the node is dialled again. The
 * new connection may take another way. This is later than the detection of a hung process, and much sooner than the
 * timeout of TCP (15 min).
 */
const HANG_UP_PROBES = 6
/** Messages on a socket take the place of probes until the connection has been silent for this part of the down period. */
const SOCKET_COUNTS_FOR = 1 / 4

interface Neighbour {
  readonly probes: ProbeChannel
  heardAt: number
  /** As `heardAt`, without the sockets for messages. */
  connectionHeardAt: number
  /** When this node last sent it a ping or a pong, or tried to. */
  toldAt: number
  /** Unanswered probes in a row. */
  failures: number
  /** When the first of them was sent. */
  failingSince: number
  /** It did not answer another node, and was not heard since then. */
  isHinted: boolean
  /** The neighbour that has last reached it for this node. In a large cluster, most others have no connection to it. */
  reachedBy?: NodeId
  /** Undefined while a probe runs. */
  timer: Timer | undefined
  /** If the neighbour is heard after this time, its timer would wake the process only to be set again. */
  staleAt: number
}

/** What the probes have shown of a neighbour. */
export type ProbeFinding =
  /** It sent something over a connection with this node. */
  | { readonly is: 'heardDirectly' }
  /** It does not answer this node, but another one. */
  | { readonly is: 'reached' }
  /** It has not answered for half of the time that it has. */
  | { readonly is: 'answersLate' }
  /** A probe has stayed unanswered. */
  | { readonly is: 'failed' }
  /** It has answered no probe since `askedAt`. `lastProbe`: one is still open. `unanswered`: others have not reached it either. */
  | { readonly is: 'lastProbe' | 'unanswered'; readonly askedAt: number }
  /** It has not answered for so long that a new connection is worth a try. */
  | { readonly is: 'needsNewConnection' }

const HEARD: ProbeFinding = { is: 'heardDirectly' }

export interface ProberPorts extends Pick<RedialPorts, 'load' | 'downPeriodOf'> {
  readonly ticks: Pick<Ticker, 'within' | 'arrivalOf'>
  readonly found: (peer: NodeId, finding: ProbeFinding) => void
  /** Each link must carry a ping within this time, even if its peer is heard, ms. */
  readonly exchangeMs: () => number
  /** What the ping or pong tells that is sent now. */
  readonly newsFor: (peer: NodeId) => LinkNews
  readonly received: (peer: NodeId, news: LinkNews) => void
  /** Whether the peer may close its connection to this node. */
  readonly agreesToRelease: (peer: NodeId) => boolean
  readonly report: Report
}

/**
 * Probes neighbours that were silent for too long, and reports those that do not answer.
 *
 * Only the links that `Watchers` names are probed in every period, so the cost of a node does not grow with the cluster. As soon as
 * one neighbour does not answer, all are probed: they may have become unreachable together. Under load, the periods and the time-outs
 * are longer.
 */
export class Prober {
  readonly #options: ResolvedTrackerOptions
  readonly #ports: ProberPorts
  readonly #neighbours = new Map<NodeId, Neighbour>()
  readonly #twins: TwinSearch
  readonly #watchers: Watchers
  readonly #redials: Redials

  constructor(options: ResolvedTrackerOptions, ports: ProberPorts) {
    this.#options = options
    this.#ports = ports
    this.#twins = new TwinSearch(options)
    this.#watchers = new Watchers(options.transport.id)
    this.#redials = new Redials(options, {
      ...ports,
      heardAt: (peer) => this.#neighbours.get(peer)?.connectionHeardAt,
      broken: (peer) => this.#replaceConnection(peer),
    })
  }

  /** How likely it is that this node itself is at fault: 0 to 8. */
  get awareness(): number {
    return Math.max(Math.round(this.#ports.load.stretch) - 1, Number(this.#areMostSilent()))
  }

  /** Whether no neighbour answers. */
  get isStranded(): boolean {
    return [...this.#neighbours.values()].every(({ failures }) => failures > 0)
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  #timeoutOf(peer: NodeId): number {
    return this.#options.probeTimeoutMs * this.#ports.load.stretchFor(peer)
  }

  /** If most neighbours do not answer, this node itself may be cut off. A single neighbour proves nothing. */
  #areMostSilent(): boolean {
    const failing = [...this.#neighbours.values()].filter(({ failures }) => failures > 0).length
    return failing > 1 && failing > this.#neighbours.size / 2
  }

  connected(peer: NodeId): void {
    if (this.#neighbours.has(peer)) return
    const neighbour: Neighbour = {
      probes: this.#channelTo(peer),
      heardAt: this.#now,
      connectionHeardAt: this.#now,
      toldAt: this.#now,
      failures: 0,
      failingSince: Infinity,
      isHinted: false,
      timer: undefined,
      staleAt: Infinity,
    }
    this.#neighbours.set(peer, neighbour)
    this.#scheduleProbe(peer, neighbour)
    this.#chooseWatcher()
  }

  /** A neighbour has opened a further connection. If it does not answer on the first one, that one is broken. */
  connectedAgain(peer: NodeId): void {
    const { failures = 0, heardAt = Infinity } = this.#neighbours.get(peer) ?? {}
    // If this node was paused, the first connection may hold messages that it has not read yet. So the pause does not
    // count as silence.
    const silentMs = this.#ports.ticks.arrivalOf(this.#now) - heardAt
    if (failures > 0 || silentMs > this.#longestPeriodMs) this.#replaceConnection(peer)
  }

  disconnected(peer: NodeId): void {
    this.#neighbours.get(peer)?.timer?.cancel()
    this.#neighbours.get(peer)?.probes.stop()
    this.#neighbours.delete(peer)
    this.#watchers.setPeriod(peer, undefined)
    this.#chooseWatcher()
  }

  /**
   * The neighbour may be dead: another node said so, or it did not answer a ping for another node. Probes it now, or as
   * soon as it is silent for long enough. If it is silent already, this counts as the first unanswered probe.
   */
  check(peer: NodeId): void {
    const neighbour = this.#neighbours.get(peer)
    if (neighbour?.timer === undefined) return
    neighbour.isHinted = true
    if (this.#isSilent(peer, neighbour)) {
      neighbour.failures = Math.max(1, neighbour.failures)
      this.#probeNow(peer, neighbour)
    } else this.#reschedule(peer)
  }

  rescheduleAll(): void {
    for (const peer of this.#neighbours.keys()) this.#reschedule(peer)
  }

  /** Its next probe may be planned for much later. */
  #reschedule(peer: NodeId): void {
    const neighbour = this.#neighbours.get(peer)
    if (neighbour?.timer === undefined) return
    neighbour.timer.cancel()
    this.#scheduleProbe(peer, neighbour)
  }

  #probeNow(peer: NodeId, neighbour: Neighbour): void {
    neighbour.timer?.cancel()
    void this.#probe(peer, neighbour)
  }

  /** Probes of a neighbour since it became one. */
  countsOf(peer: NodeId): ProbeCounts | undefined {
    return this.#neighbours.get(peer)?.probes.counts
  }

  /** The peer sent something over a connection with this node. */
  heard(peer: NodeId): void {
    const neighbour = this.#neighbours.get(peer)
    if (neighbour !== undefined) neighbour.connectionHeardAt = this.#now
    this.#noteLife(peer, neighbour)
  }

  /** The peer sent something on a socket for messages. It lives, but its connection may have died. */
  heardBeside(peer: NodeId): void {
    const neighbour = this.#neighbours.get(peer)
    const silentMs = this.#now - (neighbour?.connectionHeardAt ?? -Infinity)
    this.#noteLife(
      peer,
      silentMs < SOCKET_COUNTS_FOR * this.#ports.downPeriodOf(peer) ? neighbour : undefined,
    )
  }

  #noteLife(peer: NodeId, neighbour: Neighbour | undefined): void {
    if (neighbour !== undefined) {
      neighbour.heardAt = this.#now
      neighbour.failures = 0
      neighbour.failingSince = Infinity
      neighbour.isHinted = false
      if (neighbour.heardAt > neighbour.staleAt) this.#reschedule(peer)
    }
    this.#ports.found(peer, HEARD)
  }

  /** Answers the probes of a peer until the channel ends. */
  answer(peer: NodeId, channel: Channel): Promise<void> {
    return answerProbes(channel, {
      heard: () => this.heard(peer),
      received: (news) => this.#received(peer, news),
      news: () => this.#newsFor(peer),
      reaches: (node) => this.#reaches(node),
      agreesToRelease: () => this.#ports.agreesToRelease(peer),
      proofFor: (request) => this.#twins.proofFor(peer, request, this.#neighbours.get(peer)?.probes),
      rejected: (error) => this.#reject(peer, error),
    })
  }

  /** See `SeedReleases`. */
  async requestRelease(peer: NodeId): Promise<boolean> {
    return (await this.#neighbours.get(peer)?.probes.requestRelease(this.#timeoutOf(peer))) ?? false
  }

  /** See `TwinSearch`. */
  hasTwin(peer: NodeId): Promise<boolean> {
    return this.#twins.hasTwin(this.#channelTo(peer))
  }

  /** Asks some neighbours to ping a node. Resolves with true if one of them reaches it. Never rejects. */
  async pingIndirectly(node: NodeId): Promise<boolean> {
    const candidates = [...this.#neighbours].filter(([peer, { failures }]) => peer !== node && failures === 0)
    const sought = this.#neighbours.get(node)
    const known = candidates.findIndex(([peer]) => peer === sought?.reachedBy)
    const chosen = known < 0 ? [] : candidates.splice(known, 1)
    while (chosen.length < INDIRECT_PINGS && candidates.length > 0)
      chosen.push(...candidates.splice(Math.floor(this.#options.random.next() * candidates.length), 1))
    return new Promise((resolve) => {
      // The first positive answer is enough, so the others are not awaited.
      const requests = chosen.map(async ([peer, { probes }]) => {
        if (!(await probes.requestPing(node, this.#timeoutOf(node)))) return
        if (sought !== undefined) sought.reachedBy = peer
        resolve(true)
      })
      void Promise.all(requests).then(() => resolve(false))
    })
  }

  /** Resolves with true if the neighbour answers a new ping. Never rejects. */
  readonly ping = (peer: NodeId): Promise<boolean> => this.pingThrough(peer, peer)

  /** Pings a node through one neighbour, which may be the node itself. Resolves with true if it answers. Never rejects. */
  async pingThrough(via: NodeId, node: NodeId, timeoutMs = this.#timeoutOf(node)): Promise<boolean> {
    const probes = this.#neighbours.get(via)?.probes
    return (
      (await (via === node ? probes?.pingAnew(timeoutMs) : probes?.requestPing(node, timeoutMs))) ?? false
    )
  }

  close(): void {
    for (const peer of [...this.#neighbours.keys()]) this.disconnected(peer)
  }

  #chooseWatcher(): void {
    const next = this.#watchers.choose([...this.#neighbours.keys()])
    if (next !== undefined) this.#reschedule(next)
  }

  /** What the ping or pong tells that is sent now. */
  #newsFor(peer: NodeId): LinkNews {
    const neighbour = this.#neighbours.get(peer)
    const watchMs =
      neighbour !== undefined && this.#watchers.takeRequestFor(peer) ? this.#periodOf(peer, neighbour) : 0
    if (neighbour !== undefined) neighbour.toldAt = this.#now
    return { watchMs, ...this.#ports.newsFor(peer) }
  }

  #received(peer: NodeId, news: LinkNews): void {
    this.#ports.received(peer, news)
    const beforeMs = this.#watchers.periodOf(peer)
    if (this.#neighbours.has(peer)) this.#watchers.setPeriod(peer, news.watchMs)
    if (this.#watchers.periodOf(peer) < beforeMs) this.#reschedule(peer)
  }

  /** No load makes a period longer than this, because the probes keep a quiet neighbour up. */
  get #longestPeriodMs(): number {
    return Math.max(this.#options.probePeriodMs, OTHERS_PERIOD * this.#options.downPeriodMs)
  }

  /** Silence after which a neighbour is probed, ms. */
  #periodOf(peer: NodeId, neighbour: Neighbour): number {
    const shortMs = this.#options.probePeriodMs * this.#ports.load.stretchFor(peer)
    const periodMs = this.#isProbedOften(peer, neighbour)
      ? shortMs
      : Math.max(shortMs, this.#watchers.periodOf(peer))
    return Math.min(periodMs, this.#longestPeriodMs, this.#ports.exchangeMs())
  }

  /** Whether this node has a reason of its own to probe the neighbour often. */
  #isProbedOften(peer: NodeId, { failures, isHinted }: Neighbour): boolean {
    return peer === this.#watchers.chosen || failures > 0 || isHinted
  }

  /** The watcher is probed even if it is heard: once, to tell it of its task, and while there is load, to measure that. */
  #isMeasured(peer: NodeId, { failures }: Neighbour): boolean {
    return (
      peer === this.#watchers.chosen &&
      failures === 0 &&
      (!this.#watchers.isTold || this.#ports.load.stretch > 1)
    )
  }

  #scheduleProbe(peer: NodeId, neighbour: Neighbour): void {
    const { clock, random } = this.#options
    const drawn = PROBE_AFTER.min + (PROBE_AFTER.max - PROBE_AFTER.min) * random.next()
    const hasAsked = this.#watchers.periodOf(peer) < Infinity
    const isFirst = peer === this.#watchers.chosen && !hasAsked
    const isSecond = hasAsked && !this.#isProbedOften(peer, neighbour)
    const part = isSecond ? ASKED_PROBE_AFTER : isFirst ? PROBE_AFTER.max : drawn
    const least = isSecond ? PROBE_AFTER.max : PROBE_AFTER.min
    const [isMeasured, periodMs] = [this.#isMeasured(peer, neighbour), this.#periodOf(peer, neighbour)]
    const since = isMeasured ? this.#now : neighbour.heardAt
    const exchangeAt = (share: number): number => neighbour.toldAt + share * this.#ports.exchangeMs()
    const msUntil = (share: number): number =>
      Math.max(0, Math.min(since + share * periodMs, exchangeAt(share)) - this.#now)
    const probeIfSilent = (): void => {
      const isHeard = this.#now - neighbour.heardAt < least * this.#periodOf(peer, neighbour)
      if (isHeard && this.#now + 1 < exchangeAt(least) && !this.#isMeasured(peer, neighbour))
        this.#scheduleProbe(peer, neighbour)
      else void this.#probe(peer, neighbour)
    }
    const withTick = isSecond
      ? undefined
      : this.#ports.ticks.within(msUntil(PROBE_AFTER.min), msUntil(PROBE_AFTER.max), probeIfSilent)
    neighbour.timer = withTick ?? clock.setTimer(probeIfSilent, msUntil(part))
    neighbour.staleAt = withTick !== undefined || isMeasured ? Infinity : since + (part - least) * periodMs
  }

  /** Whether the neighbour was not heard lately. */
  #isSilent(peer: NodeId, { heardAt }: Neighbour): boolean {
    return (
      this.#now - heardAt >= PROBE_AFTER.min * this.#options.probePeriodMs * this.#ports.load.stretchFor(peer)
    )
  }

  /** Probes all neighbours that were not heard lately. */
  #checkAll(): void {
    for (const [peer, neighbour] of this.#neighbours)
      if (neighbour.timer !== undefined && this.#isSilent(peer, neighbour)) this.#probeNow(peer, neighbour)
  }

  /**
   * The neighbour has not answered after half of its time. The nodes that do not watch it closely should probe it, too, unless
   * this node itself is late.
   */
  #warn(peer: NodeId, neighbour: Neighbour, askedAt: number, dueAt: number): void {
    if (this.#neighbours.get(peer) !== neighbour || neighbour.failures > 0 || neighbour.heardAt >= askedAt)
      return
    if (this.#areMostSilent() || this.#now - dueAt > NORMAL_DELAY_MS) return
    // The first probe of a neighbour also opens the channel, which takes extra time. So a late first answer counts only
    // if this node has no load and another neighbour has answered.
    const hasAnswered = ({ probes }: Neighbour): boolean => probes.counts.roundTripMs !== undefined
    const areOthersFast = this.#ports.load.stretch === 1 && [...this.#neighbours.values()].some(hasAnswered)
    if (!hasAnswered(neighbour) && !areOthersFast) return
    this.#ports.found(peer, { is: 'answersLate' })
    this.#checkAll()
  }

  async #probe(peer: NodeId, neighbour: Neighbour): Promise<void> {
    const { clock, probePeriodMs, probeTimeoutMs } = this.#options
    neighbour.timer = undefined
    neighbour.toldAt = this.#now
    const [askedAt, timeoutMs] = [this.#now, this.#timeoutOf(peer)]
    // If this probe stays unanswered, the node is suspected, unless another node reaches it.
    const isLast = neighbour.failures >= SUSPECT_AFTER - 1 && !this.#areMostSilent()
    // Whatever was heard since the first of the probes that count is a sign of life.
    const firstAt = askedAt - (SUSPECT_AFTER - 1) * timeoutMs
    if (isLast) this.#ports.found(peer, { is: 'lastProbe', askedAt: firstAt })
    const warnMs = timeoutMs / 2
    const warning = clock.setTimer(() => this.#warn(peer, neighbour, askedAt, askedAt + warnMs), warnMs)
    const redial = this.#redials.plan(peer, timeoutMs)
    const [answered, answersOthers] = await Promise.all([
      neighbour.probes.ping(timeoutMs),
      isLast ? this.pingIndirectly(peer) : false,
    ])
    warning.cancel()
    redial?.cancel()
    if (this.#neighbours.get(peer) !== neighbour) return
    if (!answered && neighbour.heardAt < askedAt) {
      neighbour.failures++
      neighbour.failingSince = Math.min(neighbour.failingSince, askedAt)
      this.#ports.found(peer, { is: 'failed' })
      if (isLast && !answersOthers && !this.#areMostSilent())
        this.#ports.found(peer, { is: 'unanswered', askedAt: firstAt })
      const maxSilentMs =
        HANG_UP_PROBES * Math.max(probePeriodMs, probeTimeoutMs) * this.#ports.load.stretchFor(peer)
      if (this.#now - neighbour.failingSince >= maxSilentMs)
        this.#ports.found(peer, { is: 'needsNewConnection' })
    }
    if (answersOthers) this.#ports.found(peer, { is: 'reached' })
    this.#scheduleProbe(peer, neighbour)
  }

  /** The peer answers on a new connection only. Gossip does not move to that one, so both nodes close all and connect anew. */
  #replaceConnection(peer: NodeId): void {
    this.#ports.found(peer, HEARD)
    this.#ports.found(peer, { is: 'needsNewConnection' })
  }

  #channelTo(peer: NodeId): ProbeChannel {
    const { clock, transport } = this.#options
    return new ProbeChannel(clock, {
      open: (signal) => transport.open(peer, 'probe', signal),
      heard: () => this.heard(peer),
      news: () => this.#newsFor(peer),
      received: (news) => this.#received(peer, news),
      delayed: (ms) => this.#ports.load.observe(ms, peer),
      rejected: (error) => this.#reject(peer, error),
    })
  }

  /** Pings a node for a peer. True for this node itself. */
  async #reaches(node: NodeId): Promise<boolean> {
    if (node === this.#options.transport.id) return true
    const answered = await this.pingThrough(node, node)
    if (!answered) this.check(node)
    return answered
  }

  #reject(peer: NodeId, { code, message }: RollcallError): void {
    this.#ports.report('rejected', { from: peer, code, message })
  }
}
