import { BoundedMap } from '../../base/bounded-map.ts'
import type { NodeId } from '../../core/frame.ts'
import type { HintOrder } from '../../core/life/evidence.ts'
import type { Member } from '../../core/life/member.ts'
import { OF_DOWN_PERIOD } from '../../core/life/deadlines.ts'
import { HINT_INTERVAL_MS } from '../../core/life/search.ts'
import type { Membership } from '../../core/membership.ts'
import { areMany, isLarge } from '../../core/scale.ts'
import { kindOf, type Hint } from '../../wire/gossip.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import type { MeasuredLoad } from '../../base/time/load.ts'
import type { RepairQueue } from '../gossip/repair-queue.ts'
import type { BeatRequests } from './beat-requests.ts'

/** What a hint says besides its node. */
type Content = Omit<Hint, 'node' | 'incarnation'>

/** When hints about an incarnation were last sent or received: any, one that called it silent or lost, and one that called it lost. */
interface LastHints extends Readonly<Record<'at' | 'accusedAt' | 'lossAt', number>> {
  readonly challenge?: { readonly number: number; readonly at: number } | undefined
}
const NO_HINTS: LastHints = { at: -Infinity, accusedAt: -Infinity, lossAt: -Infinity }

/** A random delay before a hint, ms. It saves some hints of neighbours that notice a failure together. */
const DELAY = { perNodeMs: 2, maxMs: 100 }
/**
 * Least and most delay of a _lost_ hint, in probe time-outs, for a neighbour that is not among the `FIRST_SPEAKERS`. It sends its hint only
 * if none has come by then: the first ones may have died too, or the node lives, and a new firewall refuses only this neighbour's dials.
 * - `listed`: only if another death was just reported, because the hints of the first ones may then be queued. Otherwise it waits a moment
 * - `unlisted`: always, if the dead node is a hub that has not listed this neighbour
 */
const LATER_SPEAKERS = { listed: { least: 1, most: 1.5 }, unlisted: { least: 2, most: 8 } }
/** The first so many in a dead node's list of neighbours send their _lost_ hints at once. */
const FIRST_SPEAKERS = 2
/**
 * All nodes together send at most so many _late_ hints, and as many _silent_ ones, in half a down period. The limit applies only where ages
 * reveal every silent node anyway, and not to the hint that asks a node just before it goes down.
 */
const EARLY_HINTS = 8
/** So many hints about late nodes within `downPeriodMs` show a network that loses packets. */
const FREQUENT_ASKS = 16
/** Hints that are remembered in addition to one for each member. Every node would repeat a hint that it has forgotten. */
const SPARE_HINTS = 256

export interface HintPorts {
  readonly load: Pick<MeasuredLoad, 'stretch'>
  readonly queue: RepairQueue
  readonly requests: Pick<BeatRequests, 'send' | 'areAnswersDue'>
  readonly haveAges: (node: NodeId) => boolean
  readonly drawChallenge: () => number
  readonly publish: (hint: Hint) => void
  /** Whether the node is a hub whose list of neighbours leaves out this one. The listed neighbours then send the hints about it. */
  readonly isLeftToOthers: (node: NodeId) => boolean
  /** The place of this node among the neighbours of the node, from 0. */
  readonly rankAt: (node: NodeId) => number
}

/**
 * Sends and remembers hints: "this node may be dead, check for yourself". Every hint floods the cluster. So in a large one only the
 * neighbours of a node report its failure, and none repeats what another has already reported.
 */
export class Hints {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #ports: HintPorts
  /** The last hints about each incarnation. Oldest first. */
  readonly #last = new BoundedMap<string, LastHints>(() => this.#membership.size + SPARE_HINTS)
  /** When the last `FREQUENT_ASKS` hints of each kind were sent or received. Newest first. */
  readonly #recent: Record<HintOrder['kind'], number[]> = { late: [], silent: [], lost: [] }
  /** The last hint of another node about any death. */
  #death: { readonly at: number; readonly author?: NodeId | undefined } = { at: -Infinity }
  #asks = { count: 0, until: -Infinity }

  constructor(options: ResolvedTrackerOptions, membership: Membership, ports: HintPorts) {
    this.#options = options
    this.#membership = membership
    this.#ports = ports
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  get #isLarge(): boolean {
    return isLarge(this.#membership.counts)
  }

  /** Most time from a hint until the answer of its node, ms. */
  get answerMs(): number {
    return DELAY.maxMs + this.#options.probeTimeoutMs * this.#ports.load.stretch
  }

  /** True if many nodes answer late. Then one late answer says little, and hints about each would flood the cluster. */
  get areAsksFrequent(): boolean {
    return this.#now - (this.#recent.late[FREQUENT_ASKS - 1] ?? -Infinity) < this.#options.downPeriodMs
  }

  /** When the last hint about the node was sent or received. -Infinity if there was none. */
  lastAt(node: NodeId): number {
    return this.#lastAbout(node).at
  }

  send(node: NodeId, order: HintOrder): void {
    if (order.kind === 'lost') this.#lost(node)
    else if (order.kind === 'silent') this.#silent(node, order.since)
    else if (order.isDue === true) this.#due(node, order.pauseMs)
    else this.#late(node, order.pauseMs)
  }

  /** A dial proved that the node is dead. A hint from before its last sign of life does not count, because it was wrong. */
  #lost(node: NodeId): void {
    const { drawChallenge, isLeftToOthers, rankAt, load } = this.#ports
    const { random, probeTimeoutMs } = this.#options
    const [diedAt, since] = [this.#now, this.#isLarge ? this.#heardAt(node) : this.#now]
    const write = ({ lossAt }: LastHints, { life }: Member): Content | undefined =>
      lossAt > since || life.is !== 'dead' ? undefined : { lost: true, challenge: drawChallenge() }
    const sendLater = ({ least, most }: typeof LATER_SPEAKERS.listed): void => {
      const delayMs = (least + (most - least) * random.next()) * probeTimeoutMs * load.stretch
      this.#sendSoon(node, 'lost', write, delayMs, 'lost ')
    }
    const writeUnlessBusy: typeof write = (last, member) => {
      // If another death was just reported, many hints may be queued, so this one waits longer. But if the lost node
      // itself has reported that death, it lives, and a firewall has cut several of its links. Then this hint goes out
      // now.
      const { at, author } = this.#death
      if (at < diedAt - probeTimeoutMs || author === node) return write(last, member)
      sendLater(LATER_SPEAKERS.listed)
      return undefined
    }
    if (isLeftToOthers(node)) sendLater(LATER_SPEAKERS.unlisted)
    else if (rankAt(node) < FIRST_SPEAKERS) this.#sendSoon(node, 'lost', write, this.#drawDelayMs(), 'lost ')
    else {
      const delayMs = (this.#maxDelayMs + this.#drawDelayMs()) * load.stretch
      this.#sendSoon(node, 'lost', writeUnlessBusy, delayMs, 'lost ')
    }
  }

  /**
   * Whether a node's hint about itself repeats the last challenge to it, and so shows that it lives. A challenge from before the node was
   * lost does not count, because the node may have answered it and then died.
   */
  isAnswer(hint: Hint): boolean {
    const member = this.#membership.get(hint.node)
    if (hint.challenge === undefined || member?.lastBeat.incarnation !== hint.incarnation) return false
    const { challenge } = this.#lastAbout(hint.node)
    return challenge?.number === hint.challenge && challenge.at >= (member.proof.lostAt ?? -Infinity)
  }

  /**
   * The node does not answer. Asks the nodes without a connection to it to dial it.
   *
   * @param since - no hint is sent if there was one after this time
   */
  #silent(node: NodeId, since = this.#unansweredSince(node)): void {
    if (this.#ports.isLeftToOthers(node)) return
    // The hint may wait in the queue, and is dropped if the node is heard meanwhile. A beat within the first probe
    // time-out does not count, because it may have been sent before the node fell silent.
    const answeredAt = this.#now + this.#options.probeTimeoutMs
    this.#sendSoon(node, 'silent', ({ accusedAt }, member) => {
      const heardAt = this.#membership.heardAt(member)
      const isKnown = accusedAt > (this.#isLarge ? heardAt : since)
      if (heardAt > answeredAt || isKnown || this.#areEnough('silent', node)) return undefined
      return { silentMs: Math.max(1, Math.ceil(this.#now - heardAt)) }
    })
  }

  /** Asks a node for a beat, and asks its neighbours to probe it. That node answers later than usual, or is not up here. */
  #late(node: NodeId, pauseMs: number): void {
    if (!this.#ports.isLeftToOthers(node)) this.#sendLate(node, pauseMs, true)
  }

  /** Asks a node for a beat, because it is about to go down as silent. */
  #due(node: NodeId, pauseMs: number): void {
    // Only nodes that are not suspected count towards a beat request. Suspected ones are probably cut off, so the
    // request would not reach them, and it would block the request that is needed when the split heals.
    const isTrusted = this.#membership.get(node)?.life.is === 'up'
    if (isTrusted && areMany(this.#countAsk())) this.#ports.requests.send()
    this.#sendLate(node, pauseMs, false)
  }

  #sendLate(node: NodeId, pauseMs: number, isEarly: boolean): void {
    const askedAt = this.#now
    this.#sendSoon(node, 'late', ({ at }, { status, lastBeat }) => {
      const isNeedless =
        status === 'up' && (lastBeat.heardAt > askedAt || (isEarly && this.#areEnough('late', node)))
      return at > askedAt - pauseMs || isNeedless || this.#ports.requests.areAnswersDue ? undefined : {}
    })
  }

  #areEnough(kind: HintOrder['kind'], node: NodeId): boolean {
    const since = this.#now - this.#options.downPeriodMs / 2
    return this.#ports.haveAges(node) && (this.#recent[kind][EARLY_HINTS - 1] ?? -Infinity) > since
  }

  /** Returns how many nodes this one has wanted to ask at about this time. One beat request can replace all these hints. */
  #countAsk(): number {
    if (this.#now > this.#asks.until) this.#asks = { count: 0, until: this.#now + DELAY.maxMs }
    return ++this.#asks.count
  }

  /** A hint was sent or received. */
  remember(author: NodeId, hint: Hint): void {
    const [kind, at, key] = [kindOf(hint), this.#now, keyOf(hint.node, hint.incarnation)]
    if (kind === 'lost' && author !== this.#options.transport.id) this.#death = { at, author }
    this.#recent[kind] = [at, ...this.#recent[kind]].slice(0, FREQUENT_ASKS)
    const last = this.#last.get(key) ?? NO_HINTS
    this.#last.set(key, {
      at,
      accusedAt: kind === 'late' ? last.accusedAt : at,
      lossAt: kind === 'lost' ? at : last.lossAt,
      challenge: hint.challenge === undefined ? last.challenge : { number: hint.challenge, at },
    })
  }

  /** @param write - called when the hint has its turn. Returns undefined if the hint is no longer needed */
  #sendSoon(
    node: NodeId,
    kind: HintOrder['kind'],
    write: (last: LastHints, member: Member) => Content | undefined,
    delayMs = this.#drawDelayMs(),
    prefix = '',
  ): void {
    const incarnation = this.#membership.get(node)?.lastBeat.incarnation
    if (incarnation === undefined) return
    const send = (): boolean => {
      const member = this.#membership.get(node)
      const content = member?.lastBeat.incarnation === incarnation && write(this.#lastAbout(node), member)
      if (content === undefined || content === false) return false
      const hint = { node, incarnation, ...content }
      this.#ports.publish(hint)
      this.remember(this.#options.transport.id, hint)
      return true
    }
    this.#ports.queue.add({ kind, subject: prefix + keyOf(node, incarnation), delayMs, send })
  }

  get #maxDelayMs(): number {
    const maxMs = Math.min(DELAY.maxMs, (OF_DOWN_PERIOD.step * this.#options.downPeriodMs) / 2)
    return Math.min(maxMs, DELAY.perNodeMs * this.#membership.upCount)
  }

  #drawDelayMs(): number {
    return this.#maxDelayMs * this.#options.random.next()
  }

  /**
   * If another hint has called the node silent or lost since this time, this node sends none. A hint right after the node's last beat does
   * not count, because the node need not answer that one.
   */
  #unansweredSince(node: NodeId): number {
    return Math.max(this.#now - HINT_INTERVAL_MS, this.#heardAt(node) + this.#options.probeTimeoutMs)
  }

  /** The last hints about the present incarnation of the node. */
  #lastAbout(node: NodeId): LastHints {
    const incarnation = this.#membership.get(node)?.lastBeat.incarnation ?? 0
    return this.#last.get(keyOf(node, incarnation)) ?? NO_HINTS
  }

  #heardAt(node: NodeId): number {
    return this.#membership.get(node)?.lastBeat.heardAt ?? -Infinity
  }
}

const keyOf = (node: NodeId, incarnation: number): string => `${node}/${incarnation}`
