import type { Membership } from '../../core/membership.ts'
import { encodeBeatRequest } from '../../wire/gossip.ts'
import type { TrafficCounter } from '../traffic-counter.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

/** A request is open for this part of `downPeriodMs`. That is time for the answers, and for the first heartbeat after them. */
const OPEN_FOR = 1 / 3
/**
 * The answers are spread over this time for each known node, ms. So a node receives 500 beats a second, and their
 * signatures take 7 % of its time.
 */
const ANSWER_MS_PER_NODE = 2

/**
 * Asks all nodes for a beat, and answers such requests. After a network split, each node misses many others. To dial them
 * would connect every node with the whole other side. A beat of each is enough.
 */
export class BeatRequests {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Pick<Membership, 'size'>
  readonly #traffic: TrafficCounter
  readonly #answer: (withinMs: number) => void
  #openUntil = -Infinity

  /** @param answer - sends a beat of this node after at most so many ms */
  constructor(
    options: ResolvedTrackerOptions,
    membership: Pick<Membership, 'size'>,
    traffic: TrafficCounter,
    answer: (withinMs: number) => void,
  ) {
    this.#options = options
    this.#membership = membership
    this.#traffic = traffic
    this.#answer = answer
  }

  /** Whether this node has sent or received a request, and answers may still come. */
  get isOpen(): boolean {
    return this.#options.clock.now() < this.#openUntil
  }

  /** Sends a request, unless one is open. This node answers too, because the missed nodes probably miss it as well. */
  send(): void {
    if (this.isOpen) return
    this.receive()
    const message = encodeBeatRequest()
    this.#traffic.send(message)
    void this.#options.transport.publish(message)
  }

  /** Answers a request, unless one is open. So a member cannot make the others send more and more beats. */
  receive(): void {
    if (this.isOpen) return
    const { clock, downPeriodMs } = this.#options
    const openMs = OPEN_FOR * downPeriodMs
    this.#openUntil = clock.now() + openMs
    this.#answer(Math.min(openMs / 2, ANSWER_MS_PER_NODE * this.#membership.size))
  }
}
