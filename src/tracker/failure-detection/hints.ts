import { BoundedMap } from '../../base/bounded-map.ts'
import type { NodeId } from '../../core/frame.ts'
import type { HintOrder } from '../../core/life/evidence.ts'
import type { Member } from '../../core/life/member.ts'
import { OF_DOWN_PERIOD } from '../../core/life/silence.ts'
import type { Membership } from '../../core/membership.ts'
import { encodeHint, type Hint } from '../../wire/gossip.ts'
import { FEW_NODES, type ResolvedTrackerOptions } from '../options.ts'
import type { Load } from '../../base/time/load.ts'
import type { RepairQueue } from '../gossip/repair-queue.ts'
import { addHint, NO_HINTS, type LastHints } from './last-hints.ts'
import type { RollCall } from './roll-call.ts'

/** What a hint says besides its node. */
type Content = Omit<Hint, 'node' | 'incarnation'>

/** A random delay, so that not all nodes act at once. It is at most `perNodeMs` for each node, and `maxMs`. */
interface Delay {
  readonly perNodeMs: number
  readonly maxMs: number
}

/** Before a hint. It is not sent if another node sends one first. */
const HINT_DELAY: Delay = { perNodeMs: 2, maxMs: 100 }
/**
 * Before a hint that confirms another one. Most nodes learn of a death by a hint. With this delay, two or three of them
 * send one, and the others hear it in time.
 */
const CONFIRMATION_DELAY: Delay = { perNodeMs: 20, maxMs: 5_000 }
/** A hint is not repeated within this time, ms. */
const HINT_INTERVAL_MS = 5_000
/** So many hints without a roll call within `downPeriodMs` show a network that loses packets. */
const FREQUENT_ASKS = 16
/** Hints that are remembered in addition to one for each member. Every node would repeat a hint that it has forgotten. */
const SPARE_HINTS = 256

export interface HintPorts {
  readonly load: Load
  readonly queue: RepairQueue
  readonly requests: Pick<RollCall, 'request' | 'areAnswersDue'>
  readonly drawChallenge: () => number
  readonly publish: (message: Uint8Array) => void
  /** A hint calls the roll. `node` is undefined unless the hint is about an incarnation that is up here. */
  readonly call: (silentMs: number | undefined, node: NodeId | undefined) => void
  /** Undefined unless this node is, or has just been, its neighbour. */
  readonly silenceOf: (node: NodeId) => number | undefined
}

/**
 * Sends and receives hints: "this node may be dead, check for yourself". Many nodes notice a failure at the same moment, and every
 * hint floods the cluster. So each node waits for a short random time, and leaves its hint out if another node was quicker.
 */
export class Hints {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #ports: HintPorts
  /** The last hints about each incarnation. Oldest first. */
  readonly #last = new BoundedMap<string, LastHints>(() => this.#membership.size + SPARE_HINTS)
  /** When the last `FREQUENT_ASKS` hints without a roll call were sent or received. Oldest first. */
  readonly #askedAt = new Array<number>(FREQUENT_ASKS).fill(-Infinity)
  #asks = { count: 0, until: -Infinity }

  constructor(options: ResolvedTrackerOptions, membership: Membership, ports: HintPorts) {
    this.#options = options
    this.#membership = membership
    this.#ports = ports
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  /** Most time from a hint until the answer of its node, ms. */
  get answerMs(): number {
    return HINT_DELAY.maxMs + this.#options.probeTimeoutMs * this.#ports.load.stretch
  }

  /** True if many nodes answer late. Then one late answer says little, and hints about each would flood the cluster. */
  get areAsksFrequent(): boolean {
    return this.#now - (this.#askedAt[0] ?? -Infinity) < this.#options.downPeriodMs
  }

  /** When the last hint about the node was sent or received. -Infinity if there was none. */
  lastAt(node: NodeId): number {
    return this.#lastAbout(node).at
  }

  send(node: NodeId, order: HintOrder): void {
    if (order.kind === 'late') this.ask(node, order.pauseMs)
    else if (order.kind === 'silent') this.suspected(node, order.since)
    else this.#dead(node, order.wasHinted)
  }

  /**
   * A dial proved that the node is dead. An earlier hint does not count, because it may have been a lie.
   *
   * @param wasHinted - whether a hint led to the dial
   */
  #dead(node: NodeId, wasHinted: boolean): void {
    const since = this.#now
    this.#sendSoon(node, 'lost', wasHinted ? CONFIRMATION_DELAY : HINT_DELAY, ({ lossAt }, { life }) =>
      lossAt > since || life.is !== 'dead'
        ? undefined
        : { rollCall: true, challenge: this.#ports.drawChallenge() },
    )
  }

  /** Whether a hint of a node about itself answers a hint about its death that is not older than the loss of the node. */
  isAnswer(hint: Hint): boolean {
    const member = this.#membership.get(hint.node)
    if (hint.challenge === undefined || member?.lastBeat.incarnation !== hint.incarnation) return false
    const { challenge, challengeAt } = this.#lastAbout(hint.node)
    return challenge === hint.challenge && challengeAt >= (member.doubt.lostAt ?? challengeAt)
  }

  /**
   * The node does not answer. Asks the nodes without a connection to it to dial it.
   *
   * @param since - no hint is sent if there was one after this time
   */
  suspected(node: NodeId, since = this.#unansweredSince(node)): void {
    const isLarge = this.#membership.counts.rare > 0
    // The hint may wait for its turn. An earlier beat may have been on its way.
    const answeredAt = this.#now + this.#options.probeTimeoutMs
    const linkHeardAt = this.#now - (this.#ports.silenceOf(node) ?? Infinity)
    this.#sendSoon(node, 'silent', HINT_DELAY, ({ at, rollCallAt, silentSince }, { lastBeat }) => {
      if (lastBeat.heardAt > answeredAt) return undefined
      // Where beats are rare, only a neighbour knows when the silence began.
      if (isLarge && linkHeardAt === -Infinity) return at > since ? undefined : { rollCall: false }
      const heardAt = isLarge ? linkHeardAt : lastBeat.heardAt
      // The others count the silence from a time that is too early.
      const isCorrection = isLarge && heardAt > silentSince + this.#options.probePeriodMs
      if (rollCallAt > since && !isCorrection) return undefined
      return { rollCall: true, silentMs: Math.max(1, Math.ceil(this.#now - heardAt)) }
    })
  }

  /**
   * Asks a node for a beat, and its neighbours to probe it: it answers later than usual, or is not up here. There is no roll
   * call: on a busy machine many nodes answer late, and the beats of all nodes would keep it busy.
   */
  ask(node: NodeId, pauseMs = HINT_INTERVAL_MS): void {
    const since = this.#now - pauseMs
    const askedAt = this.#now
    // Suspected nodes are probably cut off. A request for them would be in vain, and would block the one after the split.
    const isTrusted = this.#membership.get(node)?.life.is === 'up'
    if (isTrusted && this.#countAsk() > FEW_NODES) this.#ports.requests.request()
    this.#sendSoon(node, 'late', HINT_DELAY, ({ at }, { status, lastBeat }) => {
      const isAnswered = status === 'up' && lastBeat.heardAt > askedAt
      return at > since || isAnswered || this.#ports.requests.areAnswersDue ? undefined : { rollCall: false }
    })
  }

  /** Returns how many nodes this one has wanted to ask at about this time. One beat request can replace all these hints. */
  #countAsk(): number {
    if (this.#now > this.#asks.until) this.#asks = { count: 0, until: this.#now + HINT_DELAY.maxMs }
    return ++this.#asks.count
  }

  /** A hint was sent or received. Returns true if it is about an incarnation that is up here. */
  receive(hint: Hint): boolean {
    this.#remember(hint)
    const member = this.#membership.get(hint.node)
    const isUp = member?.status === 'up' && member.lastBeat.incarnation === hint.incarnation
    if (hint.rollCall) this.#ports.call(hint.silentMs, isUp ? hint.node : undefined)
    return isUp
  }

  /** @param write - called when the hint has its turn. Returns undefined if the hint is no longer needed */
  #sendSoon(
    node: NodeId,
    kind: HintOrder['kind'],
    delay: Delay,
    write: (last: LastHints, member: Member) => Content | undefined,
  ): void {
    const incarnation = this.#membership.get(node)?.lastBeat.incarnation
    if (incarnation === undefined) return
    const maxMs = Math.min(delay.maxMs, (OF_DOWN_PERIOD.step * this.#options.downPeriodMs) / 2)
    const delayMs = Math.min(maxMs, delay.perNodeMs * this.#membership.upCount) * this.#options.random.next()
    const send = (): boolean => {
      const member = this.#membership.get(node)
      const content = member?.lastBeat.incarnation === incarnation && write(this.#lastAbout(node), member)
      if (content === undefined || content === false) return false
      const hint = { node, incarnation, ...content }
      this.#ports.publish(encodeHint(hint))
      this.receive(hint)
      return true
    }
    this.#ports.queue.add({ kind, subject: keyOf(node, incarnation), delayMs, send })
  }

  /** A hint since this time shows that the node does not answer. It need not answer one that closely follows its beat. */
  #unansweredSince(node: NodeId): number {
    const heardAt = this.#membership.get(node)?.lastBeat.heardAt ?? -Infinity
    return Math.max(this.#now - HINT_INTERVAL_MS, heardAt + this.#options.probeTimeoutMs)
  }

  /** The last hints about the present incarnation of the node. */
  #lastAbout(node: NodeId): LastHints {
    const incarnation = this.#membership.get(node)?.lastBeat.incarnation ?? 0
    return this.#last.get(keyOf(node, incarnation)) ?? NO_HINTS
  }

  #remember(hint: Hint): void {
    if (!hint.rollCall) {
      this.#askedAt.shift()
      this.#askedAt.push(this.#now)
    }
    const key = keyOf(hint.node, hint.incarnation)
    const heardAt = this.#membership.get(hint.node)?.lastBeat.heardAt ?? -Infinity
    const last = addHint(this.#last.get(key) ?? NO_HINTS, hint, heardAt, this.#now)
    this.#last.set(key, last)
  }
}

const keyOf = (node: NodeId, incarnation: number): string => `${node}/${incarnation}`
