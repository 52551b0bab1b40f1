import type { Clock, Timer } from '../../base/time/clock.ts'
import type { ProblemDetails } from './logger.ts'

/** Times between two lines about one cause, ms. The last one repeats. */
const DISTANCES_MS = [60_000, 600_000, 3_600_000] as const

/** Most causes of one kind that are logged at the same time. For all further ones, a single line says that there are more. */
export const MAX_CAUSES = 32

export interface Warning {
  /** The kind of warning. There is a small, fixed number of kinds. */
  readonly kind: string
  /** Where it happened. Together with `kind` it identifies the cause. */
  readonly where: string
  readonly text: () => string
  readonly details?: ProblemDetails
  /** Whether the cause still exists, although nothing reports it again. Default: no. */
  readonly goesOn?: (() => boolean) | undefined
}

interface Cause {
  warning: Warning
  /** When the cause began, ms on the clock. */
  since: number
  reportedAt: number
  /** Lines logged so far. Their number selects the wait before the next line from `DISTANCES_MS`. */
  lines: number
  /** Reports since the last line. */
  repeats: number
  /** Nothing happened since the last line. The next report is logged at once. */
  isQuiet: boolean
  timer: Timer | undefined
}

/**
 * Logs each cause at once, and then at growing intervals while it goes on: after 1 min, 10 min and each hour. A cause that returns after
 * a quiet interval is logged at once too, but its intervals continue to grow. After a second quiet interval it is forgotten.
 */
export class RepeatedWarnings {
  readonly #clock: Clock
  readonly #write: (line: string, details?: ProblemDetails) => void
  readonly #kinds = new Map<string, Map<string, Cause>>()

  constructor(clock: Clock, write: (line: string, details?: ProblemDetails) => void) {
    this.#clock = clock
    this.#write = write
  }

  /** Number of causes in memory. */
  get size(): number {
    let size = 0
    for (const causes of this.#kinds.values()) size += causes.size
    return size
  }

  warn(warning: Warning): void {
    const { kind, where } = warning
    const causes = this.#kinds.get(kind) ?? new Map<string, Cause>()
    this.#kinds.set(kind, causes)
    const known = causes.get(where)
    if (known !== undefined) {
      known.warning = warning
      known.reportedAt = this.#clock.now()
      if (known.isQuiet) this.#begin(known)
      else known.repeats++
      return
    }
    if (causes.size >= MAX_CAUSES && !this.#dropStale(causes)) {
      this.warn({
        kind: 'more',
        where: kind,
        text: () =>
          `there are more than ${MAX_CAUSES} warnings of the kind ${kind}: the others are not logged`,
      })
      return
    }
    const cause: Cause = {
      warning,
      since: 0,
      reportedAt: this.#clock.now(),
      lines: 0,
      repeats: 0,
      isQuiet: false,
      timer: undefined,
    }
    causes.set(where, cause)
    this.#begin(cause)
  }

  /** Forgets all causes. */
  stop(): void {
    for (const causes of this.#kinds.values()) for (const { timer } of causes.values()) timer?.cancel()
    this.#kinds.clear()
  }

  /**
   * Forgets one cause that was not reported for a minute, such as the address of a dead node. Otherwise old causes would fill
   * `MAX_CAUSES`, and a new one would not be logged.
   */
  #dropStale(causes: Map<string, Cause>): boolean {
    const stale = [...causes.values()].find(
      ({ reportedAt }) => this.#clock.now() - reportedAt >= DISTANCES_MS[0],
    )
    stale?.timer?.cancel()
    return stale !== undefined && causes.delete(stale.warning.where)
  }

  #begin(cause: Cause): void {
    cause.since = this.#clock.now()
    cause.isQuiet = false
    this.#log(cause, '')
  }

  #log(cause: Cause, suffix: string): void {
    cause.timer?.cancel()
    const distance = distanceAfter(cause.lines)
    cause.lines++
    cause.repeats = 0
    cause.timer = this.#clock.setTimer(() => this.#check(cause, distance), distance)
    this.#write(`${cause.warning.text()}${suffix}`, cause.warning.details)
  }

  /** `distance` has passed since the last line. */
  #check(cause: Cause, distance: number): void {
    const { warning, repeats, since, lines } = cause
    if (repeats > 0) {
      const times = repeats === 1 ? 'once more' : `${repeats} more times`
      this.#log(cause, ` (${times} in the last ${inMinutes(distance)})`)
    } else if (warning.goesOn?.() === true) {
      this.#log(cause, ` (still so after ${inMinutes(this.#clock.now() - since)})`)
    } else {
      cause.isQuiet = true
      const forget = (): void => void this.#kinds.get(warning.kind)?.delete(warning.where)
      cause.timer = this.#clock.setTimer(forget, distanceAfter(lines))
    }
  }
}

const distanceAfter = (lines: number): number => DISTANCES_MS[lines] ?? DISTANCES_MS[2]

const inMinutes = (ms: number): string => `${Math.round(ms / 60_000)} min`
