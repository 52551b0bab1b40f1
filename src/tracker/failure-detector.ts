import type { MeasuredLoad } from '../base/time/load.ts'
import type { Ticker } from '../base/time/ticker.ts'
import type { NodeId } from '../core/frame.ts'
import type { Surroundings } from '../core/life/evidence.ts'
import { OF_DOWN_PERIOD } from '../core/life/deadlines.ts'
import { allowedSilenceMs } from '../core/liveness.ts'
import type { Membership } from '../core/membership.ts'
import { areMany, isLarge, reliesOnAges } from '../core/scale.ts'
import { encodeHint, kindOf, type Hint, type ReceivedBeat } from '../wire/gossip.ts'
import type { OfferedHead } from '../wire/sync-message.ts'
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
import { EarlierReleases } from './failure-detection/earlier-releases/index.ts'
import { Hints } from './failure-detection/hints.ts'
import { NeighbourLists } from './failure-detection/neighbour-lists.ts'
import { Prober } from './failure-detection/prober.ts'
import { SeedReleases } from './failure-detection/seed-releases.ts'

export interface FailureDetectorPorts extends Pick<MembersPorts, 'report' | 'behind'> {
  readonly ticker: Ticker
  readonly load: MeasuredLoad
  readonly queue: RepairQueue
  readonly broadcaster: Broadcaster
  readonly incarnation: () => number
  readonly sync: (peer: NodeId) => void
}

/** Connects the parts of `failure-detection`, and turns what they find into evidence about the members. */
export class FailureDetector {
  readonly members: Members
  readonly prober: Prober
  readonly releases: SeedReleases
  readonly #options: ResolvedTrackerOptions
  readonly #ports: FailureDetectorPorts
  readonly #membership: Membership
  readonly #ages: AgeExchange
  readonly #hints: Hints
  readonly #challenges: Challenges
  readonly #lists: NeighbourLists
  readonly #earlier: EarlierReleases

  constructor(options: ResolvedTrackerOptions, known: KnownNodes, ports: FailureDetectorPorts) {
    const { membership } = known
    const { ticker, load, queue, broadcaster, report } = ports
    const weigh: Members['weigh'] = (node, evidence) => this.members.weigh(node, evidence)
    const ping = (peer: NodeId): Promise<boolean> => this.prober.pingThrough(peer, peer)
    this.#options = options
    this.#ports = ports
    this.#membership = membership
    const lists = (this.#lists = new NeighbourLists(options.transport))
    const requests = new BeatRequests(options, membership, {
      ...ports,
      lastHintAt: (node) => this.#hints.lastAt(node),
    })
    const earlier = (this.#earlier = new EarlierReleases(options, known, {
      ...ports,
      lists,
      ping,
      requestBeats: () => requests.send(),
      begun: () => this.members.admitJoining(),
    }))
    const { mayIgnoreChallenges } = earlier
    this.#ages = new AgeExchange(options, membership, {
      ...ports,
      ping,
      ticks: ticker,
      beat: () => broadcaster.beat,
      weigh,
    })
    const ages: Surroundings['ages'] = {
      cover: (node) => reliesOnAges(membership.counts) && !earlier.mayHide(node),
      livedAt: (node) => membership.ages.livedAt(node),
      usualMs: (node) => membership.ages.usualMs(node),
      silentSince: (member) =>
        Math.max(ticker.runTime(membership.heardAt(member)), earlier.presumedUntil(member)),
      areManyOverdue: () => areMany(this.#ages.overdue) && !earlier.mayHide(),
    }
    this.#challenges = new Challenges(options, membership, {
      ...ports,
      mayIgnoreChallenges,
      requested: (author) => requests.receive(author),
    })
    this.#hints = new Hints(options, membership, {
      drawChallenge: () => this.#challenges.draw(),
      load,
      queue,
      requests,
      haveAges: (node) => ages.cover(node),
      isLeftToOthers: lists.isLeftToOthers,
      rankAt: lists.rankAt,
      publish: (draft) => {
        const hint = earlier.adapt(draft)
        void broadcaster.send(encodeHint(hint))
        earlier.hinted(hint)
      },
    })
    this.releases = new SeedReleases(options, membership, {
      ...ports,
      lists,
      isCutOff: (seed) =>
        this.#ages.overdue > 1 &&
        ticker.runTime(options.clock.now()) - ages.silentSince(seed) >
          (1 - OF_DOWN_PERIOD.ask) * options.downPeriodMs,
      ask: (peer) => this.prober.requestRelease(peer),
      connect: (peer) => this.members.connect(peer),
    })
    this.prober = new Prober(options, {
      load,
      ticks: ticker,
      alive: (peer) => {
        earlier.alarms.heard(peer)
        weigh(peer, { is: 'heardDirectly' })
      },
      answersOthers: (peer) => weigh(peer, { is: 'reached' }),
      lastProbe: (peer, askedAt) => weigh(peer, { is: 'lastProbe', askedAt }),
      unanswered: (peer, askedAt) => weigh(peer, { is: 'unanswered', askedAt }),
      late: (peer) => weigh(peer, { is: 'answersLate' }),
      exchangeMsOf: (peer) =>
        OF_DOWN_PERIOD.exchange * Math.min(this.#ages.periodMs, earlier.alarms.periodOf(peer)),
      downPeriodOf: (peer) => {
        const member = membership.get(peer)
        const allowedMs = allowedSilenceMs(member?.lastBeat.promiseMs ?? 0, options)
        return Math.min(allowedMs, Math.max(options.downPeriodMs, member?.downPeriodMs ?? 0))
      },
      hangUp: (peer) => {
        weigh(peer, { is: 'hangingUp' })
        options.transport.hangUp(peer, 'it answers no probe')
      },
      failed: (peer) => {
        broadcaster.failed(peer)
        if (this.prober.isStranded) options.transport.links?.hurry()
      },
      newsFor: (peer) => ({
        neighbours: membership.counts.rare > 0 ? lists.takeListFor(peer) : undefined,
        ages: this.#ages.write(peer),
      }),
      received: (peer, news) => {
        if (news.neighbours !== undefined) lists.receive(peer, news.neighbours)
        if (news.ages !== undefined) this.#ages.read(peer, news.ages)
      },
      agreesToRelease: (peer) => this.releases.answer(peer),
      report,
    })
    this.members = new Members(options, known, {
      ...ports,
      ages,
      requests,
      mayIgnoreChallenges,
      challenges: this.#challenges,
      hints: this.#hints,
      prober: this.prober,
      runTime: ticker.runTime,
      isReported: (member) => earlier.isReported(member),
      changed: ({ node, status }, event) => {
        earlier.changed(node, event)
        if (event === 'up' && this.#ages.serve(membership.get(node)?.downPeriodMs))
          this.prober.rescheduleAll()
        // The neighbours probably miss it too.
        if (event === 'up' && status === 'down') this.#ages.spread()
      },
      started: (incarnation, earlier = -Infinity) => {
        const wallNow = options.clock.wallNow()
        // A node in a crash loop counts once.
        if (isYoung(incarnation, wallNow) && !isYoung(earlier, wallNow)) load.observeStart()
      },
    })
  }

  connected(peer: NodeId): void {
    this.#earlier.connected(peer)
    this.releases.connected(peer)
    this.members.weigh(peer, { is: 'connected' })
    this.prober.connected(peer)
    this.#lists.changed(peer)
    this.#ages.connected(peer)
  }

  disconnected(peer: NodeId, hasTimedOut: boolean): void {
    const isReleased = this.releases.isAgreed(peer)
    this.prober.disconnected(peer)
    this.#lists.changed(peer)
    this.#ages.disconnected(peer)
    this.#earlier.disconnected(peer, isReleased)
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
    this.#ages.watch()
    this.#earlier.tick()
    this.releases.tick()
    this.#lists.prune((peer) => this.#membership.get(peer)?.status === 'up')
  }

  receiveHint(author: NodeId, via: NodeId, hint: Hint): void {
    const { node, challenge } = hint
    const kind = kindOf(hint)
    this.#ports.queue.heard()
    this.#earlier.hinted(hint)
    if (node === this.#options.transport.id) this.#answerHint(author, hint)
    else if (author === node && challenge !== undefined) {
      if (this.#hints.isAnswer(hint)) this.members.weigh(node, { is: 'contradicted' })
      this.#takeAnswer(node, hint.incarnation, [challenge], via)
    }
    // A challenge alone accuses nobody. Its sender has heard the node.
    else if (kind !== 'late' || challenge === undefined) this.#takeHint(author, hint)
  }

  /** The peer has offered these heads in a sync, and no others. */
  receiveHeads(peer: NodeId, heads: readonly OfferedHead[]): void {
    this.#earlier.offered(peer, heads)
  }

  receiveRequest(author: NodeId, challenge: number | undefined): void {
    this.#challenges.receiveRequest(author, challenge)
  }

  /** Call it after the replica has taken the beat. */
  receiveBeat(author: NodeId, { incarnation, answers }: ReceivedBeat): void {
    if (answers !== undefined) this.#takeAnswer(author, incarnation, answers, undefined)
  }

  /**
   * Waits until the neighbours have read the goodbye, which the answer to a later ping shows. A neighbour that stops too may have
   * no other way for its own goodbye. So this node also waits for each one that it has passed on meanwhile.
   *
   * @param leaving - the nodes whose goodbyes have arrived since this one began to stop
   */
  async leave(leaving: ReadonlySet<NodeId>): Promise<void> {
    const { transport, leaveTimeoutMs } = this.#options
    const silent = new Set<NodeId>()
    const awaitReceipt = async (peer: NodeId): Promise<void> => {
      if (silent.has(peer) || (await this.prober.pingThrough(peer, peer, leaveTimeoutMs / 2))) return
      silent.add(peer)
      if (!leaving.has(peer)) await this.#earlier.leaveSilent(peer)
    }
    this.#ages.close()
    if (this.#membership.counts.rare === 0) return
    for (let passedOn = -1; passedOn < leaving.size;) {
      passedOn = leaving.size
      await Promise.all(transport.neighbours().map(awaitReceipt))
    }
  }

  close(): void {
    for (const part of [this.prober, this.#ages, this.#earlier.alarms, this.members]) part.close()
  }

  get #isLarge(): boolean {
    return isLarge(this.#membership.counts)
  }

  #takeHint(author: NodeId, hint: Hint): void {
    this.#hints.remember(author, hint)
    // A node that leaves reports a neighbour after a single late ping, which is too little for a suspicion.
    if (kindOf(hint) === 'silent' && this.#membership.hasLeft(author, 0)) return
    if (this.#membership.get(hint.node)?.lastBeat.incarnation === hint.incarnation)
      this.members.weigh(hint.node, { is: 'hinted', kind: hint.lost === true ? 'lost' : kindOf(hint) })
  }

  #answerHint(author: NodeId, hint: Hint): void {
    const { incarnation, rollCall, challenge } = hint
    const isAccused = kindOf(hint) !== 'late'
    if (incarnation !== this.#ports.incarnation()) return
    if (challenge !== undefined) this.#challenges.answerHint(hint, challenge)
    const isFar = this.#isLarge && !this.#options.transport.neighbours().includes(author)
    if (isFar && !isAccused && challenge === undefined) this.#ports.broadcaster.missed()
    if (isAccused || challenge === undefined) this.#ports.broadcaster.answerHint(isAccused)
    // Some nodes need a later beat: the answer may overtake the hint, and a firewall may refuse a dial just after it.
    const needsLaterBeat = hint.lost === true || (isAccused && !rollCall)
    if (this.#isLarge && needsLaterBeat) this.#ports.broadcaster.floodBeatWithin(this.#options.probeTimeoutMs)
  }

  #takeAnswer(
    node: NodeId,
    incarnation: number,
    numbers: readonly number[],
    syncWith: NodeId | undefined,
  ): void {
    const askedAt = this.#challenges.sentAt(numbers)
    if (askedAt !== undefined && this.#membership.get(node)?.lastBeat.incarnation === incarnation)
      this.members.weigh(node, { is: 'answered', askedAt, syncWith })
  }
}
