import type { MeasuredLoad } from '../base/time/load.ts'
import type { Ticker } from '../base/time/ticker.ts'
import type { NodeId } from '../core/frame.ts'
import { OF_DOWN_PERIOD } from '../core/life/silence.ts'
import { allowedSilenceMs } from '../core/liveness.ts'
import type { Membership } from '../core/membership.ts'
import type { Hint, ReceivedBeat } from '../wire/gossip.ts'
import type { Broadcaster } from './gossip/broadcaster.ts'
import { reachOf } from './gossip/reach.ts'
import type { RepairQueue } from './gossip/repair-queue.ts'
import { isYoung } from './membership/identity.ts'
import type { KnownNodes } from './membership/known-nodes.ts'
import { Members, type MembersPorts } from './membership/members.ts'
import type { ResolvedTrackerOptions } from './options.ts'
import { Alarms } from './failure-detection/alarms.ts'
import { Challenges } from './failure-detection/challenges.ts'
import { Hints } from './failure-detection/hints.ts'
import { kindOf } from './failure-detection/last-hints.ts'
import { Prober } from './failure-detection/prober.ts'
import { RollCall } from './failure-detection/roll-call.ts'

export interface FailureDetectorPorts extends Pick<MembersPorts, 'report' | 'behind'> {
  readonly ticker: Ticker
  readonly load: MeasuredLoad
  readonly queue: RepairQueue
  readonly broadcaster: Broadcaster
  readonly incarnation: () => number
}

/** Connects probes, alarms, hints, roll calls and challenges, and turns what they find into evidence about the members. */
export class FailureDetector {
  readonly members: Members
  readonly prober: Prober
  readonly #options: ResolvedTrackerOptions
  readonly #ports: FailureDetectorPorts
  readonly #membership: Membership
  readonly #alarms: Alarms
  readonly #hints: Hints
  readonly #rollCall: RollCall
  readonly #challenges: Challenges

  constructor(options: ResolvedTrackerOptions, known: KnownNodes, ports: FailureDetectorPorts) {
    const { membership } = known
    const { ticker, load, queue, broadcaster, report } = ports
    const tell: Members['tell'] = (node, evidence) => this.members.tell(node, evidence)
    const publish = (message: Uint8Array): void => void broadcaster.send(message)
    this.#options = options
    this.#ports = ports
    this.#membership = membership
    this.#alarms = new Alarms(options, membership, ticker, (peer) => this.#alarm(peer))
    this.#rollCall = new RollCall(options, membership, {
      load,
      queue,
      tell,
      publish,
      isUnanswered: () => this.members.hasOpenCall,
      broadcaster,
    })
    const isOfEarlierRelease = (node: NodeId): boolean =>
      /^0\.[0-3]\./.test(known.directory.factsOf(node).library)
    this.#challenges = new Challenges(options, membership, {
      load,
      queue,
      broadcaster,
      isOfEarlierRelease,
      requested: () => this.#rollCall.receiveRequest(options.transport.id),
    })
    this.#hints = new Hints(options, membership, {
      drawChallenge: () => this.#challenges.draw(),
      load,
      queue,
      publish,
      requests: this.#rollCall,
      silenceOf: (node) => this.#alarms.silenceOf(node),
      call: (silentMs, node) => {
        this.#rollCall.receive(silentMs)
        if (node !== undefined && silentMs !== undefined)
          tell(node, { is: 'called', silentMs, isNamed: true })
      },
    })
    this.prober = new Prober(options, {
      load,
      ticks: ticker,
      alive: (peer) => {
        this.#alarms.heard(peer)
        tell(peer, { is: 'heardDirectly' })
      },
      answersOthers: (peer) => tell(peer, { is: 'reached' }),
      lastProbe: (peer, askedAt) => tell(peer, { is: 'lastProbe', askedAt }),
      unanswered: (peer, askedAt) => tell(peer, { is: 'unanswered', askedAt }),
      late: (peer) => {
        if (!this.#hints.areAsksFrequent) this.#hints.ask(peer)
      },
      alarmPeriodOf: (peer) => this.#alarms.periodOf(peer),
      downPeriodOf: (peer) => {
        const member = membership.get(peer)
        const allowedMs = allowedSilenceMs(member?.lastBeat.promiseMs ?? 0, options)
        return Math.min(allowedMs, Math.max(options.downPeriodMs, member?.downPeriodMs ?? 0))
      },
      hangUp: (peer) => {
        tell(peer, { is: 'hangingUp' })
        options.transport.hangUp(peer, 'it answers no probe')
      },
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
      cameUp: (node) => this.#alarms.update(node),
      started: (incarnation, earlier = -Infinity) => {
        const wallNow = options.clock.wallNow()
        // A node in a crash loop counts once.
        if (isYoung(incarnation, wallNow) && !isYoung(earlier, wallNow)) load.observeStart()
      },
    })
  }

  connected(peer: NodeId): void {
    this.#rollCall.connected()
    this.members.tell(peer, { is: 'connected' })
    this.#alarms.connected(peer)
    this.prober.connected(peer)
  }

  disconnected(peer: NodeId, hasTimedOut: boolean): void {
    const member = this.#membership.get(peer)
    this.prober.disconnected(peer)
    this.members.tell(peer, { is: 'disconnected', hasTimedOut })
    // Nobody depends on a node that has left, if each can dial whom it likes.
    if (member === undefined && reachOf(this.#options, this.#membership) !== 'some') this.#alarms.forget(peer)
    else {
      this.#alarms.disconnected(peer)
      // Hints may have been lost with the connection.
      this.#rollCall.expect()
    }
  }

  receiveHint(author: NodeId, via: NodeId, hint: Hint): void {
    const { node, rollCall, challenge } = hint
    this.#ports.queue.heard()
    if (node === this.#options.transport.id) this.#answerHint(hint)
    else if (author === node && challenge !== undefined) {
      if (this.#hints.isAnswer(hint)) this.members.tell(node, { is: 'contradicted' })
      this.#takeAnswer(node, hint.incarnation, [challenge], via)
    }
    // A challenge without a roll call accuses nobody. Its sender has heard the node.
    else if ((rollCall || challenge === undefined) && this.#hints.receive(hint))
      this.members.tell(node, { is: 'hinted', kind: kindOf(hint) })
  }

  receiveRequest(author: NodeId, challenge: number | undefined): void {
    this.#rollCall.receiveRequest(author)
    if (challenge !== undefined) this.#challenges.answer(challenge)
  }

  /** Call it after the replica has taken the beat. */
  receiveBeat(author: NodeId, { incarnation, answers }: ReceivedBeat): void {
    if (answers !== undefined) this.#takeAnswer(author, incarnation, answers, undefined)
  }

  close(): void {
    for (const part of [this.prober, this.#alarms, this.members]) part.close()
  }

  #answerHint(hint: Hint): void {
    const { incarnation, rollCall, challenge } = hint
    if (rollCall) this.#rollCall.receive(hint.silentMs)
    if (incarnation !== this.#ports.incarnation()) return
    if (challenge !== undefined) this.#challenges.answerHint(hint, challenge)
    if (rollCall || challenge === undefined) this.#ports.broadcaster.beatNow(rollCall)
  }

  #takeAnswer(
    node: NodeId,
    incarnation: number,
    numbers: readonly number[],
    syncWith: NodeId | undefined,
  ): void {
    const askedAt = this.#challenges.sentAt(numbers)
    if (askedAt !== undefined && this.#membership.get(node)?.lastBeat.incarnation === incarnation)
      this.members.tell(node, { is: 'answered', askedAt, syncWith })
  }

  #alarm(peer: NodeId): void {
    const stepMs = OF_DOWN_PERIOD.step * this.#alarms.periodOf(peer)
    this.#rollCall.expect()
    if (this.#membership.get(peer)?.status === 'up')
      this.#hints.suspected(peer, this.#options.clock.now() - stepMs)
    else this.#rollCall.callSoon(stepMs)
  }
}
