/** First in, first out, at amortised O(1). `shift` of a long array moves all its items each time. */
export class Queue<Item> {
  /** The newest item is last. */
  #back: Item[] = []
  /** The oldest item is last. */
  #front: Item[] = []

  get length(): number {
    return this.#front.length + this.#back.length
  }

  /** The oldest item. */
  get first(): Item | undefined {
    return this.#front.length > 0 ? this.#front.at(-1) : this.#back[0]
  }

  push(item: Item): void {
    this.#back.push(item)
  }

  /** Removes the oldest item, and returns it. */
  shift(): Item | undefined {
    if (this.#front.length === 0 && this.#back.length > 0) {
      this.#front = this.#back.reverse()
      this.#back = []
    }
    return this.#front.pop()
  }

  clear(): void {
    this.#front = []
    this.#back = []
  }
}
