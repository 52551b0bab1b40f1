/** A call that is planned, and can be cancelled. */
export interface Timer {
  cancel(): void
}

/** A source of time. Tests use a virtual one. */
export interface Clock {
  /** Monotonic time, ms. Used for every duration. */
  now(): number
  /** Wall clock, ms since the epoch. Used only to number incarnations and for timestamps such as `registeredAt`. */
  wallNow(): number
  /** Calls `callback` once after `ms`. */
  setTimer(callback: () => void, ms: number): Timer
}

/** A source of random numbers. */
export interface Random {
  /** A number from 0 up to, but not including, 1. */
  next(): number
}
