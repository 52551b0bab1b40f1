import type { Timer } from '../../base/time/clock.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Called } from '../../core/life/evidence.ts'
import { PARTS } from '../../core/life/silence.ts'
import type { Membership } from '../../core/membership.ts'
import { encodeBeatRequest, encodeHint } from '../../wire/gossip.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

/** A beat request is open for this part of `downPeriodMs`. So a member cannot make the others send more and more beats. */
const OPEN_FOR = 1 / 3
/** The answers to a request are spread over this time for each known node, ms. So a node receives 500 beats a second. */
const ANSWER_MS_PER_NODE = 2
/** No node has this incarnation. So a hint about it calls all, and accuses none. */
const NOBODY = 1

export interface RollCallPorts {
  readonly tell: (node: NodeId, called: Called) => void
  /** Whether a member that beats rarely has not answered yet. */
  readonly isUnanswered: () => boolean
  readonly broadcaster: { called(): void; beatSoon(withinMs: number, kind: 'urgent'): void }
  readonly publish: (message: Uint8Array) => void
}

/**
 * In a large cluster heartbeats are rare. So when a node may be lost, all are called: for a while they beat, and are
 * judged, as in a small cluster.
 */
export class RollCall {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #ports: RollCallPorts
  /** When all members were last told of a call, and the beginning of the silence that it told. */
  #told = { at: -Infinity, since: Infinity }
  /** No call has gone out since `callSoon`. */
  #isOwed = false
  #openUntil = -Infinity
  #repeat: Timer | undefined

  constructor(options: ResolvedTrackerOptions, membership: Membership, ports: RollCallPorts) {
    this.#options = options
    this.#membership = membership
    this.#ports = ports
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  get #stepMs(): number {
    return PARTS.step * this.#options.downPeriodMs
  }

  get lastAt(): number {
    return this.#told.at
  }

  /** Whether answers to a beat request may still come. */
  get isOpen(): boolean {
    return this.#now < this.#openUntil
  }

  /** A call was sent or received. */
  receive(silentMs?: number): void {
    this.#isOwed = false
    this.#ports.broadcaster.called()
    this.expect(silentMs)
  }

  /** Expects a sign of life of every member. Those that do not hear of the call are asked before their time is over. */
  expect(silentMs?: number): void {
    const at = this.#now
    const since = at - (silentMs ?? PARTS.alarm * this.#options.downPeriodMs)
    // After a split there is a hint about each lost node. To visit all members for each would cost their square.
    if (at - this.#told.at < this.#stepMs / 2 && since >= this.#told.since) return
    this.#told = { at, since }
    if (this.#membership.counts.rare > 0)
      for (const { node } of this.#membership.all()) this.#ports.tell(node, { is: 'called', silentMs })
  }

  /** A beat request asks all nodes for a beat at once, and takes none down. */
  receiveRequest(): void {
    if (this.isOpen) return
    this.#openUntil = this.#now + OPEN_FOR * this.#options.downPeriodMs
    this.#ports.broadcaster.beatSoon(
      Math.min(this.#stepMs, ANSWER_MS_PER_NODE * this.#membership.size),
      'urgent',
    )
  }

  request(): void {
    if (this.isOpen) return
    this.receiveRequest()
    this.#ports.publish(encodeBeatRequest())
  }

  /** Calls the roll soon, unless another node does. */
  callSoon(withinMs = this.#stepMs): void {
    const { clock, random, transport } = this.#options
    this.#isOwed = true
    this.#repeat ??= clock.setTimer(
      () => {
        this.#repeat = undefined
        if (!this.#isOwed) return
        this.receive()
        this.#ports.publish(encodeHint({ node: transport.id, incarnation: NOBODY, rollCall: true }))
      },
      (random.next() * withinMs) / 2,
    )
  }

  /** This node has a new neighbour. One of both may have missed a call. */
  connected(): void {
    if (this.#membership.counts.rare > 0 && this.#ports.isUnanswered()) this.callSoon()
  }

  close(): void {
    this.#repeat?.cancel()
  }
}
