import type { MeasuredLoad } from '../base/time/load.ts'
import type { Ticker } from '../base/time/ticker.ts'
import type { NodeId } from '../core/frame.ts'
import type { Change } from '../core/life/evidence.ts'
import type { Member } from '../core/life/member.ts'
import { OF_DOWN_PERIOD } from '../core/life/deadlines.ts'
import { allowedSilenceMs } from '../core/liveness.ts'
import type { Membership } from '../core/membership.ts'
import { isLarge, someBeatRarely } from '../core/scale.ts'
import { encodeHint, kindOf, type Hint, type ReceivedBeat } from '../wire/gossip.ts'
import type { Broadcaster } from './gossip/broadcaster.ts'
import { reachOf } from './gossip/reach.ts'
import type { RepairQueue } from './gossip/repair-queue.ts'
import { isYoung } from './membership/identity.ts'
import type { KnownNodes } from './membership/known-nodes.ts'
import { Members, type MembersPorts } from './membership/members.ts'
import type { ResolvedTrackerOptions } from './options.ts'
import { AgeExchange } from './failure-detection/age-exchange.ts'
import { BeatRequests } from './failure-detection/beat-requests.ts'
import { Challenges } from './failure-detection/challenges.ts'
import { Hints } from './failure-detection/hints.ts'
import { KnownAges } from './failure-detection/known-ages.ts'
import { NeighbourLists } from './failure-detection/neighbour-lists.ts'
import { Prober, type ProbeFinding } from './failure-detection/prober.ts'
import { SeedReleases } from './failure-detection/seed-releases.ts'

export interface FailureDetectorPorts extends Pick<MembersPorts, 'report' | 'behind' | 'weighed'> {
  readonly ticker: Ticker
  readonly load: MeasuredLoad
  readonly queue: RepairQueue
  readonly broadcaster: Broadcaster
  readonly incarnation: () => number
  readonly sync: (peer: NodeId) => void
  /** A node has answered a challenge that was sent at this time. */
  readonly answered: (node: NodeId, sentAt: number) => void
}

/** Connects the parts of `failure-detection`, and turns what they find into evidence about the members. */
export class FailureDetector {
  readonly members: Members
  readonly prober: Prober
  readonly releases: SeedReleases
  readonly #options: ResolvedTrackerOptions
  readonly #ports: FailureDetectorPorts
  readonly #membership: Membership
  readonly #exchange: AgeExchange
  readonly #ages: KnownAges
  readonly #requests: BeatRequests
  readonly #hints: Hints
  readonly #challenges: Challenges
  readonly #lists: NeighbourLists

  constructor(options: ResolvedTrackerOptions, known: KnownNodes, ports: FailureDetectorPorts) {
    const { membership, directory } = known
    this.#options = options
    this.#ports = ports
    this.#membership = membership
    this.#lists = new NeighbourLists(options.transport)
    this.prober = this.#createProber()
    // The parts below need each other. A part that is created earlier gets callbacks, which look up the later part when they run.
    const parts = { ...ports, lists: this.#lists, ping: this.prober.ping, ticks: ports.ticker }
    this.#requests = new BeatRequests(options, membership, {
      ...parts,
      lastHintAt: (node) => this.#hints.lastAt(node),
    })
    this.#exchange = new AgeExchange(options, membership, {
      ...parts,
      beat: () => ports.broadcaster.beat,
      weigh: (node, evidence) => this.members.weigh(node, evidence),
    })
    this.#ages = new KnownAges(membership, { ...parts, exchange: this.#exchange, directory })
    this.#challenges = new Challenges(options, membership, {
      ...parts,
      requested: (author) => this.#requests.receive(author),
    })
    this.#hints = this.#createHints()
    this.members = this.#createMembers(known)
    this.releases = this.#createReleases()
  }

  #createProber(): Prober {
    return new Prober(this.#options, {
      ...this.#ports,
      ticks: this.#ports.ticker,
      found: (peer, finding) => this.#takeFinding(peer, finding),
      exchangeMs: () => OF_DOWN_PERIOD.exchange * this.#exchange.periodMs,
      downPeriodOf: (peer) => this.#shortestSilenceOf(peer),
      newsFor: (peer) => ({
        neighbours: someBeatRarely(this.#membership.counts) ? this.#lists.takeListFor(peer) : undefined,
        ages: this.#exchange.write(peer),
      }),
      received: (peer, { neighbours, ages }) => {
        if (neighbours !== undefined) this.#lists.receive(peer, neighbours)
        if (ages !== undefined) this.#exchange.read(peer, ages)
      },
      agreesToRelease: (peer) => this.releases.answer(peer),
    })
  }

  #createHints(): Hints {
    return new Hints(this.#options, this.#membership, {
      ...this.#ports,
      requests: this.#requests,
      isLeftToOthers: this.#lists.isLeftToOthers,
      rankAt: this.#lists.rankAt,
      drawChallenge: () => this.#challenges.draw(),
      haveAges: (node) => this.#ages.cover(node),
      publish: (hint) => void this.#ports.broadcaster.send(encodeHint(hint)),
    })
  }

  #createMembers(known: KnownNodes): Members {
    return new Members(this.#options, known, {
      ...this.#ports,
      ages: this.#ages,
      requests: this.#requests,
      challenges: this.#challenges,
      hints: this.#hints,
      prober: this.prober,
      runTime: this.#ports.ticker.runTime,
      changed: (was, event) => this.#changed(was, event),
      started: (incarnation, earlier) => this.#started(incarnation, earlier),
    })
  }

  #createReleases(): SeedReleases {
    return new SeedReleases(this.#options, this.#membership, {
      ...this.#ports,
      lists: this.#lists,
      isCutOff: (seed) => this.#isCutOff(seed),
      ask: (peer) => this.prober.requestRelease(peer),
      connect: (peer) => this.members.connect(peer),
    })
  }

  connected(peer: NodeId): void {
    this.releases.connected(peer)
    this.members.weigh(peer, { is: 'connected' })
    this.prober.connected(peer)
    this.#lists.changed(peer)
    this.#exchange.connected(peer)
  }

  disconnected(peer: NodeId, hasTimedOut: boolean): void {
    const isReleased = this.releases.isAgreed(peer)
    this.prober.disconnected(peer)
    this.#lists.changed(peer)
    this.#exchange.disconnected(peer)
    if (isReleased) {
      this.#lists.forget(peer)
      return
    }
    this.members.weigh(peer, { is: 'disconnected', hasTimedOut })
    if (this.#membership.get(peer) !== undefined || reachOf(this.#options, this.#membership) === 'some')
      this.#ports.broadcaster.failed(peer)
  }

  /** Called once per broadcast period. */
  tick(): void {
    this.#exchange.watch()
    this.releases.tick()
    this.#lists.prune((peer) => this.#membership.get(peer)?.status === 'up')
  }

  receiveHint(author: NodeId, via: NodeId, hint: Hint): void {
    const { node, challenge } = hint
    const kind = kindOf(hint)
    this.#ports.queue.heard()
    if (node === this.#options.transport.id) this.#answerHint(author, hint)
    else if (author === node && challenge !== undefined) {
      if (this.#hints.isAnswer(hint)) this.members.weigh(node, { is: 'contradicted' })
      this.#takeAnswer(node, hint.incarnation, [challenge], via)
    }
    // A hint `late` with a challenge comes from a node that has heard this member, and only wants proof that it lives.
    // That is no reason to check it.
    else if (kind !== 'late' || challenge === undefined) this.#takeHint(author, hint)
  }

  challengeAll(): void {
    this.#challenges.sendToAll()
  }

  receiveRequest(author: NodeId, challenge: number | undefined): void {
    this.#challenges.receiveRequest(author, challenge)
  }

  /** Call it after the replica has taken the beat. */
  receiveBeat(author: NodeId, { incarnation, answers }: ReceivedBeat): void {
    if (answers !== undefined) this.#takeAnswer(author, incarnation, answers, undefined)
  }

  /**
   * Waits until the neighbours have read the goodbye: it pings each one after the goodbye, and the pong proves that. A neighbour that
   * stops at the same time may depend on this node to forward its goodbye. So the pings are repeated if more goodbyes have arrived.
   * It does not wait in a cluster in which no node beats rarely.
   *
   * @param leaving - the nodes whose goodbyes have arrived since this one began to stop
   */
  async leave(leaving: ReadonlySet<NodeId>): Promise<void> {
    const { transport, leaveTimeoutMs } = this.#options
    const silent = new Set<NodeId>()
    const awaitReceipt = async (peer: NodeId): Promise<void> => {
      if (silent.has(peer) || (await this.prober.pingThrough(peer, peer, leaveTimeoutMs / 2))) return
      silent.add(peer)
    }
    this.#exchange.close()
    if (!someBeatRarely(this.#membership.counts)) return
    for (let passedOn = -1; passedOn < leaving.size;) {
      passedOn = leaving.size
      await Promise.all(transport.neighbours().map(awaitReceipt))
    }
  }

  close(): void {
    for (const part of [this.prober, this.#exchange, this.members]) part.close()
  }

  get #isLarge(): boolean {
    return isLarge(this.#membership.counts)
  }

  #takeFinding(peer: NodeId, finding: ProbeFinding): void {
    const { transport } = this.#options
    switch (finding.is) {
      case 'heardDirectly':
      case 'reached':
      case 'answersLate':
      case 'lastProbe':
      case 'unanswered':
        this.members.weigh(peer, finding)
        return
      case 'failed':
        this.#ports.broadcaster.failed(peer)
        if (this.prober.isStranded) transport.links?.hurry()
        return
      case 'needsNewConnection':
        this.members.weigh(peer, { is: 'hangingUp' })
        transport.hangUp(peer, 'it answers no probe')
    }
  }

  #changed({ node, status }: Member, event: Change['event']): void {
    if (event !== 'up') return
    if (this.#exchange.serve(this.#membership.get(node)?.downPeriodMs)) this.prober.rescheduleAll()
    // The node was down here, and is back. The neighbours have probably taken it down too, so they get its fresh age at
    // once.
    if (status === 'down') this.#exchange.spread()
  }

  #started(incarnation: number, earlier = -Infinity): void {
    const wallNow = this.#options.clock.wallNow()
    // Many starts at once are a sign of load. A node whose last incarnation was young too is in a crash loop, and is
    // not counted again.
    if (isYoung(incarnation, wallNow) && !isYoung(earlier, wallNow)) this.#ports.load.observeStart()
  }

  /** The shortest silence after which the peer can go down here. */
  #shortestSilenceOf(peer: NodeId): number {
    const member = this.#membership.get(peer)
    const allowedMs = allowedSilenceMs(member?.lastBeat.promiseMs ?? 0, this.#options)
    return Math.min(allowedMs, Math.max(this.#options.downPeriodMs, member?.downPeriodMs ?? 0))
  }

  /** Whether the seed is about to go down, and is not the only node that is missing. */
  #isCutOff(seed: Member): boolean {
    const { clock, downPeriodMs } = this.#options
    const silentMs = this.#ports.ticker.runTime(clock.now()) - this.#ages.silentSince(seed)
    return this.#exchange.overdue > 1 && silentMs > (1 - OF_DOWN_PERIOD.ask) * downPeriodMs
  }

  #takeHint(author: NodeId, hint: Hint): void {
    this.#hints.remember(author, hint)
    if (this.#membership.get(hint.node)?.lastBeat.incarnation === hint.incarnation)
      this.members.weigh(hint.node, { is: 'hinted', kind: hint.lost === true ? 'lost' : kindOf(hint) })
  }

  #answerHint(author: NodeId, hint: Hint): void {
    const { incarnation, challenge } = hint
    const isAccused = kindOf(hint) !== 'late'
    if (incarnation !== this.#ports.incarnation()) return
    if (challenge !== undefined) this.#challenges.answerHint(hint, challenge)
    const isFar = this.#isLarge && !this.#options.transport.neighbours().includes(author)
    if (isFar && !isAccused && challenge === undefined) this.#ports.broadcaster.missed()
    if (isAccused || challenge === undefined) this.#ports.broadcaster.answerHint(isAccused)
    // In a large cluster, a second beat follows a little later. The first one does not convince a node that gets it
    // before the hint, or whose dial is refused by a firewall just after it.
    if (this.#isLarge && isAccused) this.#ports.broadcaster.floodBeatWithin(this.#options.probeTimeoutMs)
  }

  #takeAnswer(
    node: NodeId,
    incarnation: number,
    numbers: readonly number[],
    syncWith: NodeId | undefined,
  ): void {
    const askedAt = this.#challenges.sentAt(numbers)
    if (askedAt === undefined || this.#membership.get(node)?.lastBeat.incarnation !== incarnation) return
    this.#ports.answered(node, askedAt)
    this.members.weigh(node, { is: 'answered', askedAt, syncWith })
  }
}
