import { Health, type HealthPorts } from '../../../src/registry/health/health.ts'
import type { Check, HealthOptions } from '../../../src/registry/health/types.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import type { Clock, Random, Timer } from '../../../src/base/time/clock.ts'

/** A virtual clock that counts its pending timers. */
export class CountingClock implements Clock {
  readonly time = new VirtualClock()
  pending = 0

  now(): number {
    return this.time.now()
  }

  wallNow(): never {
    throw new Error('health must not use the wall clock')
  }

  setTimer(callback: () => void, ms: number): Timer {
    this.pending++
    let open = true
    const close = (): void => {
      if (open) this.pending--
      open = false
    }
    const timer = this.time.setTimer(() => {
      close()
      callback()
    }, ms)
    return {
      cancel: () => {
        close()
        timer.cancel()
      },
    }
  }

  advance(ms: number): Promise<void> {
    return this.time.advance(ms)
  }
}

/** Returns these numbers in order, then repeats the last one. */
export function fixedRandom(...numbers: number[]): Random {
  let drawn = 0
  return { next: () => numbers[Math.min(drawn++, numbers.length - 1)] ?? 0.5 }
}

/** A check that returns `result`, which a test can change. `calls` has the times at which it was called. */
export function scriptedCheck(clock: Clock, result: unknown = true) {
  const calls: number[] = []
  const script = { result, calls, check: ((): unknown => (calls.push(clock.now()), script.result)) as Check }
  return script
}

/** A `Health` on virtual time without jitter. `reports` and `runs` record its callbacks, each with the time in ms. */
export function createHealth(
  optionsOf: HealthOptions | ((clock: CountingClock) => HealthOptions),
  others: Partial<HealthPorts> = {},
) {
  const clock = new CountingClock()
  const reports: string[] = []
  const runs: string[] = []
  const options = typeof optionsOf === 'function' ? optionsOf(clock) : optionsOf
  const health = new Health(options, {
    clock,
    random: fixedRandom(0.5),
    onChange: ({ state, reason }) => reports.push(`${clock.now()} ${state} ${reason}`),
    onGone: ({ probe, result }) => reports.push(`${clock.now()} gone by ${probe} ${result}`),
    onProbeRun: ({ probe, result, tookMs }) => runs.push(`${clock.now()} ${probe} ${result} ${tookMs}`),
    ...others,
  })
  return { clock, health, reports, runs }
}
