import type { NodeId } from '../../core/frame.ts'
import type { RollcallError } from '../../base/errors.ts'
import { encodeProbeMessage, type ProbeMessage } from '../../wire/probe-message.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { Load } from '../../base/time/load.ts'
import type { Channel } from '../ports.ts'
import { NORMAL_DELAY_MS } from '../../base/time/ticker.ts'
import type { Report } from '../types.ts'
import { ProbeChannel, readProbes, type ProbeCounts } from './probe-channel.ts'
import { TwinSearch } from './twin-search.ts'

/**
 * A neighbour is probed when it was silent for this part of its period. The part is random, so that one of two
 * neighbours probes first. Its probe also shows the other one that it is alive.
 */
const PROBE_AFTER = { min: 0.7, max: 0.9 }
/**
 * Each node watches one neighbour closely, with a period of `probePeriodMs`. The period of the others is this part of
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
/** Requests of one peer about other nodes that are handled at the same time. The answer to further ones is no. */
const MAX_REQUESTS = 8

interface Neighbour {
  readonly probes: ProbeChannel
  heardAt: number
  /** Unanswered probes in a row. */
  failures: number
  /** When the first of them was sent. */
  failingSince: number
  /** It did not answer another node, and was not heard since then. */
  isHinted: boolean
  /** Undefined while a probe runs. */
  timer: Timer | undefined
}

export interface ProberPorts {
  readonly load: Load
  /** The peer sent something over a connection with this node. */
  readonly alive: (peer: NodeId) => void
  /** The peer does not answer this node, but another one. */
  readonly answersOthers: (peer: NodeId) => void
  /** The peer has not answered for half of the time that it has. Others should probe it, too. */
  readonly late: (peer: NodeId) => void
  /** The next unanswered probe makes the peer suspected. `askedAt`: time of the first unanswered probe. */
  readonly lastProbe: (peer: NodeId, askedAt: number) => void
  /** The peer answers neither this node nor others. `askedAt`: time of the first unanswered probe. */
  readonly unanswered: (peer: NodeId, askedAt: number) => void
  /** The down period by which the silence of the peer raises an alarm. */
  readonly alarmPeriodOf: (peer: NodeId) => number
  /** The peer has not answered for so long that a new connection is worth a try. */
  readonly hangUp: (peer: NodeId) => void
  readonly report: Report
}

/**
 * Probes neighbours that were silent for too long, and reports those that do not answer.
 *
 * Each node closely watches the neighbour whose id follows its own. If all nodes are connected, every node is watched by
 * exactly one other, so the cost of a node does not grow with the cluster. As soon as one neighbour does not answer, all
 * are probed: they may have become unreachable together. Under load, the periods and the time-outs are longer.
 */
export class Prober {
  readonly #options: ResolvedTrackerOptions
  readonly #ports: ProberPorts
  readonly #neighbours = new Map<NodeId, Neighbour>()
  readonly #twins: TwinSearch
  /** The neighbour that this node watches closely. */
  #watched: NodeId | undefined

  constructor(options: ResolvedTrackerOptions, ports: ProberPorts) {
    this.#options = options
    this.#ports = ports
    this.#twins = new TwinSearch(options)
  }

  /** How likely it is that this node itself is at fault: 0 to 8. */
  get awareness(): number {
    return Math.max(Math.round(this.#ports.load.stretch) - 1, Number(this.#areMostSilent()))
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
      failures: 0,
      failingSince: Infinity,
      isHinted: false,
      timer: undefined,
    }
    this.#neighbours.set(peer, neighbour)
    this.#scheduleProbe(peer, neighbour)
    this.#chooseWatched()
  }

  disconnected(peer: NodeId): void {
    this.#neighbours.get(peer)?.timer?.cancel()
    this.#neighbours.get(peer)?.probes.stop()
    this.#neighbours.delete(peer)
    this.#chooseWatched()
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
    } else this.#reschedule(peer, neighbour)
  }

  /** Its next probe may be planned for much later. */
  #reschedule(peer: NodeId, neighbour: Neighbour): void {
    neighbour.timer?.cancel()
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
    if (neighbour !== undefined) {
      neighbour.heardAt = this.#now
      neighbour.failures = 0
      neighbour.failingSince = Infinity
      neighbour.isHinted = false
    }
    this.#ports.alive(peer)
  }

  /** Answers the probes of a peer until the channel ends. */
  async answer(peer: NodeId, channel: Channel): Promise<void> {
    let requests = 0
    const answerFor = async (message: ProbeMessage): Promise<void> => {
      requests++
      const answer = await this.#answerFor(peer, message, requests <= MAX_REQUESTS)
      requests--
      // The peer may have closed the channel meanwhile.
      if (answer !== undefined) await channel.send(encodeProbeMessage(answer)).catch(() => undefined)
    }
    const receive = async (message: ProbeMessage): Promise<void> => {
      this.heard(peer)
      const { kind, number } = message
      if (kind === 'ping') await channel.send(encodeProbeMessage({ kind: 'pong', number }))
      else void answerFor(message)
    }
    await readProbes(channel, receive, (error) => this.#reject(peer, error))
  }

  /** See `TwinSearch`. */
  hasTwin(peer: NodeId): Promise<boolean> {
    return this.#twins.hasTwin(this.#channelTo(peer))
  }

  /** Asks some neighbours to ping a node. Resolves with true if one of them reaches it. Never rejects. */
  async pingIndirectly(node: NodeId): Promise<boolean> {
    const candidates = [...this.#neighbours].filter(([peer, { failures }]) => peer !== node && failures === 0)
    const chosen: ProbeChannel[] = []
    while (chosen.length < INDIRECT_PINGS && candidates.length > 0) {
      const [next] = candidates.splice(Math.floor(this.#options.random.next() * candidates.length), 1)
      if (next !== undefined) chosen.push(next[1].probes)
    }
    return new Promise((resolve) => {
      // The first positive answer is enough, so the others are not awaited.
      const requests = chosen.map(async (probes) => {
        if (await probes.requestPing(node, this.#timeoutOf(node))) resolve(true)
      })
      void Promise.all(requests).then(() => resolve(false))
    })
  }

  close(): void {
    for (const peer of [...this.#neighbours.keys()]) this.disconnected(peer)
  }

  #chooseWatched(): void {
    const { id } = this.#options.transport
    const peers = [...this.#neighbours.keys()].sort()
    const next = peers.find((peer) => peer > id) ?? peers[0]
    if (next === this.#watched) return
    this.#watched = next
    const neighbour = next === undefined ? undefined : this.#neighbours.get(next)
    if (next !== undefined && neighbour?.timer !== undefined) this.#reschedule(next, neighbour)
  }

  /** Silence after which a neighbour is probed, ms. */
  #periodOf(peer: NodeId, { failures, isHinted }: Neighbour): number {
    const { probePeriodMs, downPeriodMs } = this.#options
    const isClose = peer === this.#watched || failures > 0 || isHinted
    // No load makes it longer than this, because the probes keep a quiet neighbour up.
    const longestMs = Math.max(probePeriodMs, OTHERS_PERIOD * downPeriodMs)
    const periodMs = isClose
      ? Math.min(longestMs, probePeriodMs * this.#ports.load.stretchFor(peer))
      : longestMs
    return Math.min(periodMs, OTHERS_PERIOD * this.#ports.alarmPeriodOf(peer))
  }

  /** The watched neighbour is asked even if it is heard, once at the beginning and while there is load. That measures the load. */
  #isMeasured(peer: NodeId, { probes, failures }: Neighbour): boolean {
    if (peer !== this.#watched || failures > 0) return false
    return probes.counts.asked === 0 || this.#ports.load.stretch > 1
  }

  #scheduleProbe(peer: NodeId, neighbour: Neighbour): void {
    const { clock, random } = this.#options
    const part = PROBE_AFTER.min + (PROBE_AFTER.max - PROBE_AFTER.min) * random.next()
    const since = this.#isMeasured(peer, neighbour) ? this.#now : neighbour.heardAt
    const dueAt = since + part * this.#periodOf(peer, neighbour)
    neighbour.timer = clock.setTimer(
      () => {
        const silentMs = this.#now - neighbour.heardAt
        const isHeard = silentMs < PROBE_AFTER.min * this.#periodOf(peer, neighbour)
        if (isHeard && !this.#isMeasured(peer, neighbour)) this.#scheduleProbe(peer, neighbour)
        else void this.#probe(peer, neighbour)
      },
      Math.max(0, dueAt - this.#now),
    )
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
    // The first probe also opens the channel. Its time says something only if other neighbours are known to be fast.
    const hasAnswered = ({ probes }: Neighbour): boolean => probes.counts.roundTripMs !== undefined
    const areOthersFast = this.#ports.load.stretch === 1 && [...this.#neighbours.values()].some(hasAnswered)
    if (!hasAnswered(neighbour) && !areOthersFast) return
    this.#ports.late(peer)
    this.#checkAll()
  }

  async #probe(peer: NodeId, neighbour: Neighbour): Promise<void> {
    const { clock, probePeriodMs, probeTimeoutMs } = this.#options
    neighbour.timer = undefined
    const [askedAt, timeoutMs] = [this.#now, this.#timeoutOf(peer)]
    // If this probe stays unanswered, the node is suspected, unless another node reaches it.
    const isLast = neighbour.failures >= SUSPECT_AFTER - 1 && !this.#areMostSilent()
    // Whatever was heard since the first of the probes that count is a sign of life.
    const firstAt = askedAt - (SUSPECT_AFTER - 1) * timeoutMs
    if (isLast) this.#ports.lastProbe(peer, firstAt)
    const warnMs = timeoutMs / 2
    const warning = clock.setTimer(() => this.#warn(peer, neighbour, askedAt, askedAt + warnMs), warnMs)
    const [answered, answersOthers] = await Promise.all([
      neighbour.probes.ping(timeoutMs),
      isLast ? this.pingIndirectly(peer) : false,
    ])
    warning.cancel()
    if (this.#neighbours.get(peer) !== neighbour) return
    if (!answered && neighbour.heardAt < askedAt) {
      neighbour.failures++
      neighbour.failingSince = Math.min(neighbour.failingSince, askedAt)
      if (isLast && !answersOthers && !this.#areMostSilent()) this.#ports.unanswered(peer, firstAt)
      const maxSilentMs =
        HANG_UP_PROBES * Math.max(probePeriodMs, probeTimeoutMs) * this.#ports.load.stretchFor(peer)
      if (this.#now - neighbour.failingSince >= maxSilentMs) this.#ports.hangUp(peer)
    }
    if (answersOthers) this.#ports.answersOthers(peer)
    this.#scheduleProbe(peer, neighbour)
  }

  #channelTo(peer: NodeId): ProbeChannel {
    const { clock, transport } = this.#options
    return new ProbeChannel(clock, {
      open: (signal) => transport.open(peer, 'probe', signal),
      heard: () => this.heard(peer),
      delayed: (ms) => this.#ports.load.observe(ms, peer),
      rejected: (error) => this.#reject(peer, error),
    })
  }

  /** Answers a question of a peer about another node. Undefined if the message is no question. */
  async #answerFor(peer: NodeId, message: ProbeMessage, isFree: boolean): Promise<ProbeMessage | undefined> {
    const { kind, number } = message
    if (kind === 'pingRequest') {
      return { kind: 'pingResult', number, alive: isFree && (await this.#reaches(message.node)) }
    }
    if (kind !== 'proofRequest') return undefined
    return {
      kind: 'proof',
      number,
      signature: isFree ? await this.#twins.proofFor(peer, message, this.#neighbours.get(peer)?.probes) : '',
    }
  }

  /** Pings a node for a peer. True for this node itself. */
  async #reaches(node: NodeId): Promise<boolean> {
    if (node === this.#options.transport.id) return true
    const answered = (await this.#neighbours.get(node)?.probes.ping(this.#timeoutOf(node))) ?? false
    if (!answered) this.check(node)
    return answered
  }

  #reject(peer: NodeId, { code, message }: RollcallError): void {
    this.#ports.report('rejected', { from: peer, code, message })
  }
}
