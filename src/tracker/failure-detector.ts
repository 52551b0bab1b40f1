import type { MeasuredLoad } from '../base/time/load.ts'
import type { Ticker } from '../base/time/ticker.ts'
import type { NodeId } from '../core/frame.ts'
import { beatsRarely } from '../core/life/silence.ts'
import { allowedSilenceMs } from '../core/liveness.ts'
import type { Membership } from '../core/membership.ts'
import { areManyReported, isLarge, reliesOnReports } from '../core/scale.ts'
import { encodeHint, type Hint, type ReceivedBeat } from '../wire/gossip.ts'
import type { OfferedHead } from '../wire/sync-message.ts'
import type { Broadcaster } from './gossip/broadcaster.ts'
import { reachOf } from './gossip/reach.ts'
import type { RepairQueue } from './gossip/repair-queue.ts'
import { isYoung } from './membership/identity.ts'
import type { KnownNodes } from './membership/known-nodes.ts'
import { Members, type MembersPorts } from './membership/members.ts'
import { REVISION } from './membership/node-entry.ts'
import type { ResolvedTrackerOptions } from './options.ts'
import { Alarms } from './failure-detection/alarms.ts'
import { Challenges } from './failure-detection/challenges.ts'
import { Hints } from './failure-detection/hints.ts'
import { kindOf } from './failure-detection/last-hints.ts'
import { NeighbourLists } from './failure-detection/neighbour-lists.ts'
import { Omissions } from './failure-detection/omissions.ts'
import { Prober } from './failure-detection/prober.ts'
import { encodeCall, RollCall } from './failure-detection/roll-call.ts'
import { SeedReleases } from './failure-detection/seed-releases.ts'
import { Spokes } from './failure-detection/spokes.ts'
import { Witnesses } from './failure-detection/witnesses.ts'

export interface FailureDetectorPorts extends Pick<MembersPorts, 'report' | 'behind'> {
  readonly ticker: Ticker
  readonly load: MeasuredLoad
  readonly queue: RepairQueue
  readonly broadcaster: Broadcaster
  readonly incarnation: () => number
}

/** Connects the parts of `failure-detection`, and turns what they find into evidence about the members. */
export class FailureDetector {
  readonly members: Members
  readonly prober: Prober
  readonly releases: SeedReleases
  readonly #options: ResolvedTrackerOptions
  readonly #ports: FailureDetectorPorts
  readonly #membership: Membership
  readonly #alarms: Alarms
  readonly #hints: Hints
  readonly #rollCall: RollCall
  readonly #challenges: Challenges
  readonly #lists: NeighbourLists
  readonly #witnesses: Witnesses
  readonly #omissions: Omissions
  readonly #hasEarlierNode: () => boolean
  readonly #spokes: Spokes

  constructor(options: ResolvedTrackerOptions, known: KnownNodes, ports: FailureDetectorPorts) {
    const { membership } = known
    const { ticker, load, queue, broadcaster, report } = ports
    const weigh: Members['weigh'] = (node, evidence) => this.members.weigh(node, evidence)
    const publish = (message: Uint8Array): void => void broadcaster.send(message)
    const isHealing = (): boolean => this.#challenges.isHealing
    const hangUp = (peer: NodeId): void => {
      weigh(peer, { is: 'hangingUp' })
      options.transport.hangUp(peer, 'it answers no probe')
    }
    this.#options = options
    this.#ports = ports
    this.#membership = membership
    this.#alarms = new Alarms(options, membership, ticker, (peer) => this.#alarm(peer))
    this.#lists = new NeighbourLists(options.transport)
    this.#spokes = new Spokes(options, membership, this.#lists)
    this.#omissions = new Omissions(options, membership, load)
    this.#hasEarlierNode = () =>
      [...membership.all()].some(
        ({ node, status }) => status === 'up' && known.directory.factsOf(node).revision < REVISION,
      )
    this.#rollCall = new RollCall(options, membership, {
      load,
      queue,
      weigh,
      publish,
      lastHintAt: (node) => this.#hints.lastAt(node),
      isUnanswered: () =>
        [...membership.all()].some(
          (member) => beatsRarely(member, options) && this.members.isUnheard(member),
        ),
      hasEarlierNode: this.#hasEarlierNode,
      isHealing,
      broadcaster,
    })
    const isOfEarlierRelease = (node: NodeId): boolean =>
      /^0\.[0-3]\./.test(known.directory.factsOf(node).library)
    this.#challenges = new Challenges(options, membership, {
      load,
      queue,
      broadcaster,
      isOfEarlierRelease,
      isBehindSplit: (node) =>
        this.#hints.lastAt(node) > options.clock.now() - options.downPeriodMs &&
        areManyReported(this.members.countReported()),
      requested: (author) => this.#rollCall.receiveRequest(author),
    })
    this.#hints = new Hints(options, membership, {
      drawChallenge: () => this.#challenges.draw(),
      load,
      queue,
      publish,
      rollCall: this.#rollCall,
      silenceOf: (node) => this.#alarms.silenceOf(node),
      isLeftToOthers: this.#lists.isLeftToOthers,
      rankAt: this.#lists.rankAt,
      sent: (hint) => this.#setDeadlines(hint),
    })
    const parts = { load, broadcaster, lists: this.#lists, rollCall: this.#rollCall }
    this.#witnesses = new Witnesses(options, membership, {
      ...parts,
      alarms: this.#alarms,
      hints: this.#hints,
      expect: (peer, silentMs) => weigh(peer, { is: 'called', silentMs, isNamed: true }),
      isReported: (member) => this.members.isReported(member),
      countReported: () => this.members.countReported(),
      isStranded: () => this.prober.isStranded,
      hangUp,
      isHealing,
    })
    this.releases = new SeedReleases(options, membership, {
      ...parts,
      ask: (peer) => this.prober.requestRelease(peer),
      connect: (peer) => this.members.connect(peer),
    })
    this.prober = new Prober(options, {
      load,
      ticks: ticker,
      alive: (peer) => {
        this.#alarms.heard(peer)
        weigh(peer, { is: 'heardDirectly' })
      },
      answersOthers: (peer) => weigh(peer, { is: 'reached' }),
      lastProbe: (peer, askedAt) => weigh(peer, { is: 'lastProbe', askedAt }),
      unanswered: (peer, askedAt) => weigh(peer, { is: 'unanswered', askedAt }),
      late: (peer) => {
        // A large cluster has some slow node at most times. There, the hint comes only with the last probe.
        if (!this.#isLarge && !this.#hints.areAsksFrequent) this.#hints.ask(peer)
      },
      patienceFor: (node) => (this.#isReturning(node) ? this.#challenges.patienceMs : 0),
      alarmPeriodOf: (peer) => this.#alarms.periodOf(peer),
      downPeriodOf: (peer) => {
        const member = membership.get(peer)
        const allowedMs = allowedSilenceMs(member?.lastBeat.promiseMs ?? 0, options)
        return Math.min(allowedMs, Math.max(options.downPeriodMs, member?.downPeriodMs ?? 0))
      },
      hangUp,
      failed: (peer) => {
        broadcaster.failed(peer)
        if (this.prober.isStranded) options.transport.links?.hurry()
      },
      listFor: (peer) => (reliesOnReports(membership.counts) ? this.#lists.takeListFor(peer) : undefined),
      listed: (peer, list) => this.#lists.receive(peer, list),
      agreesToRelease: (peer) => this.releases.answer(peer),
      report,
    })
    this.members = new Members(options, known, {
      ...ports,
      isOfEarlierRelease,
      challenges: this.#challenges,
      hints: this.#hints,
      prober: this.prober,
      rollCall: this.#rollCall,
      runTime: ticker.runTime,
      cameUp: (node) => {
        this.#alarms.update(node)
        this.#challenges.cameUp()
      },
      restarted: (node) => this.#witnesses.restarted(node),
      started: (incarnation, earlier = -Infinity) => {
        const wallNow = options.clock.wallNow()
        // A node in a crash loop counts once.
        if (isYoung(incarnation, wallNow) && !isYoung(earlier, wallNow)) load.observeStart()
      },
    })
  }

  connected(peer: NodeId): void {
    this.#rollCall.connected()
    this.releases.connected(peer)
    this.#witnesses.connected(peer)
    this.members.weigh(peer, { is: 'connected' })
    this.#alarms.connected(peer)
    this.prober.connected(peer)
    this.#lists.changed(peer)
    this.#tellNeighbours()
  }

  disconnected(peer: NodeId, hasTimedOut: boolean): void {
    this.prober.disconnected(peer)
    this.#lists.changed(peer)
    const isReleased = this.releases.isAgreed(peer)
    if (!isReleased) this.members.weigh(peer, { is: 'disconnected', hasTimedOut })
    if (isReleased || this.#isDispensable(peer)) {
      this.#alarms.forget(peer)
      this.#lists.forget(peer)
      return
    }
    this.#alarms.disconnected(peer)
    this.#ports.broadcaster.failed(peer)
    // Hints may have been lost with the connection. Only a peer of this revision shows in a sync what they said.
    this.#omissions.lost()
    if (reliesOnReports(this.#membership.counts) && this.#hasEarlierNode()) this.#rollCall.expect()
  }

  /** Called once per broadcast period. */
  tick(): void {
    this.#witnesses.tick()
    this.releases.tick()
    this.#tellNeighbours()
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
    // A challenge alone accuses nobody. Its sender has heard the node.
    else if (kind !== 'late' || challenge === undefined) this.#takeHint(author, hint)
  }

  /** The peer has offered these heads in a sync, and no others. */
  receiveHeads(peer: NodeId, heads: readonly OfferedHead[]): void {
    for (const member of this.#omissions.find(peer, heads, this.#challenges.isHealing))
      if (!this.members.hasOpenCall(member)) this.members.weigh(member.node, { is: 'called', isNamed: true })
  }

  receiveRequest(author: NodeId, challenge: number | undefined): void {
    this.#challenges.receiveRequest(author, challenge)
  }

  /** Call it after the replica has taken the beat. */
  receiveBeat(author: NodeId, via: NodeId, { incarnation, answers, fewForwarders }: ReceivedBeat): void {
    this.#spokes.heard(author, fewForwarders === true)
    if (answers !== undefined) this.#takeAnswer(author, incarnation, answers, undefined)
    if (this.#membership.get(author)?.status === 'down' && this.#isLarge)
      this.prober.relays.heard(author, via, 2 * this.#hints.answerMs + this.#challenges.patienceMs)
  }

  /**
   * This node leaves, and may be the last witness of a neighbour that has just failed. So it reports each one that does not answer a
   * last ping. Under load most answers are late, so it then leaves that to the other witnesses, if enough of them stay. Without load, it
   * calls the roll if a neighbour that answers is left with no witness.
   *
   * @param leaving - the nodes whose goodbyes arrive meanwhile
   */
  async handOver(leaving: ReadonlySet<NodeId>): Promise<void> {
    const { transport, leaveTimeoutMs } = this.#options
    const silent = new Set(transport.neighbours())
    const report = async (node: NodeId): Promise<void> => {
      if (await this.prober.pingThrough(node, node, leaveTimeoutMs / 2)) silent.delete(node)
      if (!silent.has(node) || !transport.neighbours().includes(node)) return
      const incarnation = this.#membership.get(node)?.lastBeat.incarnation
      const silentMs = Math.max(1, Math.ceil(this.#alarms.silenceOf(node) ?? 0))
      if (incarnation === undefined || leaving.has(node)) return
      // Neighbours that have failed together are no witnesses for each other.
      const absent = new Set([...leaving, ...silent])
      if (this.#ports.load.stretch > 1 && this.#witnesses.doOthersStay(node, absent)) return
      await this.#ports.broadcaster.send(
        encodeHint({ node, incarnation, rollCall: this.#rollCall.isCalledByReports, silentMs }),
      )
      await transport.flush()
    }
    if (!reliesOnReports(this.#membership.counts)) return
    await Promise.all(transport.neighbours().map(report))
    const isAbandoned = (node: NodeId): boolean =>
      !silent.has(node) && this.#witnesses.isAbandoned(node, leaving)
    if (this.#ports.load.stretch > 1 || !transport.neighbours().some(isAbandoned)) return
    await this.#ports.broadcaster.send(encodeCall(transport.id, { silentMs: 1 }))
    await transport.flush()
  }

  close(): void {
    for (const part of [
      this.prober,
      this.#alarms,
      this.#witnesses,
      this.#spokes,
      this.#challenges,
      this.members,
    ])
      part.close()
  }

  /** Nobody depends on a node that has left, if each can dial whom it likes. */
  #isDispensable(peer: NodeId): boolean {
    return this.#membership.get(peer) === undefined && reachOf(this.#options, this.#membership) !== 'some'
  }

  #alarm(peer: NodeId): void {
    const heardAt = this.#options.clock.now() - (this.#alarms.silenceOf(peer) ?? 0)
    const raise = (): void => this.#witnesses.alarm(peer, heardAt)
    // A goodbye can come after the end of the connection, and a node that has lost most neighbours first has to dial others.
    if (!this.#isDispensable(peer) || this.#witnesses.hasShrunk) raise()
    // Under load, most nodes flood their beats, and the checks would be late.
    else if (this.#ports.load.stretch === 1) void this.#spokes.check(heardAt, raise)
  }

  get #isLarge(): boolean {
    return isLarge(this.#membership.counts)
  }

  /** Whether the node is not up here, or only so briefly that other observers may still wait for their proof. */
  #isReturning(node: NodeId): boolean {
    const life = this.#membership.get(node)?.life
    if (life === undefined || life.is === 'suspected') return false
    return life.is !== 'up' || this.#options.clock.now() < life.upAt + this.#challenges.patienceMs
  }

  #tellNeighbours(): void {
    if (!reliesOnReports(this.#membership.counts)) return
    const { clock, probePeriodMs } = this.#options
    for (const peer of this.#lists.takeUntold(clock.now(), probePeriodMs * this.#ports.load.stretch))
      this.prober.sendNews(peer)
  }

  #takeHint(author: NodeId, hint: Hint): void {
    const kind = kindOf(hint)
    const isHandOver = kind === 'silent' && this.#membership.hasLeft(author, 0)
    this.#hints.remember(isHandOver ? undefined : author, hint)
    const isUp = this.#setDeadlines(hint)
    const check = (): void => {
      if (isUp) this.members.weigh(hint.node, { is: 'hinted', kind: hint.lost === true ? 'lost' : kind })
      if (kind === 'silent' && !hint.rollCall) this.#witnesses.reported(hint.node)
    }
    if (isHandOver) this.#witnesses.handedOver(hint.node, check)
    else check()
  }

  /** A hint was sent or received. Returns true if it is about an incarnation that is up here. */
  #setDeadlines(hint: Hint): boolean {
    const { node, silentMs } = hint
    const member = this.#membership.get(node)
    const isUp = member?.status === 'up' && member.lastBeat.incarnation === hint.incarnation
    if (hint.rollCall) this.#rollCall.receive(silentMs)
    if (isUp && kindOf(hint) !== 'late') this.members.weigh(node, { is: 'called', silentMs, isNamed: true })
    return isUp
  }

  #answerHint(author: NodeId, hint: Hint): void {
    const { incarnation, rollCall, challenge } = hint
    const isAccused = kindOf(hint) !== 'late'
    if (rollCall) this.#rollCall.receive(hint.silentMs)
    if (incarnation !== this.#ports.incarnation()) return
    if (challenge !== undefined) this.#challenges.answerHint(hint, challenge)
    const isFar = this.#isLarge && !this.#options.transport.neighbours().includes(author)
    if (isFar && !isAccused && challenge === undefined) this.#ports.broadcaster.missed()
    if (isAccused || challenge === undefined) this.#ports.broadcaster.answerHint(isAccused)
    // Some nodes need a later beat: the answer may overtake the report, and a firewall may refuse a dial just after it.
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
