import type { Write } from '../../core/frame.ts'
import { firstAbove } from '../../core/join.ts'
import { allocateLeaves, LEAF_BYTES, sha256 } from '../../wire/hash.ts'
import { textOf } from '../../wire/signed-head.ts'
import type { HashedWrites } from '../../wire/writes.ts'

/** A leaf ends a block if its first byte is below this: one leaf in 64. */
const BLOCK_END = 4

/** Leaves of consecutive entries. */
interface Run {
  /** Rising. */
  readonly refs: readonly number[]
  readonly leaves: Uint8Array
}

/** A run as it is kept. Most owners have a few entries only. */
interface Block {
  /** The first of `refs`. A search through all blocks is faster if it need not read their lists. */
  readonly firstRef: number
  readonly refs: readonly number[]
  /** One character for each byte. A short typed array takes three times as much memory. */
  readonly leaves: string
  /** Hash of all its leaves, hex. */
  readonly hash: string
}

interface LeafWrite {
  readonly ref: number
  /** Where the leaf of this write begins in `leaves`. -1 for a removal. */
  readonly start: number
  readonly leaves: Uint8Array
}

const NO_LEAVES: Run = { refs: [], leaves: new Uint8Array() }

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
    // A copy has the exact length. An array that grew has 16 more places.
    this.#blocks = blocks.slice()
  }

  /** Digest of the live entries, hex. It is not kept, because the signed head has it, too. */
  get digest(): string {
    return sha256(this.#blocks.map(({ hash }) => hash).join('\n'), 'hex')
  }

  /** The leaves of a snapshot. */
  static of(snapshot: HashedWrites): Leaves {
    const { writes, leaves } = snapshot
    const run = isInOrder(writes)
      ? { refs: writes.map(({ ref }) => ref), leaves }
      : merge(NO_LEAVES, leafWrites(snapshot))
    const blocks: Block[] = []
    close(cut(run, blocks), blocks)
    return new Leaves(blocks)
  }

  /** The leaves after a delta. Cost: a hash over the leaves of each block that has a write. */
  with(delta: HashedWrites): Leaves {
    const writes = leafWrites(delta)
    const blocks: Block[] = []
    /** Leaves after the last end of a block. */
    let open = NO_LEAVES
    let next = 0
    let index = 0
    for (const block of this.#blocks) {
      const first = next
      const end = ++index < this.#blocks.length ? (this.#blocks[index]?.firstRef ?? 0) : Infinity
      while (next < writes.length && (writes[next]?.ref ?? 0) < end) next++
      if (next === first && open.refs.length === 0) blocks.push(block)
      else open = cut(merge(concat(open, runOf(block)), writes.slice(first, next)), blocks)
    }
    close(cut(merge(open, writes.slice(next)), blocks), blocks)
    return new Leaves(blocks)
  }
}

/** The writes with their leaves, in the order of their refs. */
function leafWrites({ writes, leaves }: HashedWrites): LeafWrite[] {
  const all = writes.map(({ kind, ref }, index) => ({
    ref,
    start: kind === 'put' ? index * LEAF_BYTES : -1,
    leaves,
  }))
  return isInOrder(writes) ? all : all.sort((a, b) => a.ref - b.ref)
}

const isInOrder = (writes: readonly Write<unknown>[]): boolean =>
  writes.every(({ ref }, index) => index === 0 || ref > (writes[index - 1]?.ref ?? 0))

/** Moves whole blocks from the start of a run to `blocks`. Returns the leaves after the last end of a block. */
function cut({ refs, leaves }: Run, blocks: Block[]): Run {
  let start = 0
  for (let at = 0; at < refs.length; at++) {
    if ((leaves[at * LEAF_BYTES] ?? 0) >= BLOCK_END) continue
    blocks.push(
      blockOf({
        refs: refs.slice(start, at + 1),
        leaves: leaves.subarray(start * LEAF_BYTES, (at + 1) * LEAF_BYTES),
      }),
    )
    start = at + 1
  }
  return { refs: refs.slice(start), leaves: leaves.subarray(start * LEAF_BYTES) }
}

/** Makes the last block of what is left. */
function close(open: Run, blocks: Block[]): void {
  if (open.refs.length > 0) blocks.push(blockOf(open))
}

const blockOf = ({ refs, leaves }: Run): Block => ({
  firstRef: refs[0] ?? 0,
  refs,
  leaves: textOf(leaves, 'binary'),
  hash: sha256(leaves, 'hex'),
})

const runOf = ({ refs, leaves }: Block): Run => ({ refs, leaves: Buffer.from(leaves, 'binary') })

function concat(a: Run, b: Run): Run {
  if (a.refs.length === 0) return b
  const leaves = allocateLeaves(a.refs.length + b.refs.length)
  leaves.set(a.leaves)
  leaves.set(b.leaves, a.leaves.length)
  return { refs: [...a.refs, ...b.refs], leaves }
}

/** Applies writes to a run. Both are in the order of their refs. Cost: one copy of the run. */
function merge(run: Run, writes: readonly LeafWrite[]): Run {
  if (writes.length === 0) return run
  const refs: number[] = []
  const leaves = allocateLeaves(run.refs.length + writes.length)
  let next = 0
  const keepUntil = (end: number): void => {
    if (end === next) return
    leaves.set(run.leaves.subarray(next * LEAF_BYTES, end * LEAF_BYTES), refs.length * LEAF_BYTES)
    for (; next < end; next++) refs.push(run.refs[next] ?? 0)
  }
  for (const { ref, start, leaves: source } of writes) {
    if (next < run.refs.length) {
      keepUntil(firstAbove(run.refs.length, (index) => run.refs[index] ?? 0, ref - 1))
      if (run.refs[next] === ref) next++
    }
    if (start < 0) continue
    // A view of the leaf, for `set`, takes longer to make than this loop takes.
    for (let at = 0; at < LEAF_BYTES; at++) leaves[refs.length * LEAF_BYTES + at] = source[start + at] ?? 0
    refs.push(ref)
  }
  keepUntil(run.refs.length)
  return { refs, leaves: leaves.subarray(0, refs.length * LEAF_BYTES) }
}
