import type { Clock, Random, Timer } from '../../base/time/clock.ts'
import { blame } from '../../base/owned-callbacks.ts'
import { CheckRunner } from './check-runner.ts'
import type { ResolvedProbe } from './options.ts'
import type { ProbeRun } from './types.ts'

export type Verdict = 'passing' | 'failing'

/** The verdict of a probe and its latest results. */
export interface Streak {
  /** Undefined until `rise` passes or `fall` failures have come in a row. */
  readonly verdict: Verdict | undefined
  /** The latest result. */
  readonly passed: boolean
  /** Number of equal results in a row, the latest included. */
  readonly length: number
}

export const NO_RESULTS: Streak = { verdict: undefined, passed: true, length: 0 }

/**
 * Adds a result to a streak. Pure.
 *
 * The verdict becomes `passing` after `rise` passes in a row and `failing` after `fall` failures in a row. Otherwise it
 * stays as it was.
 */
export function addResult(
  streak: Streak,
  passed: boolean,
  { rise, fall }: { readonly rise: number; readonly fall: number },
): Streak {
  const length = passed === streak.passed ? streak.length + 1 : 1
  if (length < (passed ? rise : fall)) return { verdict: streak.verdict, passed, length }
  return { verdict: passed ? 'passing' : 'failing', passed, length }
}

export interface ProbePorts {
  readonly clock: Clock
  readonly random: Random
  /** Called after every run. `isNewVerdict`: this run changed the verdict. */
  readonly onRun: (run: ProbeRun, isNewVerdict: boolean) => void
}

/**
 * Runs one check periodically.
 *
 * The period counts from start to start and varies by the jitter. A run that takes longer than the period delays the next
 * run until it ends.
 */
export class Probe {
  readonly #name: string
  #options: ResolvedProbe
  readonly #usual: ResolvedProbe
  readonly #ports: ProbePorts
  readonly #runner: CheckRunner
  #streak = NO_RESULTS
  #timer: Timer | undefined

  constructor(name: string, options: ResolvedProbe, ports: ProbePorts) {
    this.#name = name
    this.#usual = options
    this.#options = { ...options, ...options.atFirst }
    this.#ports = ports
    this.#runner = new CheckRunner(options.check, options.timeoutMs, ports.clock)
  }

  /** Schedules the first run after `initialDelayMs`. It never runs before this method returns. */
  start(): void {
    this.#schedule(this.#options.initialDelayMs)
  }

  /** Aborts the current run, ignores its result, and disposes of the check. */
  stop(): void {
    this.#timer?.cancel()
    this.#runner.cancel()
    try {
      this.#options.check[Symbol.dispose]?.()
    } catch (error) {
      blame(this.#options.check, error)
    }
  }

  #schedule(delayMs: number): void {
    this.#timer = this.#ports.clock.setTimer(() => this.#run(), delayMs)
  }

  #run(): void {
    const { clock, random } = this.#ports
    const startedAt = clock.now()
    const periods = 1 + this.#options.jitter * (2 * random.next() - 1)
    this.#runner.start((result) => {
      const endedAt = clock.now()
      const { verdict } = this.#streak
      this.#streak = addResult(this.#streak, result.result === 'passed', this.#options)
      if (this.#streak.verdict === 'passing') this.#options = this.#usual
      this.#schedule(Math.max(0, startedAt + this.#options.periodMs * periods - endedAt))
      const run = Object.freeze<ProbeRun>({ probe: this.#name, ...result, tookMs: endedAt - startedAt })
      this.#ports.onRun(run, this.#streak.verdict !== verdict)
    })
  }
}
