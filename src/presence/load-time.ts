/** A message of more bytes is long. A client must load anything shorter within one period. */
export const LONG_BYTES = 64 * 1024
/** The slowest client loads so many bytes in `SLOW_MS`, which is 17 kB a second. */
const SLOW_BYTES = 256 * 1024
const SLOW_MS = 15_000

interface LongMessage {
  /** The number of the first ping after it. */
  readonly ping: number
  /** The whole periods that the slowest client needs for it. */
  readonly periods: number
  /** The period in which that client has loaded it, and all messages before it. */
  readonly due: number
}

/** No ping fits inside a message. So a client gets more periods to answer while it may be loading a long one. */
export class LoadTime {
  readonly #bytesPerPeriod: number
  #unconfirmed: LongMessage[] = []
  #period = 0
  /** When the slowest client has loaded all messages, in periods. */
  #due = 0

  constructor(periodMs: number) {
    // A short period takes no time away. A long one adds time, because programs raise it for still slower clients.
    this.#bytesPerPeriod = (SLOW_BYTES * Math.min(periodMs, SLOW_MS)) / SLOW_MS
  }

  get hasUnconfirmed(): boolean {
    return this.#unconfirmed.length > 0
  }

  get extraPeriods(): number {
    return this.#unconfirmed.reduce((most, { periods }) => Math.max(most, periods), 0)
  }

  tick(): void {
    this.#period++
  }

  sent(bytes: number, nextPing: number): void {
    const periods = bytes / this.#bytesPerPeriod
    // The period that is running may be nearly over.
    this.#due = Math.max(this.#due, this.#period + 1) + periods
    if (bytes > LONG_BYTES)
      this.#unconfirmed.push({ ping: nextPing, periods: Math.floor(periods), due: this.#due })
  }

  /**
   * The answer to a ping proves that all messages before it have arrived. A pong without a number proves nothing: it may answer a
   * ping of the program, or a wrapper may have dropped the data. Then only the time ends the wait for a message.
   */
  answered(number: number | undefined): void {
    this.#unconfirmed = this.#unconfirmed.filter(({ ping, due }) =>
      number === undefined ? due > this.#period : ping > number,
    )
  }
}
