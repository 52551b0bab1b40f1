const WORKERS = 4
/** The mean time of a worker for one call. */
const WORK_MS = 100
/** A server that sheds load has at most so many open calls. */
const MAX_OPEN = 12

export const CALLS_PER_SECOND = (WORKERS * 1_000) / WORK_MS

/** A server with limited capacity. It also works on the calls whose callers have given up. */
export class Server {
  readonly #speed: number
  readonly #sheds: boolean
  readonly #freeAt = Array<number>(WORKERS).fill(0)
  #ends: number[] = []

  constructor(speed: number, sheds: boolean) {
    this.#speed = speed
    this.#sheds = sheds
  }

  /** Returns the time until the answer, or undefined if it refuses the call. `size` is 1 on average. */
  serve(now: number, size: number): number | undefined {
    this.#ends = this.#ends.filter((end) => end > now)
    if (this.#ends.length >= MAX_OPEN) return undefined
    const freeAt = Math.min(...this.#freeAt)
    const end = Math.max(now, freeAt) + (size * WORK_MS) / this.#speed
    this.#freeAt[this.#freeAt.indexOf(freeAt)] = end
    if (this.#sheds) this.#ends.push(end)
    return end - now
  }
}
