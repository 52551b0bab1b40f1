import type { Random } from '../base/time/clock.ts'

const rotateLeft = (x: number, by: number): number => (x << by) | (x >>> (32 - by))

/** FNV-1a over UTF-16 units, then the finaliser of MurmurHash3, so that similar labels give unrelated seeds. */
function hash(text: string): number {
  let h = 0x811c9dc5
  for (let index = 0; index < text.length; index += 1) h = Math.imul(h ^ text.charCodeAt(index), 0x01000193)
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b)
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35)
  return (h ^ (h >>> 16)) >>> 0
}

/** Four unsigned 32-bit words. At least one is not zero. */
export type RandomState = readonly [number, number, number, number]

/**
 * A random number generator with a seed. The same seed gives the same numbers on every machine. Not for secrets.
 *
 * The algorithm is xoshiro128** 1.1 by Blackman and Vigna (https://prng.di.unimi.it/xoshiro128starstar.c).
 */
export class SeededRandom implements Random {
  readonly seed: number | string
  #a: number
  #b: number
  #c: number
  #d: number

  /** `state` replaces the state that is derived from the seed. Tests use it for the reference vectors. */
  constructor(seed: number | string, state?: RandomState) {
    this.seed = seed
    const words = state ?? ([0, 1, 2, 3].map((word) => hash(`${seed}/${word}`)) as unknown as RandomState)
    ;[this.#a, this.#b, this.#c, this.#d] = words
    // xoshiro never leaves the state in which all words are zero.
    if ((this.#a | this.#b | this.#c | this.#d) === 0) this.#a = 1
  }

  /** Returns an unsigned 32-bit integer. */
  uint32(): number {
    const result = Math.imul(rotateLeft(Math.imul(this.#b, 5), 7), 9) >>> 0
    const shifted = this.#b << 9
    this.#c ^= this.#a
    this.#d ^= this.#b
    this.#b ^= this.#c
    this.#a ^= this.#d
    this.#c ^= shifted
    this.#d = rotateLeft(this.#d, 11)
    return result
  }

  next(): number {
    return this.uint32() / 0x1_0000_0000
  }

  /** Returns a uniformly distributed number in [min, max). */
  between(min: number, max: number): number {
    return min + this.next() * (max - min)
  }

  /** Returns true with this probability. Always uses one number, so a new probability does not change later results. */
  chance(probability: number): boolean {
    return this.next() < probability
  }

  /** Returns one of these values. Throws a `RangeError` if there is none. */
  pick<T>(choices: readonly T[]): T {
    const index = Math.floor(this.next() * choices.length)
    if (index >= choices.length) throw new RangeError('nothing to pick from')
    return choices[index] as T
  }

  /**
   * Returns an independent generator for one purpose. The same label always gives the same numbers, and using it does
   * not change the numbers of this generator.
   */
  fork(label: string): SeededRandom {
    return new SeededRandom(`${this.seed}/${label}`)
  }
}
