import type { NodeId } from '../../core/frame.ts'
import type { Membership } from '../../core/membership.ts'
import type { Hint } from '../../wire/gossip.ts'
import type { TrafficCounter } from '../diagnostics/traffic-counter.ts'
import type { BeatRequests } from '../gossip/beat-requests.ts'
import type { Members } from '../membership/members.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { Channel } from '../ports.ts'
import type { Report } from '../types.ts'
import { Hints } from './hints.ts'
import { LostNodes } from './lost-nodes.ts'
import type { ProbeCounts } from './probe-channel.ts'
import { Prober } from './prober.ts'
import type { RollCall } from './roll-call.ts'
import type { SuspicionReporter } from './suspicion-reporter.ts'

/**
 * Finds nodes that no longer answer. `Prober` probes neighbours over their connections. `LostNodes` dials nodes whose
 * connection was lost, and nodes about which a hint arrived. Both report to `Members` and
 * `SuspicionReporter`, and tell other nodes by `Hints`.
 */
export class FailureDetector {
  readonly #prober: Prober
  readonly #hints: Hints
  readonly #lostNodes: LostNodes

  constructor(
    options: ResolvedTrackerOptions,
    membership: Membership,
    members: Members,
    suspicions: SuspicionReporter,
    rollCall: RollCall,
    beatRequests: BeatRequests,
    traffic: TrafficCounter,
    report: Report,
  ) {
    this.#prober = new Prober(options, {
      alive: (peer) => suspicions.touch(peer),
      answersOthers: (peer) => suspicions.clear(peer),
      late: (peer) => {
        if (!this.#hints.areAsksFrequent) this.#hints.ask(peer)
      },
      lastProbe: (peer, askedAt) => {
        if (suspicions.wouldSuspect(peer, askedAt)) this.#hints.ask(peer, options.clock.now() - askedAt)
      },
      unanswered: (peer, askedAt) => {
        if (suspicions.suspect(peer, 'unanswered', askedAt)) this.#hints.suspected(peer)
      },
      report,
    })
    this.#hints = new Hints(options, membership, rollCall, traffic)
    this.#lostNodes = new LostNodes(
      options,
      membership,
      members,
      suspicions,
      this.#prober,
      this.#hints,
      beatRequests,
    )
  }

  /** How likely it is that this node itself is at fault: 0 to 8. */
  get awareness(): number {
    return this.#prober.awareness
  }

  /** Probes of a neighbour since it became one. */
  probesOf(peer: NodeId): ProbeCounts | undefined {
    return this.#prober.countsOf(peer)
  }

  connected(peer: NodeId): void {
    this.#prober.connected(peer)
    this.#lostNodes.connected(peer)
  }

  disconnected(peer: NodeId): void {
    this.#prober.disconnected(peer)
    this.#lostNodes.disconnected(peer)
  }

  /** The connection to a peer was lost, and a new dial was neither accepted nor refused. */
  unreachable(peer: NodeId): void {
    this.#lostNodes.unreachable(peer)
  }

  /** A neighbour itself sent something, so it is alive. */
  heard(peer: NodeId): void {
    this.#prober.heard(peer)
  }

  /** Answers the probes of a peer until the channel ends. */
  async answer(peer: NodeId, channel: Channel): Promise<void> {
    await this.#prober.answer(peer, channel)
  }

  /** Whether another process with this node's id is alive. The peer is connected, but does not gossip with this node. */
  hasTwin(peer: NodeId): Promise<boolean> {
    return this.#prober.hasTwin(peer)
  }

  /** A dial proved that a node is dead. Asks the nodes without a connection to it to dial it. */
  dead(node: NodeId): void {
    this.#lostNodes.dead(node)
  }

  /** Asks a node for a beat, and its neighbours to probe it. Not if one did so within `pauseMs`. */
  ask(node: NodeId, pauseMs: number): void {
    this.#hints.ask(node, pauseMs)
  }

  /** Another node sent a hint. */
  receiveHint(hint: Hint): void {
    if (this.#hints.receive(hint)) this.#lostNodes.hinted(hint)
  }

  tick(): void {
    this.#lostNodes.tick()
  }

  close(): void {
    this.#prober.close()
    this.#hints.close()
    this.#lostNodes.close()
  }
}
