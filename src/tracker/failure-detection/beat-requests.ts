import { SLOW, type Load } from '../../base/time/load.ts'
import type { NodeId } from '../../core/frame.ts'
import { OF_DOWN_PERIOD } from '../../core/life/deadlines.ts'
import type { Membership } from '../../core/membership.ts'
import { encodeBeatRequest } from '../../wire/gossip.ts'
import type { Broadcaster } from '../gossip/broadcaster.ts'
import type { RepairQueue } from '../gossip/repair-queue.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

/**
 * A beat request stays open for this part of `downPeriodMs`. Further requests are usually ignored meanwhile, so that a member cannot make
 * the others send more and more beats.
 */
const OPEN_FOR = 1 / 3
/** The answers to a request are spread over this time for each known node, ms. So a node receives 500 beats a second. */
const ANSWER_MS_PER_NODE = 2

export interface BeatRequestPorts {
  readonly load: Load
  readonly queue: RepairQueue
  readonly broadcaster: Pick<Broadcaster, 'send' | 'beatAtRandomWithin'>
  readonly lastHintAt: (node: NodeId) => number
}

/** A beat request asks all nodes for a beat. It replaces a hint for each, when this node has missed the heartbeats of many. */
export class BeatRequests {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #ports: BeatRequestPorts
  #openUntil = -Infinity
  #requestedAt = -Infinity

  constructor(options: ResolvedTrackerOptions, membership: Membership, ports: BeatRequestPorts) {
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

  /** Whether answers may still come. */
  get isOpen(): boolean {
    return this.#now < this.#openUntil
  }

  /** Whether a request is about to be sent, or its answers are on their way. */
  get areAnswersDue(): boolean {
    return this.#now < this.#requestedAt + this.#stepMs
  }

  receive(author: NodeId): void {
    // An author that was cut off has missed the answers to the open request, so it gets a new answer. A sync may have brought its
    // beats since, so that it no longer looks silent. A recent hint about it then still shows that it was cut off.
    const isUnheard = (this.#membership.get(author)?.lastBeat.heardAt ?? Infinity) < this.#requestedAt
    const wasCutOff = isUnheard || this.#ports.lastHintAt(author) > this.#now - this.#options.downPeriodMs
    if (!this.isOpen || (wasCutOff && !this.areAnswersDue)) this.#answer()
  }

  send(): void {
    const send = (): boolean => {
      if (this.isOpen) return false
      this.#answer()
      void this.#ports.broadcaster.send(encodeBeatRequest())
      return true
    }
    if (this.isOpen) return
    this.#requestedAt = this.#now
    this.#ports.queue.add({ kind: 'request', subject: 'request', send })
  }

  #answer(): void {
    this.#requestedAt = this.#now
    this.#openUntil = this.#now + OPEN_FOR * this.#options.downPeriodMs
    const { stretch } = this.#ports.load
    const withinMs = Math.min(this.#stepMs, ANSWER_MS_PER_NODE * this.#membership.size * stretch)
    // Every node forwards an urgent beat to all its neighbours. If all nodes answered so under load, a slow cluster would stay slow.
    this.#ports.broadcaster.beatAtRandomWithin(withinMs, stretch < SLOW ? 'urgent' : 'plain')
  }
}
