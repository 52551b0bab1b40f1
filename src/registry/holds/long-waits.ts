import { ChurnMap } from '../../base/churn-map.ts'
import { outsideRequests } from '../../base/context.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import { inBackground } from '../../base/time/system.ts'
import { printValue } from '../../base/validation.ts'
import type { RegistryLog } from '../observers/registry-log.ts'

interface LongWaitsParts {
  readonly clock: Clock
  readonly log: Pick<RegistryLog, 'holdWaits'>
}

const LONG_MS = 10_000
/** The least time between two passes over the waits, ms. */
const STEP_MS = 1_000

interface Wait {
  readonly key: string
  readonly cause: string
  /** When to log it. Infinity afterwards. */
  dueAt: number
}

/** Logs the keys of one service whose requests have waited for a long time. */
export class LongWaits {
  readonly #parts: LongWaitsParts
  readonly #name: string
  readonly #byKey = new ChurnMap<string, Wait>()
  #timer: Timer | undefined

  constructor(parts: LongWaitsParts, name: string) {
    this.#parts = parts
    this.#name = name
  }

  /** @param cause - undefined if nobody waits for the key, or if the wait is normal */
  note(key: string, cause: string | undefined): void {
    const before = this.#byKey.get(key)
    if (cause === before?.cause) return
    if (cause === undefined) this.#byKey.delete(key)
    else {
      // A new cause keeps the deadline. But if the wait was logged already, the new cause gets the full time again, because it may be only a
      // handover that ends in a moment.
      const dueAt = Math.min(before?.dueAt ?? Infinity, this.#parts.clock.now() + LONG_MS)
      this.#byKey.set(key, { key, cause, dueAt })
      this.#timer ??= this.#logIn(LONG_MS)
    }
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #logIn(ms: number): Timer {
    return outsideRequests(() => inBackground(this.#parts.clock).setTimer(() => this.#log(), ms))
  }

  #log(): void {
    const { clock, log } = this.#parts
    const [now, waits] = [clock.now(), this.#byKey.values()]
    const due = waits.filter(({ dueAt }) => dueAt <= now)
    for (const wait of due) wait.dueAt = Infinity
    const nextAt = waits.reduce((least, { dueAt }) => Math.min(least, dueAt), Infinity)
    this.#timer = nextAt < Infinity ? this.#logIn(Math.max(STEP_MS, Math.ceil(nextAt - now))) : undefined
    for (const [cause, [first, ...others]] of Map.groupBy(due, (wait) => wait.cause)) {
      const more = others.length === 0 ? '' : ` (and ${others.length} more)`
      const what = `hold has waited ${LONG_MS / 1_000} s for the key ${printValue(first?.key)}${more}`
      const goesOn = (): boolean =>
        this.#byKey.values().some((wait) => wait.cause === cause && wait.dueAt === Infinity)
      log.holdWaits(this.#name, cause, what, goesOn)
    }
  }
}
