import type { NodeId } from '../../core/frame.ts'
import type { Membership } from '../../core/membership.ts'
import { TokenBucket } from '../../core/token-bucket.ts'
import { encodeHint, type Hint } from '../../wire/gossip.ts'
import type { TrafficCounter } from '../diagnostics/traffic-counter.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import { Delays, type Delay } from '../time/delays.ts'
import type { RollCall } from './roll-call.ts'

/** When hints about an incarnation were last sent or received. */
interface LastHints {
  readonly at: number
  /** The last one that called all nodes. */
  readonly rollCallAt: number
}

const NO_HINTS: LastHints = { at: -Infinity, rollCallAt: -Infinity }

/** Before a hint. It is not sent if another node sends one first. */
const HINT_DELAY: Delay = { perNodeMs: 2, maxMs: 100 }
/**
 * Before a hint that confirms another one. Most nodes learn of a death by a hint. With this delay, two or three of them
 * send one, and the others hear it in time.
 */
const CONFIRMATION_DELAY: Delay = { perNodeMs: 20, maxMs: 5_000 }
/** A hint is not repeated within this time, ms. */
export const HINT_INTERVAL_MS = 5_000
const MAX_ASKS_PER_SECOND = 16
/** So many hints without a roll call within `downPeriodMs` show a network that loses packets. */
const FREQUENT_ASKS = 16
/** Hints that are remembered in addition to one for each member. Every node would repeat a hint that it has forgotten. */
const SPARE_HINTS = 256

/** Sends and receives hints: "this node may be dead, check for yourself". Leaves out those that another node has sent. */
export class Hints {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #rollCall: RollCall
  readonly #traffic: TrafficCounter
  readonly #delays: Delays
  /** The last hints about each incarnation. Oldest first. */
  readonly #last = new Map<string, LastHints>()
  /** Hints without a roll call. A peer can tell of any number of silent nodes in one sync. */
  readonly #asks = new TokenBucket(MAX_ASKS_PER_SECOND, 5)
  /** When the last `FREQUENT_ASKS` hints without a roll call were sent or received. Oldest first. */
  readonly #askedAt = new Array<number>(FREQUENT_ASKS).fill(-Infinity)

  constructor(
    options: ResolvedTrackerOptions,
    membership: Membership,
    rollCall: RollCall,
    traffic: TrafficCounter,
  ) {
    this.#options = options
    this.#membership = membership
    this.#rollCall = rollCall
    this.#traffic = traffic
    this.#delays = new Delays(options)
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  /** Most time from a hint until the answer of its node, ms. */
  get answerMs(): number {
    return HINT_DELAY.maxMs + this.#options.probeTimeoutMs
  }

  /** True if many nodes answer late. Then one late answer says little, and hints about each would flood the cluster. */
  get areAsksFrequent(): boolean {
    return this.#now - (this.#askedAt[0] ?? -Infinity) < this.#options.downPeriodMs
  }

  /** When the last hint about the node was sent or received. -Infinity if there was none. */
  lastAt(node: NodeId): number {
    return this.#lastAbout(node).at
  }

  /**
   * A dial proved that the node is dead. An earlier hint does not count, because it may have been a lie.
   *
   * @param wasHinted - whether a hint led to the dial
   */
  dead(node: NodeId, wasHinted: boolean): void {
    this.#send(node, this.#now, wasHinted ? CONFIRMATION_DELAY : HINT_DELAY)
  }

  /**
   * The node does not answer. Asks the nodes without a connection to it to dial it.
   *
   * @param since - no hint is sent if there was one after this time
   */
  suspected(node: NodeId, since = this.#now - HINT_INTERVAL_MS): void {
    this.#send(node, since, HINT_DELAY)
  }

  /**
   * Asks a node for a beat, and its neighbours to probe it: it answers later than usual, or is not up here. There is no roll
   * call: on a busy machine many nodes answer late, and the beats of all nodes would keep it busy.
   */
  ask(node: NodeId, pauseMs = HINT_INTERVAL_MS): void {
    this.#send(node, this.#now - pauseMs, HINT_DELAY, false)
  }

  /** Another node sent a hint. Returns true if it is about an incarnation that is up here. */
  receive(hint: Hint): boolean {
    this.#remember(hint)
    const member = this.#membership.get(hint.node)
    const isUp = member?.status === 'up' && member.lastBeat.incarnation === hint.incarnation
    if (hint.rollCall && isUp) this.#rollCall.start(hint.node)
    else if (hint.rollCall) this.#rollCall.answer()
    return isUp
  }

  close(): void {
    this.#delays.close()
  }

  #send(node: NodeId, since: number, delay: Delay, rollCall = true): void {
    const incarnation = this.#membership.get(node)?.lastBeat.incarnation
    if (incarnation === undefined) return
    const hint = { node, incarnation, rollCall }
    void this.#delays.wait(this.#delays.draw(delay, this.#membership.upCount)).then(() => {
      const last = this.#lastAbout(node)
      if ((rollCall ? last.rollCallAt : last.at) > since) return
      if (!rollCall && !this.#asks.take(1, this.#now)) return
      this.#remember(hint)
      if (rollCall) this.#rollCall.start(node)
      const message = encodeHint(hint)
      this.#traffic.send(message)
      void this.#options.transport.publish(message)
    })
  }

  /** The last hints about the present incarnation of the node. */
  #lastAbout(node: NodeId): LastHints {
    const incarnation = this.#membership.get(node)?.lastBeat.incarnation ?? 0
    return this.#last.get(keyOf(node, incarnation)) ?? NO_HINTS
  }

  #remember({ node, incarnation, rollCall }: Hint): void {
    if (!rollCall) {
      this.#askedAt.shift()
      this.#askedAt.push(this.#now)
    }
    const key = keyOf(node, incarnation)
    const { rollCallAt } = this.#last.get(key) ?? NO_HINTS
    this.#last.delete(key)
    this.#last.set(key, { at: this.#now, rollCallAt: rollCall ? this.#now : rollCallAt })
    if (this.#last.size <= this.#membership.size + SPARE_HINTS) return
    const [oldest] = this.#last.keys()
    if (oldest !== undefined) this.#last.delete(oldest)
  }
}

const keyOf = (node: NodeId, incarnation: number): string => `${node}/${incarnation}`
