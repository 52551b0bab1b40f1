import type { LimitRemovalSpec } from '../../api/levers.ts'

/** 0.29 × 100 is a little less than 29. */
const ROUNDING = 1e-9

/**
 * Decides which unready instances of one service leave the rotation. The others wait, and readers see them as ready.
 * An instance counts once in a window, however often it changes. Instances are given by their ids.
 *
 * It applies whenever an owner reports `unready`: through a probe, `setState` or `register`. Instances that are already
 * unready when the lever begins are treated as if they had become so at that moment. It does not hold back the lever
 * `out-of-service`.
 *
 * A bad probe changes a whole fleet, one diff after the other. So a change costs O(1) unless it lets waiting ones leave.
 */
export class RemovalLimit {
  readonly #spec: LimitRemovalSpec
  readonly #ready = new Set<string>()
  /** Unready, and still in the rotation. */
  readonly #waiting = new Set<string>()
  /** Unready, and out of the rotation. */
  readonly #out = new Set<string>()
  /** When instances left within the last window, ms. Oldest first. */
  readonly #leftAt = new Map<string, number>()
  /** Waiting instances that have already left once in this window. */
  readonly #counted = new Set<string>()

  constructor(spec: LimitRemovalSpec) {
    this.#spec = spec
  }

  /** Whether this unready instance stays in the rotation. */
  keeps(id: string): boolean {
    return this.#waiting.has(id)
  }

  /** When the next waiting instance may leave, ms. Infinity: not before the fleet changes. */
  get dueAt(): number {
    const [oldest = Infinity] = this.#leftAt.values()
    return this.#waiting.size === 0 ? Infinity : oldest + this.#spec.windowMs
  }

  /** Takes in the state that the owner wrote. Undefined: the instance is gone, or out of service. */
  note(id: string, state: string | undefined): void {
    if (state === 'unready' && (this.#waiting.has(id) || this.#out.has(id))) return
    for (const ids of [this.#ready, this.#waiting, this.#out, this.#counted]) ids.delete(id)
    if (state === 'ready') this.#ready.add(id)
    if (state !== 'unready') return
    this.#waiting.add(id)
    if (this.#leftAt.has(id)) this.#counted.add(id)
  }

  /** Lets as many instances leave as the limit allows at `now`. Returns them. */
  settle(now: number): string[] {
    const { maxShare, windowMs } = this.#spec
    for (const [id, at] of this.#leftAt) {
      if (at + windowMs > now) break
      this.#leftAt.delete(id)
      this.#counted.delete(id)
    }
    const inRotation = this.#ready.size + this.#waiting.size
    const allowed = Math.floor(maxShare * (inRotation + this.#out.size) + ROUNDING)
    const places = allowed - this.#leftAt.size
    // Sorted, so that nodes with the same knowledge choose the same instances.
    const next = places > 0 ? [...this.#waiting].filter((id) => !this.#counted.has(id)).sort() : []
    const leaving = [...this.#counted, ...next.slice(0, places)].slice(0, Math.max(0, inRotation - 1))
    for (const id of leaving) {
      this.#waiting.delete(id)
      this.#counted.delete(id)
      this.#out.add(id)
      this.#leftAt.delete(id)
      this.#leftAt.set(id, now)
    }
    return leaving
  }
}
