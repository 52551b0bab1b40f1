/** A limit on a rate that allows bursts. Times are ms on one monotonic clock. */
export class TokenBucket {
  readonly #perSecond: number
  readonly #capacity: number
  #tokens: number
  #at = -Infinity

  /** @param burstSeconds - after a quiet time, as many may come at once as otherwise in this time */
  constructor(perSecond: number, burstSeconds: number) {
    this.#perSecond = perSecond
    this.#capacity = Math.max(1, perSecond * burstSeconds)
    this.#tokens = this.#capacity
  }

  /** Returns false, and takes nothing, if there were too many lately. A full bucket allows any count. */
  take(count: number, now: number): boolean {
    this.#refill(now)
    if (count > this.#tokens && this.#tokens < this.#capacity) return false
    this.#tokens -= Math.min(count, this.#tokens)
    return true
  }

  /** Time until the bucket has so many tokens, ms. */
  waitMs(count: number, now: number): number {
    this.#refill(now)
    return (Math.max(0, count - this.#tokens) / this.#perSecond) * 1_000
  }

  #refill(now: number): void {
    if (now <= this.#at) return
    const seconds = (now - this.#at) / 1_000
    this.#tokens = Math.min(this.#capacity, this.#tokens + seconds * this.#perSecond)
    this.#at = now
  }
}
