import { SLOW, type MeasuredLoad } from '../../base/time/load.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Called } from '../../core/life/evidence.ts'
import { OF_DOWN_PERIOD } from '../../core/life/silence.ts'
import type { Membership } from '../../core/membership.ts'
import { doReportsCallRoll, reliesOnReports } from '../../core/scale.ts'
import { encodeBeatRequest, encodeHint, type Hint } from '../../wire/gossip.ts'
import type { RepairQueue } from '../gossip/repair-queue.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

/** A beat request is open for this part of `downPeriodMs`. So a member cannot make the others send more and more beats. */
const OPEN_FOR = 1 / 3
/** The answers to a request are spread over this time for each known node, ms. So a node receives 500 beats a second. */
const ANSWER_MS_PER_NODE = 2
/** No node has this incarnation. So a hint about it calls all, and accuses none. */
const NOBODY = 1

export const encodeCall = (caller: NodeId, content: Pick<Hint, 'silentMs'>): Uint8Array =>
  encodeHint({ node: caller, incarnation: NOBODY, rollCall: true, ...content })

export interface RollCallPorts {
  readonly load: MeasuredLoad
  readonly queue: RepairQueue
  readonly weigh: (node: NodeId, called: Called) => void
  /** Whether a member that beats rarely has not been heard since the roll was called. */
  readonly isUnanswered: () => boolean
  /** Whether a node of an earlier revision of the protocol is up. */
  readonly hasEarlierNode: () => boolean
  readonly isHealing: () => boolean
  readonly broadcaster: {
    called(): void
    beatAtRandomWithin(withinMs: number, kind: 'plain' | 'urgent'): void
  }
  readonly lastHintAt: (node: NodeId) => number
  readonly publish: (message: Uint8Array) => void
}

/**
 * In a large cluster heartbeats are rare. So when nodes may be hidden behind failed ones, all are called: each sends two beats, and
 * one that stays silent goes down as in a small cluster.
 */
export class RollCall {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #ports: RollCallPorts
  /** When all members were last told of a call, and the beginning of the silence that it told. */
  #told = { at: -Infinity, since: Infinity }
  /** When a call was last sent or received. */
  #calledAt = -Infinity
  #openUntil = -Infinity
  #requestedAt = -Infinity

  constructor(options: ResolvedTrackerOptions, membership: Membership, ports: RollCallPorts) {
    this.#options = options
    this.#membership = membership
    this.#ports = ports
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  get #stepMs(): number {
    return OF_DOWN_PERIOD.step * this.#options.downPeriodMs
  }

  get lastAt(): number {
    return this.#told.at
  }

  get isCalledByReports(): boolean {
    return doReportsCallRoll(this.#membership.counts, this.#ports.hasEarlierNode)
  }

  /** Whether answers to a beat request may still come. */
  get isOpen(): boolean {
    return this.#now < this.#openUntil
  }

  /** Whether a beat request is about to be sent, or its answers are on their way. */
  get areAnswersDue(): boolean {
    return this.#now < this.#requestedAt + this.#stepMs
  }

  /** A call was sent or received. */
  receive(silentMs?: number): void {
    this.#calledAt = this.#now
    this.#ports.broadcaster.called()
    this.expect(silentMs)
  }

  /** Expects a sign of life of every member. Those that do not hear of the call are asked before their time is over. */
  expect(silentMs?: number): void {
    const at = this.#now
    const since = at - (silentMs ?? OF_DOWN_PERIOD.alarm * this.#options.downPeriodMs)
    // After a split there is a hint about each lost node. To visit all members for each would cost their square.
    if (at - this.#told.at < this.#stepMs / 2 && since >= this.#told.since) return
    this.#told = { at, since }
    if (reliesOnReports(this.#membership.counts))
      for (const { node } of this.#membership.all()) this.#ports.weigh(node, { is: 'called', silentMs })
  }

  /** A beat request asks all nodes for a beat at once, and takes none down. */
  receiveRequest(author: NodeId): void {
    // A member that was cut off has missed the answers to the open request. A sync may have brought its beats since, but the hints remain.
    const isUnheard = (this.#membership.get(author)?.lastBeat.heardAt ?? Infinity) < this.#requestedAt
    const wasCutOff = isUnheard || this.#ports.lastHintAt(author) > this.#now - this.#options.downPeriodMs
    if (!this.isOpen || (wasCutOff && !this.areAnswersDue)) this.#answerRequest()
  }

  #answerRequest(): void {
    this.#requestedAt = this.#now
    this.#openUntil = this.#now + OPEN_FOR * this.#options.downPeriodMs
    const { stretch } = this.#ports.load
    const withinMs = Math.min(this.#stepMs, ANSWER_MS_PER_NODE * this.#membership.size * stretch)
    // The beats of all nodes on all paths would keep a slow cluster slow.
    this.#ports.broadcaster.beatAtRandomWithin(withinMs, stretch < SLOW ? 'urgent' : 'plain')
  }

  request(): void {
    const send = (): boolean => {
      if (this.isOpen) return false
      this.#answerRequest()
      this.#ports.publish(encodeBeatRequest())
      return true
    }
    if (this.isOpen || this.#ports.isHealing()) return
    this.#requestedAt = this.#now
    this.#ports.queue.add({ kind: 'request', subject: 'request', send })
  }

  /**
   * Calls the roll soon for a link that has failed, unless it has been called since.
   *
   * @param heardAt - when the link was last heard
   * @param failedAt - when it has failed at the latest
   */
  callSoon(withinMs: number, heardAt: number, failedAt: number): void {
    const write = (): Pick<Hint, 'silentMs'> | undefined =>
      this.#calledAt > failedAt ? undefined : { silentMs: Math.max(1, Math.ceil(this.#now - heardAt)) }
    this.#queueCall('call', (this.#options.random.next() * withinMs) / 2, write)
  }

  /** This node has a new neighbour. One of both may have missed a call. */
  connected(): void {
    if (!reliesOnReports(this.#membership.counts) || !this.#ports.isUnanswered()) return
    // Many nodes may be connecting, and each call keeps all of them beating.
    const { random, downPeriodMs } = this.#options
    const { load, isUnanswered } = this.#ports
    const connectedAt = this.#now
    const pauseMs = Math.max(0, this.#calledAt + OF_DOWN_PERIOD.answer * downPeriodMs - connectedAt)
    // At a slow node, the answers are probably only late.
    this.#queueCall('repeated call', pauseMs + (random.next() * this.#stepMs) / 2, () =>
      this.#calledAt > connectedAt || load.hasLongDelays || !isUnanswered()
        ? undefined
        : this.#silenceSoFar(),
    )
  }

  /** A call without a time stands for the silence of an alarm. That would bring the deadline of a shorter silence forward. */
  #silenceSoFar(): Pick<Hint, 'silentMs'> {
    const silentMs = Math.ceil(this.#now - this.#told.since)
    return silentMs > 0 && silentMs < OF_DOWN_PERIOD.alarm * this.#options.downPeriodMs ? { silentMs } : {}
  }

  /** @param write - returns undefined if the call is no longer needed when it has its turn */
  #queueCall(subject: string, delayMs: number, write: () => Pick<Hint, 'silentMs'> | undefined): void {
    const send = (): boolean => {
      const content = write()
      if (content === undefined) return false
      this.receive(content.silentMs)
      this.#ports.publish(encodeCall(this.#options.transport.id, content))
      return true
    }
    this.#ports.queue.add({ kind: 'call', subject, delayMs, send })
  }
}
