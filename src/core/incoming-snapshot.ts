import type { Entry, NodeId, Write } from './frame.ts'

/**
 * Builds the entries of a snapshot while its parts arrive. So little work is left for the turn of the event loop in which
 * the replica applies it. Nobody sees the entries before that (J5).
 */
export class IncomingSnapshot<V> {
  readonly #node: NodeId
  readonly #incarnation: number
  readonly #entries = new Map<number, Entry<V>>()

  constructor(node: NodeId, incarnation: number) {
    this.#node = node
    this.#incarnation = incarnation
  }

  /** All entries so far, by ref, in the order of the writes. */
  get entries(): Map<number, Entry<V>> {
    return this.#entries
  }

  /** Adds the writes of the next part. */
  add(writes: readonly Write<V>[]): void {
    for (const write of writes) {
      if (write.kind === 'remove') continue
      const { ref, version, topic, key, meta } = write
      this.#entries.set(ref, {
        node: this.#node,
        incarnation: this.#incarnation,
        ref,
        version,
        topic,
        key,
        meta,
      })
    }
  }
}
