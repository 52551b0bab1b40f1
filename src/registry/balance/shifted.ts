import type { Random } from '../../base/time/clock.ts'
import type { Balance, LookupHit } from '../api/lookups.ts'
import type { Instance } from '../api/types.ts'
import { usesKey, type Balancer, type Edited, type Hits, type SharedHits } from './balancer.ts'
import type { CallTracker } from './call-tracker.ts'
import { createBalancer } from './create-balancer.ts'
import { GOLDEN_STEP, hashText } from './hash.ts'
import { Rendezvous } from './rendezvous.ts'

/**
 * With the seed of `Rendezvous`, the keys of one part would not spread evenly over its instances. So the part is chosen
 * with another one.
 */
const SEED = 0x5f3759df

/** Equal for the instances of one part. */
const shiftsOf = ({ levers = [] }: Partial<Pick<Instance, 'levers'>>): string =>
  levers.flatMap(({ id, shift }) => (shift === undefined ? [] : [id])).join()

/** Where a key goes by its hash alone. It agrees with `Shifted.pick`. Cost: one pass over the instances. */
export function hitOfKey(parts: readonly SharedHits[], key: string): LookupHit | undefined {
  const point = pointOf(key)
  let upTo = 0
  const hits = (parts.find(({ share }) => point < (upTo += share)) ?? parts.at(-1))?.items
  return hits?.at(new Rendezvous().pick(hits, key))
}

const pointOf = (key: string): number => hashText(key, SEED) / 2 ** 32

interface Section {
  readonly hits: Hits
  readonly balancer: Balancer
  /** Its share, plus those of the sections before it. */
  readonly upTo: number
}

/**
 * Chooses under a lever `shift`: first a part by its share, then an instance of it by the balance of the caller. With
 * `hash` and `owner`, the key chooses the part too, so a key stays with its instance.
 */
export class Shifted {
  readonly #create: () => Balancer
  readonly #isHashed: boolean
  #sections: readonly Section[] = []
  /** From 0 to 1. In an array, because V8 may allocate for a fraction in a field. */
  readonly #point: Float64Array

  constructor(balance: Balance, random: Random, calls: CallTracker) {
    this.#create = () => createBalancer(balance, random, calls)
    this.#isHashed = usesKey(balance)
    this.#point = Float64Array.of(random.next())
  }

  /** From now on, `pick` chooses from these parts. */
  over(parts: readonly SharedHits[]): this {
    let upTo = 0
    this.#sections = parts.map(({ items: hits, share }, at) => {
      const balancer = this.#sections[at]?.balancer ?? this.#create()
      // Rounding may leave the sum of all shares a little below 1, so the last part takes all that is left.
      upTo = at === parts.length - 1 ? Infinity : upTo + share
      return { hits, balancer, upTo }
    })
    return this
  }

  edited(...edit: Parameters<Edited>): void {
    for (const { balancer } of this.#sections) balancer.edited?.(...edit)
  }

  /** Chooses in the part to which this instance would belong. If there is no such part, it chooses as `pick`. */
  pickBeside({ service }: LookupHit, key: string): LookupHit | undefined {
    const own = shiftsOf(service)
    const section = this.#sections.find(({ hits }) => shiftsOf(hits.at(0)?.service ?? {}) === own)
    return section === undefined ? this.pick(key) : section.hits.at(section.balancer.pick(section.hits, key))
  }

  pick(key: string, avoided?: readonly string[]): LookupHit | undefined {
    let point = this.#isHashed ? pointOf(key) : (this.#point[0] ?? 0) + GOLDEN_STEP
    if (point >= 1) point -= 1
    this.#point[0] = point
    for (const section of this.#sections)
      if (point < section.upTo) return section.hits.at(section.balancer.pick(section.hits, key, avoided))
    return undefined
  }
}
