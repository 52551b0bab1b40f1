/** A longer block is split in two. */
const MAX_BLOCK = 1_024

/** What arrays and `BlockList` have in common. */
export interface List<Item> {
  readonly length: number
  at(index: number): Item | undefined
  map<Result>(convert: (item: Item) => Result): Result[]
}

interface Block<Item> {
  /** Index of its first item in the list. */
  start: number
  readonly items: Item[]
}

/** A list in which an edit moves the items of one block only. In a long array, it would move all later ones. */
export class BlockList<Item> implements List<Item> {
  /** The items of the first block. Most lists have no other, and lookups must reach them fast. */
  readonly #first: Item[] = []
  /** Only the first can be empty. */
  readonly #blocks: Block<Item>[] = [{ start: 0, items: this.#first }]
  #length = 0

  get length(): number {
    return this.#length
  }

  /** The index must not be negative. */
  at(index: number): Item | undefined {
    if (index < this.#first.length) return this.#first[index]
    const block = this.#blocks[this.#placeOf(index)]
    return block?.items[index - block.start]
  }

  map<Result>(convert: (item: Item) => Result): Result[] {
    return this.#first.concat(...this.#blocks.slice(1).map(({ items }) => items)).map(convert)
  }

  push(item: Item): void {
    const last = this.#blocks.at(-1)?.items ?? this.#first
    if (last.length < MAX_BLOCK) last.push(item)
    else this.#blocks.push({ start: this.#length, items: [item] })
    this.#length++
  }

  /** See the function `splice`. */
  splice(index: number, removes: boolean, added: Item | undefined): void {
    const blocks = this.#blocks
    const place = this.#placeOf(index)
    const { start, items } = blocks[place] as Block<Item>
    const growth = Number(added !== undefined) - Number(removes)
    splice(items, index - start, removes, added)
    if (growth === 0) return
    this.#length += growth
    for (let at = place + 1; at < blocks.length; at++) (blocks[at] as Block<Item>).start += growth
    if (items.length === 0 && place > 0) blocks.splice(place, 1)
    else if (items.length > MAX_BLOCK)
      blocks.splice(place + 1, 0, { start: start + MAX_BLOCK / 2, items: items.splice(MAX_BLOCK / 2) })
  }

  /** The last block that starts at the index or before it. */
  #placeOf(index: number): number {
    let low = 0
    let high = this.#blocks.length - 1
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if ((this.#blocks[middle]?.start ?? 0) > index) high = middle - 1
      else low = middle
    }
    return low
  }
}

/** Removes the item at an index, adds one there, or replaces it. */
export function splice<Item>(items: Item[], at: number, removes: boolean, added: Item | undefined): void {
  if (added === undefined) items.splice(at, 1)
  else if (removes) items[at] = added
  else items.splice(at, 0, added)
}
