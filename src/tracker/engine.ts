import type { Entry, Head, NodeId } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import { ALONE_MS } from '../core/knowledge/state.ts'
import { OF_DOWN_PERIOD } from '../core/life/deadlines.ts'
import { NO_HEAD } from '../core/owner-state.ts'
import type { Draft } from '../core/writer.ts'
import { RollcallError, type RollcallErrorCode } from '../base/errors.ts'
import type { ReceivedBeat } from '../wire/gossip.ts'
import { diagnose, type TrackerDiagnostics } from './diagnostics/diagnostics.ts'
import { TrafficCounter } from './traffic-counter.ts'
import { FailureDetector } from './failure-detector.ts'
import { Broadcaster } from './gossip/broadcaster.ts'
import { GossipReceiver } from './gossip/receiver.ts'
import { RepairQueue } from './gossip/repair-queue.ts'
import { Deliveries } from './knowledge/deliveries.ts'
import { createKnowledge } from './knowledge/create.ts'
import type { NodeKnowledge } from './knowledge/knowledge.ts'
import { Waits } from './knowledge/waits.ts'
import { describeLateSync } from './log/join-progress.ts'
import { KnownNodes } from './membership/known-nodes.ts'
import type { Members } from './membership/members.ts'
import type { PubSubEnd } from './membership/node-entry.ts'
import { OwnNode } from './membership/own-node.ts'
import { OwnerEntries } from './membership/owner-entries.ts'
import type { ResolvedTrackerOptions } from './options.ts'
import type { Channel, TransportEvents } from './ports.ts'
import { PubSubPort } from './pubsub-port.ts'
import { Excerpts } from './sync/excerpts.ts'
import { Reconciler } from './sync/reconciler.ts'
import { SeedSearch } from './sync/seed-search.ts'
import type { StalledOwners } from './sync/stalled-owners.ts'
import { Syncer } from './sync/syncer.ts'
import { MeasuredLoad, type Load } from '../base/time/load.ts'
import { Ticker, type SharedTicks } from '../base/time/ticker.ts'
import { systemClock } from '../base/time/system.ts'
import { waitAtMost } from '../base/time/waits.ts'
import { OwnHead } from './trust/own-head.ts'
import { OwnLimits } from './trust/own-limits.ts'
import type { Report, TrackerEvents } from './types.ts'
import { Views } from './views/views.ts'

export interface EnginePorts {
  readonly report: Report
  /** Another process uses this node's id, so this node must stop. */
  readonly identityConflict: () => void
  readonly warn: (line: string) => void
}

/** What the layers above may ask about the replica, and about the writes that this node has not sent yet. */
export interface Progress {
  readonly ownEntry: (ref: number) => Entry<Json> | undefined
  readonly headOf: (node: NodeId) => Head
  /** Whether the write of this node with this version has not been sent in a beat yet. */
  readonly isUnsent: (version: number) => boolean
  /** Whether this node has only a partial copy of some owner that is up, because it has reached `maxReplicaBytes`. */
  readonly isFull: () => boolean
  /** Whether this owner is up, and this node has only a partial copy of its entries. */
  readonly lacksEntriesOf: (node: NodeId) => boolean
  readonly canAddNote: (part?: number) => boolean
}

/**
 * Connects the parts of one node. It passes events of the network and the clock to the part that handles them, and
 * writes of the application to the broadcaster. Runs from `start` until `stop`, and cannot be restarted.
 */
export class Engine {
  readonly known: KnownNodes
  readonly limits: OwnLimits
  readonly views: Views
  readonly knowledge: NodeKnowledge
  readonly waits: Waits
  readonly deliveries: Deliveries
  readonly seedSearch: SeedSearch
  readonly pubsub: PubSubPort
  readonly progress: Progress = {
    ownEntry: (ref) => this.known.replica.state(this.#options.transport.id)?.entries.get(ref),
    headOf: (node) => this.known.replica.head(node) ?? NO_HEAD,
    isUnsent: (version) => version > this.#self.writer.version - this.#self.writer.pending,
    isFull: () => this.known.holdings.isFull,
    lacksEntriesOf: (node) => this.known.holdings.isMissed(node),
    canAddNote: (part = 1) => this.limits.canAddNote(part),
  }
  /** Number of dropped messages of peers, by error code. */
  readonly rejected = new Map<RollcallErrorCode, number>()
  /** Number of `problem` events, by error code. */
  readonly #problems = new Map<RollcallErrorCode, number>()
  readonly #options: ResolvedTrackerOptions
  readonly #ports: EnginePorts
  readonly #self: OwnNode
  readonly #gossipTraffic = new TrafficCounter()
  readonly #members: Members
  readonly #entries: OwnerEntries
  readonly #reconciler: Reconciler
  readonly #receiver: GossipReceiver
  readonly #excerpts: Excerpts
  readonly #syncer: Syncer
  readonly #detector: FailureDetector
  readonly #broadcaster: Broadcaster
  readonly #ticker: Ticker
  readonly #load: Load
  readonly #repairs: RepairQueue
  /**
   * Time between two ticks: a broadcast period, or a part of it. Each tick checks which members are down, and that must happen at least
   * eight times in `downPeriodMs`.
   */
  readonly #tickMs: number
  /** Problems that came up during the start, when nobody could listen yet. */
  readonly #earlyProblems: TrackerEvents['problem'][0][] = []
  #periodAt = 0
  /** Ref of this node's own `$node` entry. */
  #nodeEntryRef: number | undefined
  #state: 'starting' | 'running' | 'stopped' = 'starting'

  constructor(options: ResolvedTrackerOptions, ports: EnginePorts) {
    this.#options = options
    this.#ports = ports
    const { clock, transport } = options
    const report: Report = (event, ...payload) => this.#report(event, ...payload)
    this.waits = new Waits(clock)
    this.seedSearch = new SeedSearch(clock, transport)
    this.known = new KnownNodes(options, report)
    const { known } = this
    this.limits = new OwnLimits(options, known, report)
    this.#self = new OwnNode(options, known.replica)
    const ownHead = new OwnHead(transport, known.replica, this.#self.writer)
    const [load, queue] = [new MeasuredLoad(options), new RepairQueue(options)]
    this.#load = load
    this.#repairs = queue
    const announce = (ends: readonly PubSubEnd[]): void => {
      if (this.#state === 'running') this.#writeNodeEntry(ends)
      this.seedSearch.keep(ends.some(({ role }) => role === 'receiver'))
    }
    const heard = (peer: NodeId): void => this.#detector.prober.heard(peer)
    const heardOn = (peer: NodeId, { isSocket }: Channel): void =>
      isSocket === true ? this.#detector.prober.heardBeside(peer) : heard(peer)
    this.pubsub = new PubSubPort(known, { transport, load, report, heard: heardOn, announce })
    const described = (owner: NodeId): void => this.pubsub.driver?.described(this.pubsub.endsOf(owner))
    this.#broadcaster = new Broadcaster(options, {
      writer: this.#self.writer,
      ownHead,
      traffic: this.#gossipTraffic,
      membership: known.membership,
      load,
      queue,
    })
    const behind = (owner: NodeId, via: NodeId) => this.#syncer.behind(owner, via)
    const { broadcastPeriodMs, downPeriodMs } = options
    this.#tickMs = broadcastPeriodMs / Math.ceil(broadcastPeriodMs / (OF_DOWN_PERIOD.step * downPeriodMs))
    this.#ticker = new Ticker(clock, this.#tickMs, (now) => this.#tick(now))
    this.#detector = new FailureDetector(options, known, {
      report,
      behind,
      load,
      queue,
      sync: (peer) => this.#syncer.catchUp(peer),
      ticker: this.#ticker,
      broadcaster: this.#broadcaster,
      incarnation: () => this.#self.writer.incarnation,
      weighed: this.#changed,
      answered: (node, sentAt) => this.deliveries.answered(node, sentAt),
    })
    this.#members = this.#detector.members
    this.#entries = new OwnerEntries(options, known, this.#members, { report, behind, described })
    this.#reconciler = new Reconciler(options, known, this.#members, this.#entries, {
      head: () => this.#broadcaster.head(),
      knowledge: () => this.knowledge.state,
      refute: (incarnation) => this.#refute(incarnation),
    })
    this.#excerpts = new Excerpts(options, known, this.#broadcaster)
    this.#syncer = new Syncer(options, {
      known,
      reconciler: this.#reconciler,
      excerpts: this.#excerpts,
      load,
      heard,
      synced: (event) => this.knowledge.take(event),
      changed: this.#changed,
      joined: () => this.#broadcaster.introduce(),
      isReleased: this.#detector.releases.isAgreed,
      report,
    })
    const { peerReports } = this.#reconciler
    this.knowledge = createKnowledge(options, {
      ...{ known, peerReports, syncer: this.#syncer, ticker: this.#ticker },
      isCutOff: () => this.isolated,
      warnOfLateSync: () => ports.warn(describeLateSync(this.diagnose())),
    })
    this.knowledge.watch(() => this.waits.wake())
    this.deliveries = new Deliveries(options, {
      ...{ known, peerReports, knowledge: this.knowledge, waits: this.waits },
      flush: () => this.flush(),
      syncWith: (peer) => this.#syncer.syncWith(peer),
      challengeAll: () => this.#detector.challengeAll(),
    })
    const handlers = {
      heard,
      beat: this.#receiveBeat.bind(this),
      hint: this.#detector.receiveHint.bind(this.#detector),
      beatRequest: this.#detector.receiveRequest.bind(this.#detector),
      forwardToAll: (message: Uint8Array) => transport.forwardToAll?.(message),
    }
    this.#receiver = new GossipReceiver(options, this.#gossipTraffic, handlers, report)
    this.views = new Views(options, {
      diagnose: () => this.diagnose(),
      isIsolated: () => this.isolated,
      nodes: () => known.directory.all(),
      pubsub: this.pubsub,
      report,
    })
  }

  /** Rejects as the transport's `start`. The engine is stopped then. */
  async start(): Promise<void> {
    const { transport, clock, random, broadcastPeriodMs } = this.#options
    try {
      await transport.start(this.#events())
    } catch (error) {
      this.#state = 'stopped'
      await transport.stop()
      throw error
    }
    this.#writeNodeEntry()
    this.#state = 'running'
    // This uses the system clock, because the clock of a test may stand still, and the problems would then never be
    // reported.
    if (this.#earlyProblems.length > 0) systemClock.setTimer(() => this.#reportEarlyProblems(), 0)
    // A random part of the period, so that nodes started together do not send together.
    const delayMs = random.next() * broadcastPeriodMs
    this.#periodAt = clock.now() + delayMs
    this.#ticker.start(delayMs % this.#tickMs)
    // The event `connected` is ignored during the start, so the neighbours that have connected meanwhile are handled here.
    for (const peer of transport.neighbours()) this.#connected(peer)
    // A seed may start a moment after this node. With the usual back-off, this node could warn that it is alone before it dials that seed
    // again.
    this.seedSearch.begin(ALONE_MS)
    this.knowledge.take({ is: 'changed' })
  }

  /** Waits at most `leaveTimeoutMs` until this node and its neighbours have each other's writes. */
  exchange(): Promise<void> {
    return waitAtMost(this.#options.clock, this.#options.leaveTimeoutMs, this.deliveries.exchanged())
  }

  /**
   * Stops reporting events at once. With `goodbye`, it first sends a goodbye, and waits at most `leaveTimeoutMs` until
   * the neighbours have received it.
   */
  async stop(goodbye: boolean): Promise<void> {
    this.#state = 'stopped'
    this.#ticker.stop()
    this.#broadcaster.stop()
    this.#repairs.close()
    this.views.close()
    this.pubsub.driver?.stop()
    this.knowledge.take({ is: 'stopped' })
    this.seedSearch.close()
    this.waits.close()
    if (goodbye) {
      const leaving = Promise.all([this.#broadcaster.leave(), this.#detector.leave(this.#receiver.leaving)])
      await waitAtMost(this.#options.clock, this.#options.leaveTimeoutMs, leaving)
    }
    this.#syncer.close()
    this.#detector.close()
    await this.#options.transport.stop()
  }

  /**
   * Writes entries of this node in one batch, and returns their refs. `beforeEvents` receives the refs before any event
   * is reported.
   */
  write(drafts: readonly Draft<Json>[], beforeEvents?: (refs: readonly number[]) => void): readonly number[] {
    const { change, refs } = this.#self.writer.write(drafts)
    this.limits.wrote(change)
    beforeEvents?.(refs)
    this.#entries.reportOwn(change)
    this.#broadcaster.wrote(change)
    this.waits.wake()
    return refs
  }

  /** Sends pending writes now, whatever the option `flush` says. */
  flush(): void {
    this.#broadcaster.flush()
  }

  get ticks(): SharedTicks {
    return this.#ticker
  }

  get stalled(): StalledOwners {
    return this.#syncer.stalled
  }

  get isolated(): boolean {
    return this.#members.isolated
  }

  diagnose(): TrackerDiagnostics {
    const { clock, transport, name } = this.#options
    const { id } = transport
    const { incarnation, version } = this.#self.writer
    return diagnose({
      now: clock.now(),
      closed: this.#state === 'stopped',
      self: {
        id,
        name,
        incarnation,
        version,
        beat: this.#broadcaster.beat,
        entries: this.known.replica.state(id)?.entries.size ?? 0,
      },
      members: this.known.membership.all(),
      nameOf: (node) => this.known.directory.factsOf(node).name,
      silenceOf: (node) => this.known.directory.silenceOf(node),
      headOf: (node) => this.known.replica.head(node),
      isBehind: (node) => this.known.isBehind(node),
      leftOutOf: (node) => this.known.holdings.leftOutOf(node),
      behindSince: (node) => this.#syncer.behindSince(node),
      peerReports: this.#reconciler.peerReports,
      // A node whose entries exceed a limit may never come up, and only a node that is up can be suspected. The
      // diagnostics show it as `flooding` anyway.
      suspicionOf: (node) =>
        this.known.suspicions.of(node) ?? (this.known.isRefused(node) ? 'flooding' : undefined),
      suspicions: this.known.suspicions.counts,
      awareness: this.#detector.prober.awareness,
      probesOf: (node) => this.#detector.prober.countsOf(node),
      syncs: this.#syncer.counts,
      gossip: this.#gossipTraffic,
      gaps: this.#entries.gaps,
      pubsub: this.pubsub,
      disallowed: this.#entries.disallowed,
      rejected: this.rejected,
      problems: this.#problems,
      lateness: this.#ticker.lateness,
      transport,
    })
  }

  #events(): TransportEvents {
    const running = () => this.#state === 'running'
    return {
      gossip: (author, via, message) => {
        if (this.#state === 'stopped') this.#receiver.passOn(author, message)
        return !running() || this.#receiver.receive(author, via, message)
      },
      channelOpened: (peer, purpose, channel) => {
        if (!running()) channel.abort(new RollcallError('ROLLCALL_CLOSED', 'the node is not running'))
        else if (purpose === 'probe') void this.#detector.prober.answer(peer, channel)
        else if (purpose === 'view') void this.views.accept(peer, channel)
        else if (purpose === 'sync') void this.#syncer.accept(peer, channel)
        else if (this.pubsub.driver !== undefined) this.pubsub.driver.accept(peer, channel)
        else channel.abort(new RollcallError('ROLLCALL_CLOSED', 'the node has no pubsub'))
      },
      connected: (peer) => {
        if (running()) this.#connected(peer)
      },
      disconnected: (peer, hasTimedOut = false) => {
        this.#syncer.disconnected(peer)
        this.#detector.disconnected(peer, hasTimedOut)
        this.views.disconnected(peer)
        this.#changed()
      },
      seedsChanged: () => {
        this.seedSearch.resume()
        this.#changed()
      },
      connectedAgain: (peer) => {
        if (running()) this.#detector.prober.connectedAgain(peer)
      },
      dead: (peer, reason) => {
        if (running()) this.#members.redialled(peer, reason)
      },
      unreachable: (peer) => {
        if (running()) this.#members.redialled(peer, 'unknown')
      },
      notSubscribed: async (peer) => {
        if (running() && (await this.#detector.prober.hasTwin(peer))) this.#reportIdentityConflict()
      },
      problem: (where, error) => this.#report('problem', { where, error }),
      load: this.#load,
      isReleased: this.#detector.releases.isAgreed,
    }
  }

  /** Something has happened that the knowledge of this node, or a wait, may depend on. */
  readonly #changed = (): void => {
    if (this.#state !== 'running') return
    this.knowledge.changed()
    this.waits.wake()
  }

  #connected(peer: NodeId): void {
    this.#changed()
    this.#detector.connected(peer)
    this.#syncer.connected(peer)
    this.pubsub.driver?.changed()
    if (this.#options.transport.neighbours().length === 1) this.#broadcaster.connected()
  }

  #receiveBeat(author: NodeId, via: NodeId, beat: ReceivedBeat): void {
    this.#entries.receiveBeat(author, via, beat, this.#excerpts.receive(author, beat))
    this.#detector.receiveBeat(author, beat)
    if (this.known.membership.get(author) !== undefined) this.#broadcaster.heard(author, beat)
    this.#changed()
  }

  #tick(now: number): void {
    const { broadcastPeriodMs } = this.#options
    this.#load.observe(this.#ticker.lateness.lastMs)
    this.knowledge.tick()
    this.#members.judge(now)
    this.#changed()
    if (this.#tickMs < broadcastPeriodMs && now < this.#periodAt - this.#tickMs / 2) return
    this.#periodAt = now + broadcastPeriodMs
    this.#writeNodeEntry()
    this.known.holdings.tick()
    this.#entries.suspectRefused()
    this.#syncer.tick()
    this.#detector.tick()
    this.#broadcaster.tick()
    // A listener may have closed the tracker, and nothing may follow the goodbye.
    if (this.#state === 'running') this.#excerpts.tick(now)
    this.limits.tick()
    this.pubsub.driver?.tick()
  }

  /** Creates or updates the `$node` entry of this node, if necessary. */
  #writeNodeEntry(pubsubs?: readonly PubSubEnd[]): void {
    const draft = this.#self.draftNodeEntry(this.#nodeEntryRef, pubsubs)
    if (draft !== undefined) [this.#nodeEntryRef] = this.write([draft])
  }

  /**
   * A peer has shown a signed head of this node's id that is later than its own, or that has `left`. That happens if the clock was set
   * back before a restart. Continues in a higher incarnation, unless another process uses this node's id.
   */
  #refute(incarnation: number): void {
    const { writer } = this.#self
    if (this.#state !== 'running' || incarnation < writer.incarnation) return
    const next = this.#self.identity.refute(incarnation, writer.incarnation)
    if (next === undefined) {
      this.#reportIdentityConflict()
      return
    }
    const change = writer.reincarnate(next)
    // The broadcaster must know of the new incarnation before the listeners run, because a listener may call `flush`.
    this.#broadcaster.newIncarnation()
    this.#entries.reportNewIncarnation(change)
  }

  #reportIdentityConflict(): void {
    if (this.#state === 'running') this.#ports.identityConflict()
  }

  #report: Report = (event, ...payload) => {
    if (this.#state === 'stopped') return
    if (event !== 'diff') this.#changed()
    if (event === 'node_up' || event === 'node_down' || event === 'node_purged') this.pubsub.driver?.changed()
    else if (event === 'rejected') {
      const [{ code }] = payload as TrackerEvents['rejected']
      this.rejected.set(code, (this.rejected.get(code) ?? 0) + 1)
    } else if (event === 'problem') {
      const [problem] = payload as TrackerEvents['problem']
      const { code } = problem.error
      this.#problems.set(code, (this.#problems.get(code) ?? 0) + 1)
      if (this.#state === 'starting') return void this.#earlyProblems.push(problem)
    }
    this.#ports.report(event, ...payload)
  }

  #reportEarlyProblems(): void {
    for (const problem of this.#earlyProblems.splice(0)) this.#ports.report('problem', problem)
  }
}
