/** A map that forgets the entries that were set longest ago, when it has more than its limit. */
export class BoundedMap<Key, Value> extends Map<Key, Value> {
  readonly #limit: () => number

  /** @param limit - a function, if it changes */
  constructor(limit: number | (() => number)) {
    super()
    this.#limit = typeof limit === 'number' ? () => limit : limit
  }

  /** The entry becomes the newest one, also if its key was there. */
  override set(key: Key, value: Value): this {
    this.delete(key)
    super.set(key, value)
    for (const oldest of this.size > this.#limit() ? this.keys() : []) {
      this.delete(oldest)
      if (this.size <= this.#limit()) break
    }
    return this
  }
}
