import Denque from 'denque'
import type { Clock } from '../base/time/clock.ts'

/** A part of one core. Work takes its CPU time divided by `share`, and the callbacks that are due meanwhile wait in line. */
export class Cpu {
  /** 0.05 is a twentieth of a core. Infinity: work takes no time. */
  share = Infinity
  readonly #clock: Pick<Clock, 'now' | 'setTimer'>
  readonly #line = new Denque<() => void>()
  #busyUntil = 0

  /** @param clock - its timers must not pass through this line */
  constructor(clock: Pick<Clock, 'now' | 'setTimer'>) {
    this.#clock = clock
  }

  spend(cpuMs: number): void {
    this.#busyUntil = Math.max(this.#busyUntil, this.#clock.now()) + cpuMs / this.share
  }

  /** Runs the callback now, or after those that wait. */
  run(callback: () => void): void {
    if (this.#line.isEmpty() && this.#busyUntil <= this.#clock.now()) callback()
    else if (this.#line.push(callback) === 1) this.#serveWhenFree()
  }

  #serveWhenFree(): void {
    this.#clock.setTimer(() => this.#serve(), this.#busyUntil - this.#clock.now())
  }

  #serve(): void {
    // The promises of the last callback may have done more work. Less than a microsecond is a rounding error.
    const callback = this.#busyUntil - this.#clock.now() < 0.001 ? this.#line.shift() : undefined
    if (!this.#line.isEmpty()) this.#serveWhenFree()
    callback?.()
  }
}
