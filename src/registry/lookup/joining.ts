import { MAX_WAIT_MS, POLL_MS } from '../../tracker/sync/catching-up.ts'
import type { Timer } from '../../base/time/clock.ts'
import { queueMicrotask } from '../../base/timers.ts'
import type { RegistryNode } from '../api/node.ts'

type JoiningParts = Pick<RegistryNode, 'clock' | 'readiness' | 'catchingUp' | 'thaw'>

/** Tells lookups and calls whether this node may lack instances because it has just started, or was paused. */
export class Joining {
  readonly #parts: JoiningParts
  readonly #waiting = new Set<() => void>()
  #timer: Timer | undefined
  #hasJoined = false
  /** By service. */
  readonly #firstNodeRules = new Map<string, () => boolean>()

  constructor(parts: JoiningParts) {
    this.#parts = parts
  }

  /** True until the node is first ready, except while it seems to be the first of its cluster. */
  get isJoining(): boolean {
    return this.#isUnready && !this.#parts.catchingUp.seemsFirst()
  }

  /** Like `isJoining`. But `serve` decides for its service whether this node is the first. */
  isJoiningFor(service: string): boolean {
    return this.#isUnready && !(this.#firstNodeRules.get(service)?.() ?? !this.isJoining)
  }

  setFirstNodeRule(service: string, isFirst: () => boolean): void {
    if (this.#isUnready) this.#firstNodeRules.set(service, isFirst)
  }

  get #isUnready(): boolean {
    if (this.#hasJoined) return false
    const why = this.#parts.readiness.unreadyReason
    this.#hasJoined = why === undefined || why === 'closed'
    return why === 'joining'
  }

  /** Whether a sync may soon bring instances. A node that cannot join expects that only in its first 5 s. */
  get expectsSync(): boolean {
    const { clock, catchingUp, thaw } = this.#parts
    return thaw.isBehind || (this.isJoining && clock.now() < catchingUp.startedAt + MAX_WAIT_MS)
  }

  /** Calls the listener once, when `expectsSync` has ended. Returns a function that cancels that. */
  afterSync(listener: () => void): () => void {
    const { clock, thaw } = this.#parts
    if (thaw.isBehind) return thaw.whenOver(listener)
    this.#waiting.add(listener)
    this.#timer ??= clock.setTimer(this.#poll, POLL_MS)
    return () => {
      if (!this.#waiting.delete(listener) || this.#waiting.size > 0) return
      this.#timer?.cancel()
      this.#timer = undefined
    }
  }

  /** Ends all waits, because a node that leaves gets no sync. */
  close(): void {
    this.#hasJoined = true
    this.#wake()
  }

  /** No event says that a node has joined. */
  readonly #poll = (): void => {
    if (this.expectsSync) this.#timer = this.#parts.clock.setTimer(this.#poll, POLL_MS)
    else this.#wake()
  }

  #wake(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    for (const listener of this.#waiting) queueMicrotask(() => this.#waiting.delete(listener) && listener())
  }
}
