import { sha256 } from '../../wire/hash.ts'
import type { HashedWrites } from '../../wire/writes.ts'
import { BlockBuilder, viewOf, type Block } from './blocks.ts'

/** Stands in for the blocks of an owner without entries, so that the loop in `with` runs once and adds the first writes. */
const NO_BLOCK: Block = { firstRef: 0, refs: [], leaves: '', hash: '' }

/**
 * The hashes of one owner's live entries, and their digest. PROTOCOL.md, section 4, specifies it.
 *
 * The leaves themselves say where a block ends. So a write changes the hash of one block only, or of two if it adds or
 * removes an end. An owner could choose entries that make a block very long. Then each of its writes costs as much as a
 * hash over all its leaves. Memory: about 45 bytes an entry.
 */
export class Leaves {
  static readonly none = new Leaves([])

  readonly #blocks: readonly Block[]

  private constructor(blocks: readonly Block[]) {
    this.#blocks = blocks
  }

  /** Digest of the live entries, hex. It is not kept, because the signed head has it, too. */
  get digest(): string {
    return sha256(this.#blocks.map(({ hash }) => hash).join('\n'), 'hex')
  }

  /** The leaves of a snapshot. */
  static of(snapshot: HashedWrites): Leaves {
    return Leaves.none.with(snapshot)
  }

  /** The leaves after a delta. Cost: a hash over the leaves of each block that has a write. */
  with({ writes, leaves }: HashedWrites): Leaves {
    if (writes.length === 0) return this
    const refs = writes.map(({ ref }) => ref)
    const order = refs.map((_, index) => index).sort((a, b) => (refs[a] ?? 0) - (refs[b] ?? 0))
    const blocks = this.#blocks.length === 0 ? [NO_BLOCK] : this.#blocks
    const builder = new BlockBuilder()
    const view = viewOf(leaves)
    let next = 0
    let passed = 0
    for (const block of blocks) {
      const end = ++passed < blocks.length ? (blocks[passed]?.firstRef ?? 0) : Infinity
      const first = next
      let at = 0
      for (; next < order.length; next++) {
        const index = order[next] ?? 0
        const ref = refs[index] ?? 0
        if (ref >= end) break
        at = addBefore(builder, block, at, ref)
        if (writes[index]?.kind === 'put') builder.add(ref, view, index)
      }
      if (next === first) builder.addWhole(block)
      else builder.addPart(block, at, block.refs.length)
    }
    return new Leaves(builder.finish())
  }
}

/** Adds the leaves from the index `start` up to a ref. Returns the index after that ref. */
function addBefore(builder: BlockBuilder, block: Block, start: number, ref: number): number {
  const { refs } = block
  let at = start
  while (at < refs.length && (refs[at] ?? 0) < ref) at++
  builder.addPart(block, start, at)
  return at < refs.length && refs[at] === ref ? at + 1 : at
}
