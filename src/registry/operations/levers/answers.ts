import type { Entry, NodeId } from '../../../core/frame.ts'
import type { Json } from '../../../core/json.ts'
import { Monitor } from '../../../tracker/monitors/monitor.ts'
import type { Clock, Timer } from '../../../base/time/clock.ts'
import type { Tracker } from '../../../tracker/tracker.ts'
import { ANSWER_TOPIC, CHALLENGE_MS, CHALLENGE_TOPIC, LEVER_TOPIC, NONCE } from './order-entry.ts'

/** Time between two answers, ms. So no member can make this node write more than 20 of them a second. */
const PERIOD_MS = 50
/** They take less than 1 KiB. */
const NONCES_PER_ANSWER = 50

/** Repeats the nonces of nodes that ask whether the orders of this node are in force (L6). Without orders it sends nothing. */
export class Answers {
  readonly #tracker: Tracker
  readonly #clock: Clock
  /** The newest nonce of each node. The node that has waited longest is first. */
  readonly #waiting = new Map<NodeId, string>()
  /** Each answer has a monitor of its own. The timer closes it. */
  readonly #published = new Map<Monitor, Timer>()
  #timer: Timer | undefined

  constructor(tracker: Tracker, clock: Clock) {
    this.#tracker = tracker
    this.#clock = clock
  }

  /** Reads an entry that has appeared. It may be a challenge. */
  read({ node, topic, key, meta }: Entry<Json>): void {
    if (topic !== CHALLENGE_TOPIC || meta !== this.#tracker.id || !NONCE.test(key)) return
    this.#waiting.set(node, key)
    this.#answerSoon()
  }

  /** Call it after the tracker has begun to close. */
  stop(): void {
    this.#timer?.cancel()
    for (const monitor of this.#published.keys()) this.#remove(monitor)
  }

  #answerSoon(): void {
    this.#timer ??= this.#clock.setTimer(() => {
      this.#timer = undefined
      const { id } = this.#tracker
      if (this.#tracker.list(LEVER_TOPIC).some(({ node }) => node === id)) this.#answer()
      else this.#waiting.clear()
      if (this.#waiting.size > 0 && !this.#tracker.closed) this.#answerSoon()
    }, PERIOD_MS)
  }

  #answer(): void {
    const batch = [...this.#waiting].slice(0, NONCES_PER_ANSWER)
    const nonces = batch.map(([, nonce]) => nonce)
    const monitor = new Monitor()
    try {
      this.#tracker.track(monitor, ANSWER_TOPIC, 'nonces', nonces)
    } catch {
      // This node is at a limit. It tries again, and the nodes that wait report it.
      return
    }
    this.#tracker.flush()
    for (const [node] of batch) this.#waiting.delete(node)
    if (this.#tracker.closed) return
    this.#published.set(
      monitor,
      this.#clock.setTimer(() => this.#remove(monitor), CHALLENGE_MS),
    )
  }

  #remove(monitor: Monitor): void {
    this.#published.get(monitor)?.cancel()
    this.#published.delete(monitor)
    monitor.close()
  }
}
