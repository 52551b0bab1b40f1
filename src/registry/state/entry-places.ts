import type { NodeId } from '../../core/frame.ts'
import type { ServiceEntry } from '../definition/instance.ts'

/** To build the table takes about as long as so many searches. */
const SEARCHES_BEFORE_TABLE = 16

/** Finds entries in a list in which none moves. It builds a table only when that pays, because a table takes memory. */
export class EntryPlaces {
  readonly #entries: readonly (ServiceEntry | undefined)[]
  #table: Map<NodeId, Map<number, number>> | undefined
  #searches = 0
  /** The table has the entries before this index. */
  #listed = 0

  /** @param entries - may grow at its end, and get holes */
  constructor(entries: readonly (ServiceEntry | undefined)[]) {
    this.#entries = entries
  }

  /** The index of the entry. If there is none, the list has nothing at the result. */
  find(node: NodeId, ref: number): number {
    if (++this.#searches <= SEARCHES_BEFORE_TABLE)
      return this.#entries.findIndex((entry) => entry?.ref === ref && entry.node === node)
    const table = (this.#table ??= new Map<NodeId, Map<number, number>>())
    for (; this.#listed < this.#entries.length; this.#listed++) {
      const entry = this.#entries[this.#listed]
      if (entry !== undefined)
        table.set(
          entry.node,
          (table.get(entry.node) ?? new Map<number, number>()).set(entry.ref, this.#listed),
        )
    }
    return table.get(node)?.get(ref) ?? -1
  }
}
