import type { NodeId, SignedHead, Write } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import { aboveLimit, invalid } from './check.ts'
import type { WireLimits } from './limits.ts'
import type { ChunkMessage } from './sync-message.ts'
import { UniqueRefs } from './unique-refs.ts'
import type { HashedFrame } from './writes.ts'

/** A complete frame, its owner, and the owner's head at its end. */
export interface AssembledFrame {
  readonly owner: NodeId
  readonly frame: HashedFrame
  readonly head: SignedHead
}

/**
 * Joins the chunks of one sync stream into frames, one owner after the other.
 *
 * A frame is returned only with its last chunk. So a broken stream leaves the replica unchanged (J1, J5).
 */
export class ChunkAssembler {
  readonly #limits: WireLimits
  #first: ChunkMessage | undefined
  #writes: Write<Json>[] = []
  #leaves: Uint8Array[] = []
  #refs = new UniqueRefs()
  #bytes = 0

  constructor(limits: WireLimits) {
    this.#limits = limits
  }

  /** True while the last chunk of a frame is missing. A stream must not end then. */
  get isPending(): boolean {
    return this.#first !== undefined
  }

  /**
   * Adds a chunk. Returns the frame when this was its last chunk, otherwise undefined.
   *
   * Throws `ROLLCALL_FRAME_INVALID` or `ROLLCALL_FRAME_LIMIT`, and drops the chunks collected so far.
   *
   * @param bytes - length of the encoded chunk message
   */
  add(chunk: ChunkMessage, bytes: number): AssembledFrame | undefined {
    try {
      this.#take(chunk, bytes)
    } catch (error) {
      this.drop()
      throw error
    }
    const { owner, incarnation, from, to, head } = chunk
    if (head === undefined) return undefined
    const [only] = this.#leaves
    const leaves = this.#leaves.length === 1 && only !== undefined ? only : Buffer.concat(this.#leaves)
    const frame = { incarnation, from, to, writes: this.#writes, leaves }
    this.drop()
    return { owner, frame, head }
  }

  /** The limit that the frame would exceed with a chunk of so many writes and bytes, in words. Undefined if there is none. */
  excessOf(writes: number, bytes: number): string | undefined {
    const { maxAssembledBytes, maxFrameWrites } = this.#limits
    if (this.#bytes + bytes > maxAssembledBytes) return `the frame has more than ${maxAssembledBytes} bytes`
    return this.#writes.length + writes > maxFrameWrites
      ? `the frame has more than ${maxFrameWrites} writes`
      : undefined
  }

  #take(chunk: ChunkMessage, bytes: number): void {
    const first = this.#first
    this.#first ??= chunk
    if (first !== undefined && !isSameFrame(first, chunk)) {
      throw invalid(`a chunk of ${chunk.owner} came before the last chunk of ${first.owner}`)
    }
    const excess = this.excessOf(chunk.writes.length, bytes)
    if (excess !== undefined) throw aboveLimit(excess)
    this.#bytes += bytes
    // Otherwise a peer could send empty chunks without end.
    if (chunk.writes.length === 0 && chunk.head === undefined)
      throw invalid('only the last chunk may be empty')

    const next = chunk.writes[0]
    const previous = this.#writes.at(-1)
    if (next !== undefined && previous !== undefined && next.version <= previous.version) {
      throw invalid(`a chunk starts at version ${next.version}, after version ${previous.version}`)
    }
    for (const write of chunk.writes) {
      this.#refs.add(write.ref)
      this.#writes.push(write)
    }
    this.#leaves.push(chunk.leaves)
  }

  /** Replaces the writes collected so far, and returns the new ones. They must have the same refs and versions. */
  replaceWrites(replace: (writes: readonly Write<Json>[]) => Write<Json>[]): readonly Write<Json>[] {
    return (this.#writes = replace(this.#writes))
  }

  /** Drops the chunks collected so far. */
  drop(): void {
    this.#first = undefined
    this.#writes = []
    this.#leaves = []
    this.#refs = new UniqueRefs()
    this.#bytes = 0
  }
}

const isSameFrame = (a: ChunkMessage, b: ChunkMessage): boolean =>
  a.owner === b.owner && a.incarnation === b.incarnation && a.from === b.from && a.to === b.to
