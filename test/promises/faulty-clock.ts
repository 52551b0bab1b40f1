import type { Clock, Timer } from '../../src/base/time/clock.ts'

/** The clock of a machine that runs too fast, and that stands still while the machine is suspended. */
export class FaultyClock implements Clock {
  readonly #real: Clock
  readonly #speed: number
  #stop = { from: 0, ms: 0, earlierMs: 0 }
  #wallBehindMs = 0

  constructor(real: Clock, speed: number) {
    this.#real = real
    this.#speed = speed
  }

  now(): number {
    const [now, { from, ms, earlierMs }] = [this.#real.now(), this.#stop]
    return this.#speed * (now - earlierMs - Math.min(ms, now - from))
  }

  wallNow(): number {
    return this.#real.wallNow() - this.#wallBehindMs
  }

  setTimer(callback: () => void, ms: number): Timer {
    const dueAt = this.now() + ms
    const fire = () => {
      if (this.now() > dueAt - 0.001) callback()
      else timer = this.#real.setTimer(fire, (dueAt - this.now()) / this.#speed)
    }
    let timer = this.#real.setTimer(fire, ms / this.#speed)
    return { cancel: () => timer.cancel() }
  }

  /** A laptop corrects its wall clock when it wakes up. A paused virtual machine may not. */
  stop(ms: number, which: 'monotonic' | 'both'): void {
    this.#stop = { from: this.#real.now(), ms, earlierMs: this.#stop.earlierMs + this.#stop.ms }
    if (which === 'both') this.#wallBehindMs += ms
  }
}
