import type { CallOutcome } from '../api/lookups.ts'

/** Further services are counted together, as `other`, until they get the place of one that is gone. */
const MAX_COUNTED_SERVICES = 1_024

export type Outcomes = Record<CallOutcome | 'serverErrors', number>

/** The reported results of calls since the start, for the metrics. */
export class OutcomeCounts {
  readonly byService = new Map<string, Outcomes>()
  readonly #isGone: ((service: string) => boolean) | undefined

  constructor(isGone: ((service: string) => boolean) | undefined) {
    this.#isGone = isGone
  }

  of(service: string): Outcomes {
    const known = this.byService.get(service)
    if (known !== undefined) return known
    if (this.byService.size >= MAX_COUNTED_SERVICES && service !== 'other' && !this.#dropGone())
      return this.of('other')
    const outcomes = { ok: 0, error: 0, serverErrors: 0 }
    this.byService.set(service, outcomes)
    return outcomes
  }

  /** Looks at one service each time, so that a call stays cheap while all of them live. */
  #dropGone(): boolean {
    const [oldest] = this.byService
    if (oldest === undefined) return false
    const [service, outcomes] = oldest
    this.byService.delete(service)
    if (service !== 'other' && this.#isGone?.(service) === true) return true
    this.byService.set(service, outcomes)
    return false
  }
}
