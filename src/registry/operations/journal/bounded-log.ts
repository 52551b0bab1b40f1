/** An item of a `BoundedLog`. */
export interface Sized {
  /** The memory that the item keeps alive, as an estimate. */
  readonly bytes: number
}

/** The newest items that fit into a number of bytes. An item that is too large alone pushes out all, and itself. */
export class BoundedLog<Item extends Sized> {
  readonly #maxBytes: number
  readonly #dropped: (item: Item) => void
  /** Places before `#first` are empty. */
  #items: (Item | undefined)[] = []
  #first = 0
  #bytes = 0

  /** @param dropped - called for each item that is pushed out, the oldest first */
  constructor(maxBytes: number, dropped: (item: Item) => void = () => undefined) {
    this.#maxBytes = maxBytes
    this.#dropped = dropped
  }

  /** Cost: O(1) on average. */
  add(item: Item): void {
    this.#items.push(item)
    this.#bytes += item.bytes
    while (this.#bytes > this.#maxBytes) {
      const oldest = this.#items[this.#first]
      if (oldest === undefined) break
      this.#items[this.#first++] = undefined
      this.#bytes -= oldest.bytes
      this.#dropped(oldest)
    }
    // Not `shift`, which moves all items of a large array each time.
    if (2 * this.#first <= this.#items.length) return
    this.#items = this.#items.slice(this.#first)
    this.#first = 0
  }

  /** A new list, oldest first. */
  list(): Item[] {
    return this.#items.filter((item) => item !== undefined)
  }

  clear(): void {
    this.#items = []
    this.#first = 0
    this.#bytes = 0
  }
}
