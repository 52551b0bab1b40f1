/** A smaller `Map` is rebuilt so often that its deleted keys do not matter. */
const SMALL = 256
/** A large one keeps one vacant key for so many keys. */
const KEYS_PER_VACANCY = 16

/**
 * A map for keys that leave and return, such as users, rooms and services.
 *
 * V8 keeps each deletion in the chain of its key until it rebuilds the table. So a key that keeps returning to a large
 * `Map` costs as much as a walk over it. Here a key stays vacant for a while, and keeps its place if it returns.
 */
export class ChurnMap<Key, Value extends object | string | number | true> {
  readonly #map = new Map<Key, Value | undefined>()
  /** Some of them may have returned. */
  #vacated: Set<Key> | undefined
  #vacancies = 0

  get size(): number {
    return this.#map.size - this.#vacancies
  }

  get(key: Key): Value | undefined {
    return this.#map.get(key)
  }

  has(key: Key): boolean {
    return this.#map.get(key) !== undefined
  }

  set(key: Key, value: Value): this {
    if (this.#vacated?.has(key) === true && !this.has(key)) this.#vacancies--
    this.#map.set(key, value)
    return this
  }

  delete(key: Key): boolean {
    if (this.#map.size < SMALL) return this.#map.delete(key)
    if (!this.has(key)) return false
    this.#map.set(key, undefined)
    this.#vacancies++
    const vacated = (this.#vacated ??= new Set()).add(key)
    if (vacated.size * KEYS_PER_VACANCY > this.#map.size) {
      for (const each of vacated) if (!this.has(each)) this.#map.delete(each)
      this.#forgetVacancies()
    }
    return true
  }

  clear(): void {
    this.#map.clear()
    this.#forgetVacancies()
  }

  keys(): Key[] {
    const keys = [...this.#map.keys()]
    return this.#vacancies === 0 ? keys : keys.filter((key) => this.has(key))
  }

  values(): Value[] {
    const values = [...this.#map.values()]
    return this.#vacancies === 0 ? (values as Value[]) : values.filter((value) => value !== undefined)
  }

  #forgetVacancies(): void {
    this.#vacated = undefined
    this.#vacancies = 0
  }
}
