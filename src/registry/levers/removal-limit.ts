import { stateOf, type ServiceEntry } from '../definition/instance.ts'
import type { LimitRemovalSpec } from './types.ts'

/** 0.29 × 100 is a little less than 29. */
const ROUNDING = 1e-9

/**
 * Decides which unready instances of one service leave the rotation. The others wait, and readers see them as ready.
 * An instance counts once in a window, however often it changes.
 */
export class RemovalLimit {
  /** The instances of the service as their owners wrote them, by id. Without those that are out of service. */
  readonly fleet = new Map<string, ServiceEntry>()
  readonly #spec: LimitRemovalSpec
  /** Unready instances that have left the rotation. */
  readonly #out = new Set<string>()
  /** When instances left within the last window, ms. By id, oldest first. */
  readonly #leftAt = new Map<string, number>()
  #waiting: ReadonlySet<string> = new Set()

  constructor(spec: LimitRemovalSpec) {
    this.#spec = spec
  }

  /** Whether the last `settle` keeps this unready instance in the rotation. */
  keeps(id: string): boolean {
    return this.#waiting.has(id)
  }

  /** When the next waiting instance may leave, ms. Infinity: not before the fleet changes. */
  get dueAt(): number {
    const [oldest = Infinity] = this.#leftAt.values()
    return this.#waiting.size === 0 ? Infinity : oldest + this.#spec.windowMs
  }

  /** Lets as many instances leave as the limit allows at `now`. Cost: one pass over the fleet. */
  settle(now: number): void {
    const { maxShare, windowMs } = this.#spec
    for (const [id, at] of this.#leftAt) if (at + windowMs <= now) this.#leftAt.delete(id)
    const unready = new Set<string>()
    let ready = 0
    for (const [id, { meta }] of this.fleet) {
      if (stateOf(meta) === 'unready') unready.add(id)
      else if (stateOf(meta) === 'ready') ready++
    }
    for (const id of this.#out) if (!unready.has(id)) this.#out.delete(id)
    const allowed = Math.floor(maxShare * (ready + unready.size) + ROUNDING)
    // Sorted, so that nodes with the same knowledge choose the same instances.
    const waiting = new Set([...unready].filter((id) => !this.#out.has(id)).sort())
    for (const id of waiting) {
      if (ready + waiting.size === 1) break
      if (!this.#leftAt.has(id) && this.#leftAt.size >= allowed) continue
      waiting.delete(id)
      this.#out.add(id)
      this.#leftAt.delete(id)
      this.#leftAt.set(id, now)
    }
    this.#waiting = waiting
  }
}
