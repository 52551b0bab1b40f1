/** A map that forgets the entries that were set longest ago, when it has more than its limit. */
export class BoundedMap<Key, Value> extends Map<Key, Value> {
  readonly #limit: () => number
  readonly #dropped: ((key: Key, value: Value) => void) | undefined

  /**
   * @param limit - a function, if it changes
   * @param dropped - called after the limit has pushed out an entry
   */
  constructor(limit: number | (() => number), dropped?: (key: Key, value: Value) => void) {
    super()
    this.#dropped = dropped
    this.#limit = typeof limit === 'number' ? () => limit : limit
  }

  /** The entry becomes the newest one, also if its key was there. */
  override set(key: Key, value: Value): this {
    this.delete(key)
    super.set(key, value)
    for (const [oldest, itsValue] of this.size > this.#limit() ? this : []) {
      this.delete(oldest)
      this.#dropped?.(oldest, itsValue)
      if (this.size <= this.#limit()) break
    }
    return this
  }

  // The inherited methods do not call `set`, so they would ignore the limit.

  override getOrInsert(key: Key, value: Value): Value {
    return this.getOrInsertComputed(key, () => value)
  }

  override getOrInsertComputed(key: Key, compute: (key: Key) => Value): Value {
    if (this.has(key)) return this.get(key) as Value
    const value = compute(key)
    this.set(key, value)
    return value
  }
}
