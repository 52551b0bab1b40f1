import type { Random } from '../../tracker/ports.ts'
import type { LookupHit } from '../api/lookups.ts'
import type { Balancer } from './balancer.ts'
import { SmoothTurns } from './smooth-turns.ts'
import { inUnits, sum, weightsOf } from './weights.ts'

/**
 * Chooses in proportion to the weights, evenly spread (see `SmoothTurns`). When the list changes, remaining instances
 * keep their position in the order, and new ones start in the middle. So a change of one weight neither starves nor
 * floods an instance.
 */
export class Weighted implements Balancer {
  readonly #random: Random
  #hits: readonly LookupHit[] = []
  #turns: SmoothTurns | undefined

  constructor(random: Random) {
    this.#random = random
  }

  pick(hits: readonly LookupHit[]): number {
    if (this.#turns === undefined || hits !== this.#hits) this.#turns = this.#take(hits)
    return this.#turns.next()
  }

  #take(hits: readonly LookupHit[]): SmoothTurns {
    const before = this.#gainsById()
    const standings = hits.map(({ service }) => before.get(service.id))
    const kept = standings.filter((standing) => standing !== undefined)
    const middle = kept.length === 0 ? 0 : sum(kept) / kept.length
    const isFirst = before.size === 0
    const weights = inUnits(weightsOf(hits))
    const total = sum(weights)
    // Random whole numbers, so that many callers with few calls each start at different instances.
    const gains = Float64Array.from(standings, (standing = isFirst ? this.#random.next() : middle) =>
      Math.round((standing - middle) * total),
    )
    this.#hits = hits
    return new SmoothTurns(weights, gains)
  }

  /** Present gains by instance id. */
  #gainsById(): Map<string, number> {
    const standings = this.#turns?.standings() ?? []
    return new Map(this.#hits.map(({ service }, at) => [service.id, standings[at] ?? 0]))
  }
}
