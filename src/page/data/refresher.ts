import type { Clock, Timer } from '../../base/time/clock.ts'

export interface RefresherOptions {
  readonly read: () => Promise<void>
  /** Called when `read` rejects. The refresher tries again. */
  readonly onError: (error: unknown) => void
  readonly clock: Clock
  /** Shortest time between the starts of two reads. */
  readonly minIntervalMs: number
  /** Longest time between the starts of two reads, also when nothing has changed. `Infinity`: it reads only on request. */
  readonly maxIntervalMs: number
}

/** Reads again after every change, but never twice at the same time, and not more often than `minIntervalMs`. */
export class Refresher {
  readonly #options: RefresherOptions
  #isRequested = false
  #isReading = false
  #isStopped = false
  #startedAt = -Infinity
  #timer: Timer | undefined

  constructor(options: RefresherOptions) {
    this.#options = options
  }

  /** Requests a read that starts after this call. */
  request(): void {
    this.#isRequested = true
    if (!this.#isReading) this.#schedule(this.#options.minIntervalMs)
  }

  /** Starts no further read. */
  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** Starts the next read `intervalMs` after the start of the last one, or now when that time is over. */
  #schedule(intervalMs: number): void {
    const { clock } = this.#options
    this.#timer?.cancel()
    this.#timer = undefined
    if (this.#isStopped || intervalMs === Infinity) return
    const waitMs = this.#startedAt + intervalMs - clock.now()
    if (waitMs <= 0) void this.#read()
    else this.#timer = clock.setTimer(() => void this.#read(), waitMs)
  }

  async #read(): Promise<void> {
    const { read, onError, clock } = this.#options
    this.#isRequested = false
    this.#isReading = true
    this.#startedAt = clock.now()
    await read().catch(onError)
    this.#scheduleNext()
  }

  #scheduleNext(): void {
    const { minIntervalMs, maxIntervalMs } = this.#options
    this.#isReading = false
    this.#schedule(this.#isRequested ? minIntervalMs : maxIntervalMs)
  }
}
