import type { Finding } from '../../core/dial-verdict.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Membership } from '../../core/membership.ts'
import type { Hint } from '../../wire/gossip.ts'
import type { BeatRequests } from '../gossip/beat-requests.ts'
import type { DialChecks } from '../membership/dial-checks.ts'
import { FEW_NODES, type ResolvedTrackerOptions } from '../options.ts'
import { Delays, type Delay } from '../time/delays.ts'
import { HINT_INTERVAL_MS, type Hints } from './hints.ts'
import { kindOf, type HintKind } from './last-hints.ts'
import type { Prober } from './prober.ts'
import type { SuspicionReporter } from '../membership/suspicion-reporter.ts'

/** Between a hint and the dial, if the node is probably dead, or if it only answers late. */
const DIAL_DELAY = {
  lost: { perNodeMs: 0.1, maxMs: 40 },
  silent: { perNodeMs: 0.1, maxMs: 40 },
  late: { perNodeMs: 0.5, maxMs: 200 },
} as const satisfies Record<HintKind, Delay>
/** Nodes that others are asked about at the same time because of hints. */
const MAX_ASKED = 16
/** A search dials after 1, 2, 4, … probe periods, and then always after this many. */
const MAX_SEARCH_PERIODS = 8

/**
 * Searches for nodes that this node cannot probe over a connection, and suspects those that it does not find. Their connection was lost, or other nodes sent a hint
 * about them. A hint alone changes nothing: each node checks for itself, and the hinted node sends a beat if it is
 * alive.
 */
export class LostNodes {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #dials: DialChecks
  readonly #suspicions: SuspicionReporter
  readonly #prober: Prober
  readonly #hints: Hints
  readonly #beatRequests: BeatRequests
  readonly #delays: Delays
  /**
   * When a node was last dialled because of a hint, or will be. By the kind of hint and the node: a node often answers late
   * just before it dies, and that dial must not delay the one for its death.
   */
  readonly #dialledAt = new Map<string, number>()
  /** Nodes that are up and whose connection was lost. */
  readonly #disconnected = new Set<NodeId>()
  /** Neighbours whose connections this node is closing itself. */
  readonly #hungUp = new Set<NodeId>()
  /**
   * Running searches. A search ends when its node is found or down. The symbol distinguishes it from a later search
   * for the same node.
   */
  readonly #searches = new Map<NodeId, symbol>()
  /** Number of hinted nodes that others are asked about now. */
  #asked = 0
  #closed = false

  constructor(
    options: ResolvedTrackerOptions,
    membership: Membership,
    dials: DialChecks,
    suspicions: SuspicionReporter,
    prober: Prober,
    hints: Hints,
    beatRequests: BeatRequests,
  ) {
    this.#options = options
    this.#membership = membership
    this.#dials = dials
    this.#suspicions = suspicions
    this.#prober = prober
    this.#hints = hints
    this.#beatRequests = beatRequests
    this.#delays = new Delays(options)
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  connected(node: NodeId): void {
    // The other lost nodes may be back too.
    if (this.#areManyLost && this.#searches.has(node)) this.#beatRequests.send()
    this.#disconnected.delete(node)
    this.#hungUp.delete(node)
    // Ends the search. If the connection is lost again, a new search must start at once, and not after the current
    // pause.
    this.#searches.delete(node)
  }

  disconnected(node: NodeId, hasTimedOut: boolean): void {
    if (!this.#hungUp.delete(node) && !hasTimedOut) this.#membership.noteLoss(node, this.#now)
    if (this.#isUp(node)) this.#disconnected.add(node)
  }

  /** Closes the connections to a neighbour that does not answer. That is no sign of its death. */
  hangUp(node: NodeId): void {
    this.#hungUp.add(node)
    this.#options.transport.hangUp(node, 'it answers no probe')
  }

  /** The transport dialled a node by itself, and did not reach it. */
  redialled(node: NodeId, found: Finding): void {
    const isFirstRefusal = found === 'refused' && this.#membership.get(node)?.refusedAt === -Infinity
    if (this.#dials.judge(node, found) !== 'unknown' || this.#searches.has(node)) return
    // Refusals come fast and often, so only the first one after a connection counts.
    const wasNeighbour = found === 'unknown' ? this.#disconnected.has(node) : this.#disconnected.delete(node)
    if (wasNeighbour) this.#askAboutNeighbour(node)
    else if (isFirstRefusal && this.#isMissing(node)) void this.#followUp(node, false)
  }

  #askAboutNeighbour(node: NodeId): void {
    // The node was connected until now, so only a hint that is sent from now on counts.
    const lostAt = this.#now
    void this.#askOthers(node, lostAt, () => this.#hints.suspected(node, lostAt)).then((isFound) => {
      if (!isFound) void this.#search(node)
    })
  }

  /** A dial proved that the node is dead. An earlier hint does not count, because it may have been a lie. */
  dead(node: NodeId): void {
    const wasHinted = Object.keys(DIAL_DELAY).some((kind) => this.#dialledAt.has(`${kind} ${node}`))
    this.#hints.dead(node, wasHinted)
  }

  /** Another node sent a hint about a node that is up. Dials it at most once per `HINT_INTERVAL_MS` and kind of hint. */
  hinted(hint: Hint): void {
    const { node, rollCall } = hint
    this.#prober.check(node)
    // If the node hangs, its neighbours send a hint with a roll call soon.
    if (!rollCall && this.#hints.areAsksFrequent) return
    const kind = kindOf(hint)
    const dialledAt = this.#dialledAt.get(`${kind} ${node}`) ?? -Infinity
    if (this.#isNeighbour(node) || dialledAt > this.#now) return
    // The last hint may have been a lie, and this one may be true. So the dial is late, but not left out.
    const waitMs = Math.max(0, dialledAt + HINT_INTERVAL_MS - this.#now)
    this.#dialledAt.set(`${kind} ${node}`, this.#now + waitMs)
    // A beat that arrives soon may be from before the node died. But it is answer enough for a node that was only late, and
    // so is a beat just before the hint: the node sends no second one then.
    const { probeTimeoutMs } = this.#options
    const aliveAt = this.#now + (rollCall ? probeTimeoutMs : -probeTimeoutMs)
    void this.#delays
      .wait(waitMs + this.#delays.draw(DIAL_DELAY[kind], this.#membership.upCount))
      .then(() => {
        if (this.#heardAt(node) <= aliveAt) void this.#dialHinted(node, rollCall)
      })
  }

  async #dialHinted(node: NodeId, rollCall: boolean): Promise<void> {
    if (!this.#isMissing(node)) return
    // Not limited here, because other hints must not hide a death. The transport limits dials of unproven addresses.
    if ((await this.#check(node, true)) === 'unknown') await this.#followUp(node, rollCall)
  }

  /** A dial proved nothing about a node that was not a neighbour. */
  async #followUp(node: NodeId, rollCall: boolean): Promise<void> {
    if (this.#asked < MAX_ASKED && !this.#areManyLost) {
      this.#asked++
      const isFound = await this.#awaitAnswer(node, rollCall)
      this.#asked--
      if (!isFound) void this.#search(node)
    } else if (rollCall && !(await this.#answersHint(node))) void this.#search(node)
  }

  tick(): void {
    for (const [key, at] of this.#dialledAt)
      if (this.#now - at >= HINT_INTERVAL_MS) this.#dialledAt.delete(key)
    for (const node of this.#disconnected) if (!this.#isUp(node)) this.#disconnected.delete(node)
  }

  close(): void {
    this.#closed = true
    this.#delays.close()
  }

  /** Dials a node at growing intervals until it is found or down. */
  async #search(node: NodeId): Promise<void> {
    if (this.#searches.has(node)) return
    const search = Symbol(node)
    this.#searches.set(node, search)
    const { probePeriodMs, random } = this.#options
    const isRunning = (): boolean => this.#searches.get(node) === search && this.#isMissing(node)
    for (let periods = 1; isRunning(); periods = Math.min(2 * periods, MAX_SEARCH_PERIODS)) {
      await this.#delays.wait(probePeriodMs * periods * (0.75 + 0.25 * random.next()))
      if (!isRunning() || (await this.#dial(node))) break
    }
    if (this.#searches.get(node) === search) this.#searches.delete(node)
  }

  /** Returns true if the node was found, dead or alive. */
  async #dial(node: NodeId): Promise<boolean> {
    if (!this.#isMissing(node)) return true
    if (this.#heardAt(node) >= this.#hints.lastAt(node)) {
      this.#suspicions.clear(node)
      return true
    }
    // All nodes search for a hinted node. In a large cluster, only its former neighbours may connect to it.
    const mayConnect = this.#disconnected.has(node) || this.#membership.size < FEW_NODES
    if (mayConnect || !this.#areManyLost) {
      if ((await this.#check(node, !mayConnect)) !== 'unknown') return true
      if (!this.#areManyLost) return this.#awaitAnswer(node, true)
    }
    if (this.#isMissing(node)) this.#judge(node, false)
    return false
  }

  /**
   * True if the network is probably split. Then searches only wait for beats, and former neighbours dial. Dials, indirect
   * pings and hints of all nodes about all lost ones would cost the square of their number.
   */
  get #areManyLost(): boolean {
    return this.#searches.size > FEW_NODES
  }

  /** Dials a node. A suspicion ends if it is alive. */
  async #check(node: NodeId, isCheap: boolean): Promise<Finding> {
    const verdict = await this.#dials.dialNow(node, isCheap)
    if (verdict === 'alive') this.#suspicions.clear(node)
    return verdict
  }

  /**
   * Nobody can say whether the node is dead. Waits for its answer to a fresh hint, and asks others if there is none. Returns
   * true if the node was found.
   */
  async #awaitAnswer(node: NodeId, rollCall: boolean): Promise<boolean> {
    const askedAt = this.#now
    if (await this.#answersHint(node)) {
      this.#suspicions.clear(node)
      return true
    }
    // If the node was only late, this one may have missed its answer. That is no reason for a roll call: the neighbours of
    // the node start one if it hangs.
    return this.#askOthers(node, askedAt, () =>
      rollCall ? this.#hints.suspected(node) : this.#hints.ask(node, this.#options.probeTimeoutMs),
    )
  }

  /**
   * Asks some neighbours whether they reach the node, and then the node itself by a new hint. Suspects it if there is no
   * answer. Returns true if a neighbour reaches the node, or if it was heard since `askedAt`.
   */
  async #askOthers(node: NodeId, askedAt: number, sendHint: () => void): Promise<boolean> {
    const isReached = await this.#prober.pingIndirectly(node)
    if (!isReached) {
      sendHint()
      await this.#delays.wait(this.#hints.answerMs)
    }
    if (!this.#isMissing(node)) return true
    this.#judge(node, isReached)
    return isReached || this.#heardAt(node) >= askedAt
  }

  /** Suspects a node, unless a neighbour has reached it, or it has answered the last hint of any node. */
  #judge(node: NodeId, isReached: boolean): void {
    // A node does not answer a hint if it sent a beat within `probeTimeoutMs` before.
    const hasAnswered = this.#heardAt(node) >= this.#hints.lastAt(node) - this.#options.probeTimeoutMs
    if (isReached || hasAnswered) this.#suspicions.clear(node)
    else this.#suspicions.suspect(node, 'unreachable')
  }

  /** Waits for the answer to a hint that was sent just now. Returns false at once if there is none. */
  async #answersHint(node: NodeId): Promise<boolean> {
    const hintedAt = this.#hints.lastAt(node)
    const waitMs = hintedAt + this.#hints.answerMs - this.#now
    if (waitMs <= 0) return false
    await this.#delays.wait(waitMs)
    return this.#heardAt(node) >= hintedAt
  }

  #heardAt(node: NodeId): number {
    return this.#membership.get(node)?.lastBeat.heardAt ?? -Infinity
  }

  #isUp(node: NodeId): boolean {
    return this.#membership.get(node)?.status === 'up'
  }

  #isNeighbour(node: NodeId): boolean {
    return this.#options.transport.neighbours().includes(node)
  }

  /** True if the node is up, but not connected to this one. */
  #isMissing(node: NodeId): boolean {
    return !this.#closed && this.#isUp(node) && !this.#isNeighbour(node)
  }
}
