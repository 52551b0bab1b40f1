import type { MeasuredLoad } from '../base/time/load.ts'
import type { Ticker } from '../base/time/ticker.ts'
import type { NodeId } from '../core/frame.ts'
import { PARTS } from '../core/life/silence.ts'
import type { Membership } from '../core/membership.ts'
import type { Hint } from '../wire/gossip.ts'
import type { Broadcaster } from './gossip/broadcaster.ts'
import { reachOf } from './gossip/reach.ts'
import type { RepairQueue } from './gossip/repair-queue.ts'
import { isYoung } from './membership/identity.ts'
import type { KnownNodes } from './membership/known-nodes.ts'
import { Members, type MembersPorts } from './membership/members.ts'
import type { ResolvedTrackerOptions } from './options.ts'
import { Alarms } from './failure-detection/alarms.ts'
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

/** Connects probes, alarms, hints and roll calls, and turns what they find into evidence about the members. */
export class FailureDetector {
  readonly members: Members
  readonly prober: Prober
  readonly rollCall: RollCall
  readonly #options: ResolvedTrackerOptions
  readonly #ports: FailureDetectorPorts
  readonly #membership: Membership
  readonly #alarms: Alarms
  readonly #hints: Hints

  constructor(options: ResolvedTrackerOptions, known: KnownNodes, ports: FailureDetectorPorts) {
    const { membership } = known
    const { ticker, load, queue, broadcaster, report } = ports
    const tell: Members['tell'] = (node, evidence) => this.members.tell(node, evidence)
    const publish = (message: Uint8Array): void => void broadcaster.send(message)
    this.#options = options
    this.#ports = ports
    this.#membership = membership
    this.#alarms = new Alarms(options, membership, ticker, (peer) => this.#alarm(peer))
    this.rollCall = new RollCall(options, membership, {
      load,
      queue,
      tell,
      publish,
      isUnanswered: () => this.members.hasOpenCall,
      broadcaster,
    })
    this.#hints = new Hints(options, membership, {
      load,
      queue,
      publish,
      requests: this.rollCall,
      silenceOf: (node) => this.#alarms.silenceOf(node),
      call: (silentMs, node) => {
        this.rollCall.receive(silentMs)
        if (node !== undefined && silentMs !== undefined)
          tell(node, { is: 'called', silentMs, isNamed: true })
      },
    })
    this.prober = new Prober(options, {
      load,
      alive: (peer) => {
        this.#alarms.heard(peer)
        tell(peer, { is: 'touched' })
      },
      answersOthers: (peer) => tell(peer, { is: 'reached' }),
      lastProbe: (peer, askedAt) => tell(peer, { is: 'lastProbe', askedAt }),
      unanswered: (peer, askedAt) => tell(peer, { is: 'unanswered', askedAt }),
      late: (peer) => {
        if (!this.#hints.areAsksFrequent) this.#hints.ask(peer)
      },
      alarmPeriodOf: (peer) => this.#alarms.periodOf(peer),
      hangUp: (peer) => {
        tell(peer, { is: 'hangingUp' })
        options.transport.hangUp(peer, 'it answers no probe')
      },
      report,
    })
    this.members = new Members(options, known, {
      ...ports,
      hints: this.#hints,
      prober: this.prober,
      rollCall: this.rollCall,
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
    this.rollCall.connected()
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
      this.rollCall.expect()
    }
  }

  receiveHint(author: NodeId, hint: Hint): void {
    this.#ports.queue.heard()
    if (hint.node !== this.#options.transport.id) {
      if (author === hint.node && hint.challenge !== undefined) {
        if (this.#hints.isAnswer(hint)) this.members.tell(author, { is: 'answered' })
      } else if (this.#hints.receive(hint)) this.members.tell(hint.node, { is: 'hinted', kind: kindOf(hint) })
      return
    }
    if (hint.rollCall) this.rollCall.receive(hint.silentMs)
    if (hint.incarnation !== this.#ports.incarnation()) return
    this.#ports.broadcaster.beatNow(hint.rollCall)
    this.#hints.answer(hint)
  }

  close(): void {
    for (const part of [this.prober, this.#alarms, this.members]) part.close()
  }

  #alarm(peer: NodeId): void {
    const stepMs = PARTS.step * this.#alarms.periodOf(peer)
    this.rollCall.expect()
    if (this.#membership.get(peer)?.status === 'up')
      this.#hints.suspected(peer, this.#options.clock.now() - stepMs)
    else this.rollCall.callSoon(stepMs)
  }
}
