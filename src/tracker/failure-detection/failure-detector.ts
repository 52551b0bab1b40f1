import type { Finding } from '../../core/dial-verdict.ts'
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
  readonly #members: Members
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
    this.#members = members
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
      hangUp: (peer) => this.#lostNodes.hangUp(peer),
      report,
    })
    this.#hints = new Hints(options, membership, rollCall, traffic)
    this.#lostNodes = new LostNodes(
      options,
      membership,
      members.dials,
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

  /** The transport dialled a peer by itself, and did not reach it. */
  redialled(peer: NodeId, found: Finding): void {
    this.#lostNodes.redialled(peer, found)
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

  /** Asks a node for a sign of life that it makes now. Resolves with true if a neighbour reaches it. */
  challenge(node: NodeId): Promise<boolean> {
    this.#hints.challenge(node)
    return this.#prober.pingIndirectly(node)
  }

  /** `author` sent a hint about another node than this one. */
  receiveHint(author: NodeId, hint: Hint): void {
    if (author === hint.node && hint.challenge !== undefined) {
      if (this.#hints.isAnswer(hint)) this.#members.markAlive(author)
    } else if (this.#hints.receive(hint)) this.#lostNodes.hinted(hint)
  }

  /** Another node sent a hint about this one. */
  answerHint(hint: Hint): void {
    this.#hints.answer(hint)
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
