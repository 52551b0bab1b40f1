import type { NodeId } from '../../core/frame.ts'
import type { RollcallError } from '../../base/errors.ts'
import type { LinkNews } from '../../wire/probe-message.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Channel } from '../ports.ts'
import { NORMAL_DELAY_MS, type Ticker } from '../../base/time/ticker.ts'
import type { Report } from '../types.ts'
import { answerProbes } from './probe-answers.ts'
import { ProbeChannel, type ProbeCounts } from './probe-channel.ts'
import { ProbeSchedule, type Scheduled, type SchedulePorts } from './probe-schedule.ts'
import { Redials, type RedialPorts } from './redials.ts'
import { TwinSearch } from './twin-search.ts'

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

interface Neighbour extends Scheduled {
  readonly probes: ProbeChannel
  /** As `heardAt`, without the sockets for messages. */
  connectionHeardAt: number
  /** When the first of the unanswered probes in a row was sent. Infinity if there is none. */
  failingSince: number
  /**
   * The neighbour that last pinged this peer successfully for this node. It is asked again, because in a large cluster most other
   * neighbours have no connection to the peer.
   */
  reachedBy?: NodeId
}

/** What the probes have shown of a neighbour. */
export type ProbeFinding =
  /** It sent something over a connection with this node. */
  | { readonly is: 'heardDirectly' }
  /** It does not answer this node, but another one. */
  | { readonly is: 'reached' }
  /** It has not answered a probe within half of the time-out. */
  | { readonly is: 'answersLate' }
  /** A probe has stayed unanswered. */
  | { readonly is: 'failed' }
  /** It has answered no probe since `askedAt`. `lastProbe`: one is still open. `unanswered`: others have not reached it either. */
  | { readonly is: 'lastProbe' | 'unanswered'; readonly askedAt: number }
  /** It has not answered for so long that a new connection is worth a try. */
  | { readonly is: 'needsNewConnection' }

const HEARD: ProbeFinding = { is: 'heardDirectly' }

export interface ProberPorts
  extends Pick<RedialPorts, 'load' | 'downPeriodOf'>, Pick<SchedulePorts, 'exchangeMs'> {
  readonly ticks: Pick<Ticker, 'within' | 'arrivalOf'>
  readonly found: (peer: NodeId, finding: ProbeFinding) => void
  /** The fields to add to the ping or pong that is being sent to the peer. */
  readonly newsFor: (peer: NodeId) => LinkNews
  readonly received: (peer: NodeId, news: LinkNews) => void
  /** Whether the peer may close its connection to this node. */
  readonly agreesToRelease: (peer: NodeId) => boolean
  readonly report: Report
}

/**
 * Probes the neighbours that `ProbeSchedule` finds due, and reports those that do not answer. As soon as one does not answer, all
 * are probed: they may have become unreachable together.
 */
export class Prober {
  readonly #options: ResolvedTrackerOptions
  readonly #ports: ProberPorts
  readonly #neighbours = new Map<NodeId, Neighbour>()
  readonly #twins: TwinSearch
  readonly #schedule: ProbeSchedule<Neighbour>
  readonly #redials: Redials

  constructor(options: ResolvedTrackerOptions, ports: ProberPorts) {
    this.#options = options
    this.#ports = ports
    this.#twins = new TwinSearch(options)
    this.#schedule = new ProbeSchedule(options, ports, (peer, neighbour) => void this.#probe(peer, neighbour))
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
    this.#schedule.plan(peer, neighbour)
    this.#chooseWatcher()
  }

  /** A neighbour has opened a further connection. If it does not answer on the first one, that one is broken. */
  connectedAgain(peer: NodeId): void {
    const { failures = 0, heardAt = Infinity } = this.#neighbours.get(peer) ?? {}
    // If this node was paused, the first connection may hold messages that it has not read yet. So the pause does not
    // count as silence.
    const silentMs = this.#ports.ticks.arrivalOf(this.#now) - heardAt
    if (failures > 0 || silentMs > this.#schedule.longestPeriodMs) this.#replaceConnection(peer)
  }

  disconnected(peer: NodeId): void {
    this.#neighbours.get(peer)?.timer?.cancel()
    this.#neighbours.get(peer)?.probes.stop()
    this.#neighbours.delete(peer)
    this.#schedule.watchers.setPeriod(peer, undefined)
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
    if (this.#schedule.isSilent(peer, neighbour)) {
      neighbour.failures = Math.max(1, neighbour.failures)
      this.#probeNow(peer, neighbour)
    } else this.#reschedule(peer)
  }

  rescheduleAll(): void {
    for (const peer of this.#neighbours.keys()) this.#reschedule(peer)
  }

  /** Plans the next probe again, for example because the period has become shorter. Does nothing while a probe runs. */
  #reschedule(peer: NodeId): void {
    const neighbour = this.#neighbours.get(peer)
    if (neighbour?.timer === undefined) return
    neighbour.timer.cancel()
    this.#schedule.plan(peer, neighbour)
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
    const next = this.#schedule.watchers.choose([...this.#neighbours.keys()])
    if (next !== undefined) this.#reschedule(next)
  }

  #newsFor(peer: NodeId): LinkNews {
    const neighbour = this.#neighbours.get(peer)
    const watchMs =
      neighbour !== undefined && this.#schedule.watchers.takeRequestFor(peer)
        ? this.#schedule.periodOf(peer, neighbour)
        : 0
    if (neighbour !== undefined) neighbour.toldAt = this.#now
    return { watchMs, ...this.#ports.newsFor(peer) }
  }

  #received(peer: NodeId, news: LinkNews): void {
    this.#ports.received(peer, news)
    const beforeMs = this.#schedule.watchers.periodOf(peer)
    if (this.#neighbours.has(peer)) this.#schedule.watchers.setPeriod(peer, news.watchMs)
    if (this.#schedule.watchers.periodOf(peer) < beforeMs) this.#reschedule(peer)
  }

  /** Probes all neighbours that were not heard lately. */
  #checkAll(): void {
    for (const [peer, neighbour] of this.#neighbours)
      if (neighbour.timer !== undefined && this.#schedule.isSilent(peer, neighbour))
        this.#probeNow(peer, neighbour)
  }

  /**
   * Called when half of a probe's time-out has passed. If there is no answer yet, reports that, so that the other neighbours of the peer
   * probe it too. It reports nothing if this node may be at fault: its timer was late, or most of its neighbours are silent.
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
    // About when the first of the last `SUSPECT_AFTER` probes was sent. Anything heard from the peer since then is a sign of life.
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
    this.#schedule.plan(peer, neighbour)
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
