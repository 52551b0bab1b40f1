import { LEAF_BYTES, sha256 } from '../../wire/hash.ts'

/** A leaf ends a block if its first byte is below this: one leaf in 64. */
const BLOCK_END = 4

/** Leaves of consecutive entries. Only the last leaf can have a first byte below `BLOCK_END`. */
export interface Block {
  /** The first of `refs`. A search through all blocks is faster if it need not read their lists. */
  readonly firstRef: number
  /** Rising. */
  readonly refs: readonly number[]
  /** One character for each byte. A short typed array takes three times as much memory. */
  readonly leaves: string
  /** Hash of all its leaves, hex. */
  readonly hash: string
}

/** All builders use it in turn, because a new buffer for each block costs more than its hash. Few blocks are longer. */
const SHARED = Buffer.alloc(1_024 * LEAF_BYTES)

export const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length)

/** Cuts leaves into blocks. They must come in the order of their refs. Finish one builder before the next one begins. */
export class BlockBuilder {
  readonly #blocks: Block[] = []
  /** The first `#count` of both belong to the open block. */
  #leaves = SHARED
  readonly #refs: number[] = []
  #count = 0
  #view = viewOf(SHARED)

  /** Adds the leaf with this index. */
  add(ref: number, leaves: DataView, index: number): void {
    this.#roomFor(1)
    const from = index * LEAF_BYTES
    const to = this.#count * LEAF_BYTES
    // Copying in a loop is faster than creating the view of the leaf that `set` would need.
    for (let at = 0; at < LEAF_BYTES; at += 4) this.#view.setInt32(to + at, leaves.getInt32(from + at))
    this.#refs[this.#count++] = ref
    this.#cutAtEnd()
  }

  /** Adds the leaves of a block from the index `start` to before `end`. */
  addPart({ refs, leaves }: Block, start: number, end: number): void {
    if (start === end) return
    const part = leaves.slice(start * LEAF_BYTES, end * LEAF_BYTES)
    this.#roomFor(end - start).write(part, this.#count * LEAF_BYTES, 'latin1')
    const open = this.#refs
    let count = this.#count
    for (let at = start; at < end; at++) open[count++] = refs[at] ?? 0
    this.#count = count
    this.#cutAtEnd()
  }

  /** Adds an unchanged block. It keeps its hash, unless the leaf that ended the block before was changed or removed, so that the two merge. */
  addWhole(block: Block): void {
    if (this.#count === 0) this.#blocks.push(block)
    else this.addPart(block, 0, block.refs.length)
  }

  finish(): Block[] {
    if (this.#count > 0) this.#cut()
    // A copy has the exact length, which saves memory. An array that grew by `push` has 16 or more spare slots.
    return this.#blocks.slice()
  }

  #roomFor(more: number): Buffer {
    const bytes = (this.#count + more) * LEAF_BYTES
    if (bytes <= this.#leaves.length) return this.#leaves
    this.#leaves = Buffer.concat([this.#leaves], 2 * bytes)
    this.#view = viewOf(this.#leaves)
    return this.#leaves
  }

  #cutAtEnd(): void {
    if ((this.#leaves[(this.#count - 1) * LEAF_BYTES] ?? 0) < BLOCK_END) this.#cut()
  }

  #cut(): void {
    const leaves = this.#leaves.subarray(0, this.#count * LEAF_BYTES)
    this.#blocks.push({
      firstRef: this.#refs[0] ?? 0,
      refs: this.#refs.slice(0, this.#count),
      leaves: leaves.toString('latin1'),
      hash: sha256(leaves, 'hex'),
    })
    this.#count = 0
  }
}
