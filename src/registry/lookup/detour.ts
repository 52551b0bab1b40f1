import type { Random } from '../../base/time/clock.ts'
import type { LookupHit } from '../api/lookups.ts'
import type { Balancer, Edited } from '../balance/balancer.ts'
import type { CallTracker } from '../balance/call-tracker.ts'
import { createBalancer } from '../balance/create-balancer.ts'
import { Shifted } from '../balance/shifted.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import { Answer } from './answer.ts'
import type { Query } from './query.ts'

/**
 * Chooses as a lookup would if the instances with a reduced share were paused. So a lower version or another zone takes their
 * calls by the usual rules. It keeps its answer while the same instances are reduced, so a call costs no pass over the service.
 */
export class Detour {
  readonly #query: Query
  readonly #index: ServiceIndex
  readonly #calls: CallTracker
  readonly #balancer: Balancer
  readonly #shifted: Shifted
  #reduced: ReadonlySet<string> | undefined
  #answer: Answer | undefined

  constructor(query: Query, index: ServiceIndex, random: Random, calls: CallTracker) {
    this.#query = { ...query, stale: 'fail-closed' }
    this.#index = index
    this.#calls = calls
    this.#balancer = createBalancer(query.balance, random, calls)
    this.#shifted = new Shifted(query.balance, random, calls)
  }

  /** It has reduced or paused instances only if no other one matches. */
  answerWithout(reduced: ReadonlySet<string>): Answer {
    if (this.#answer === undefined || reduced !== this.#reduced) {
      const isOutlier = (id: string): boolean => reduced.has(id) || this.#calls.paused.isOutlier(id)
      this.#answer = new Answer(this.#query, this.#index, { outliers: reduced.size, isOutlier })
      this.#reduced = reduced
    }
    if (this.#answer.refresh(this.#edited) && this.#answer.parts.length > 1)
      this.#shifted.over(this.#answer.parts)
    return this.#answer
  }

  pick(instead: LookupHit, reduced: ReadonlySet<string>, key: string): LookupHit | undefined {
    const { parts } = this.answerWithout(reduced)
    // Under a lever `shift`, the call stays in the part of the instance that was chosen first, so that the percentages
    // hold.
    if (parts.length > 1) return this.#shifted.pickBeside(instead, key)
    const hits = parts[0]?.items
    return hits?.at(this.#balancer.pick(hits, key))
  }

  readonly #edited: Edited = (...edit) => {
    this.#balancer.edited?.(...edit)
    this.#shifted.edited(...edit)
  }
}
