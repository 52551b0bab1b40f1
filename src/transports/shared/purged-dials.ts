import type { Clock, Random, Timer } from '../../base/time/clock.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Target } from './target.ts'

/** Part of a pause that is added at random, because all nodes purge a peer at the same time. */
const JITTER = 0.1

export interface PurgedRules {
  readonly clock: Clock
  readonly random: Random
  readonly maxBackoffMs: number
  readonly isConnected: (peer: NodeId) => boolean
}

/**
 * Dials the nodes that were purged. Most of them are gone for good, but after a long network split one may lead to the other side,
 * and one is enough. So they take turns, with one dial in each `maxBackoffMs`. The node that was purged last comes first.
 */
export class PurgedDials {
  readonly #rules: PurgedRules
  /** In the order of their turns. */
  #peers: Target[] = []
  #timer: Timer | undefined
  #isStopped = false

  constructor(rules: PurgedRules) {
    this.#rules = rules
  }

  get(id: NodeId): Target | undefined {
    return this.#peers.find(({ where }) => where === id)
  }

  add(peer: Target): void {
    this.#peers.unshift({ ...peer, isPurged: true })
    this.#timer ??= this.#wait()
  }

  delete(id: NodeId): void {
    this.#peers = this.#peers.filter(({ where }) => where !== id)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #wait(): Timer | undefined {
    const { clock, random, maxBackoffMs } = this.#rules
    if (this.#isStopped || this.#peers.length === 0) return undefined
    return clock.setTimer(() => this.#dialNext(), maxBackoffMs * (1 + JITTER * random.next()))
  }

  #dialNext(): void {
    this.#timer = this.#wait()
    const next = this.#peers.find(({ where }) => !this.#rules.isConnected(where))
    if (next === undefined) return
    this.delete(next.where)
    this.#peers.push(next)
    void next.dial(next)
  }
}
