import type { Entry, NodeId } from '../../../core/frame.ts'
import type { Json } from '../../../core/json.ts'
import { Monitor } from '../../../tracker/monitors/monitor.ts'
import type { Clock, Random, Timer } from '../../../base/time/clock.ts'
import { setDeadline } from '../../../base/time/deadline.ts'
import type { Tracker } from '../../../tracker/tracker.ts'
import { ANSWER_TOPIC, CHALLENGE_MS, CHALLENGE_TOPIC, newNonce } from './order-entry.ts'

/** All nodes see an order at once. Their challenges are spread over this time for each node of the cluster, ms. */
const SPREAD_MS = 2

/** Called once. `fault` says why there is no answer. */
export type Settle = (fault: string | undefined) => void

/** The challenges of one administrator. Only one is published at a time. */
interface Line {
  /** Undefined until the challenge is published. */
  nonce: string | undefined
  /** They asked before the nonce was made. */
  readonly asked: Settle[]
  /** They need the next challenge. */
  readonly later: Settle[]
  timer: Timer
}

/**
 * Proves that the entries of an administrator are not a recording (L6). This node publishes a nonce, and the administrator
 * repeats it. Entries that come with the nonce are newer than the nonce. No wall clock is needed.
 */
export class Challenges {
  readonly #tracker: Tracker
  readonly #clock: Clock
  readonly #random: Random
  readonly #lines = new Map<NodeId, Line>()
  readonly #monitor = new Monitor()

  constructor(tracker: Tracker, clock: Clock, random: Random) {
    this.#tracker = tracker
    this.#clock = clock
    this.#random = random
  }

  /** Calls back when the administrator has answered a challenge that is newer than this call, or has failed to. */
  ask(administrator: NodeId, settle: Settle): void {
    const line = this.#lines.get(administrator)
    if (line === undefined) this.#open(administrator, [settle])
    else (line.nonce === undefined ? line.asked : line.later).push(settle)
  }

  /** Calls back after all that have asked this administrator so far. That may be at once. */
  afterwards(administrator: NodeId, run: () => void): void {
    const line = this.#lines.get(administrator)
    if (line === undefined) run()
    else (line.later.length > 0 ? line.later : line.asked).push(run)
  }

  /** Reads an entry that has appeared. It may be an answer. */
  read({ node, topic, meta }: Entry<Json>): void {
    const nonce = topic === ANSWER_TOPIC ? this.#lines.get(node)?.nonce : undefined
    if (nonce !== undefined && Array.isArray(meta) && meta.includes(nonce)) this.#settle(node, undefined)
  }

  /** Calls nobody back. Call it after the tracker has begun to close. */
  stop(): void {
    for (const { timer } of this.#lines.values()) timer.cancel()
    this.#lines.clear()
    this.#monitor.close()
  }

  #open(administrator: NodeId, asked: Settle[]): void {
    const delayMs = this.#random.next() * SPREAD_MS * this.#tracker.nodes().length
    const timer = this.#clock.setTimer(() => this.#publish(administrator, line), delayMs)
    const line: Line = { nonce: undefined, asked, later: [], timer }
    this.#lines.set(administrator, line)
  }

  #publish(administrator: NodeId, line: Line): void {
    line.nonce = newNonce()
    const silence = `its node did not confirm it within ${CHALLENGE_MS / 1_000} s`
    line.timer = setDeadline(this.#clock, () => this.#settle(administrator, silence), CHALLENGE_MS)
    try {
      this.#tracker.track(this.#monitor, CHALLENGE_TOPIC, line.nonce, administrator)
      this.#tracker.flush()
    } catch (error) {
      this.#settle(administrator, `this node cannot ask for a confirmation: ${(error as Error).message}`)
    }
  }

  #settle(administrator: NodeId, fault: string | undefined): void {
    const line = this.#lines.get(administrator)
    if (line === undefined || this.#tracker.closed) return
    line.timer.cancel()
    this.#lines.delete(administrator)
    if (line.later.length > 0) this.#open(administrator, line.later)
    if (line.nonce !== undefined) this.#tracker.untrack(this.#monitor, CHALLENGE_TOPIC, line.nonce)
    for (const settle of line.asked) settle(fault)
  }
}
