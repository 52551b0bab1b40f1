import type { NodeId } from '../../core/frame.ts'
import { ChunkAssembler, type AssembledFrame } from '../../wire/chunk-assembler.ts'
import type { WireLimits } from '../../wire/limits.ts'
import type { ChunkMessage } from '../../wire/sync-message.ts'
import type { Arriving, MemoryBudget } from '../trust/memory-budget.ts'
import { STUB_BYTES, withStubs } from '../trust/stubs.ts'
import { usageOf } from '../trust/usage.ts'

/** Where arriving frames get their memory. */
export interface FrameSink {
  readonly budget: MemoryBudget
  /** The frame's entries of the application do not fit into the budget. The frame is still received, with stubs in their place. */
  overflow(): void
  /** A frame exceeds a limit. It is dropped, and the sync goes on. */
  refuse(owner: NodeId, bytes: number, why: string): void
}

/**
 * Collects the chunks of a frame within the memory budget. If there is no room, each entry of the application is replaced by a stub,
 * which has no content but is enough to check the digest.
 */
export class ArrivingFrame {
  readonly #sink: FrameSink
  readonly #assembler: ChunkAssembler
  /** Estimated memory of all its entries, bytes. */
  #fullBytes = 0
  readonly #reserved: Arriving = { application: 0, rest: 0 }
  #hasStubs = false
  /** Owner of the frame that is being dropped. */
  #dropped: NodeId | undefined

  constructor(sink: FrameSink, limits: WireLimits) {
    this.#sink = sink
    this.#assembler = new ChunkAssembler(limits)
  }

  get isPending(): boolean {
    return this.#assembler.isPending
  }

  /** Returns the frame with its last chunk. Its memory stays reserved until `release`. Throws as `ChunkAssembler.add`. */
  add(chunk: ChunkMessage, messageBytes: number): AssembledFrame | undefined {
    const { owner, head } = chunk
    if (owner !== this.#dropped) {
      const excess = this.#assembler.excessOf(chunk.writes.length, messageBytes)
      const fitting = excess === undefined ? this.#fit(chunk) : undefined
      if (fitting !== undefined) return this.#assembler.add(fitting, messageBytes)
      this.#sink.refuse(owner, this.#fullBytes, excess ?? this.#sink.budget.tooLarge)
      this.#assembler.drop()
      this.release()
    }
    // Only the last chunk of a frame has a head. Until that one arrives, the further chunks of the dropped frame are skipped.
    this.#dropped = head === undefined ? owner : undefined
    return undefined
  }

  release(): void {
    this.#sink.budget.release(this.#reserved, 'application')
    this.#sink.budget.release(this.#reserved, 'rest')
    this.#fullBytes = 0
    this.#hasStubs = false
  }

  /** Reserves memory for the chunk, and returns it, with stubs if necessary. Undefined if it does not fit even with stubs. */
  #fit(chunk: ChunkMessage): ChunkMessage | undefined {
    const { budget } = this.#sink
    const { size, counts } = usageOf(chunk.writes)
    let rest = size.service + size.library
    this.#fullBytes += size.application + rest
    if (!this.#hasStubs && !budget.reserve(this.#reserved, 'application', size.application)) {
      this.#hasStubs = true
      this.#sink.overflow()
      budget.release(this.#reserved, 'application')
      rest += STUB_BYTES * this.#assembler.replaceWrites(withStubs).length
    }
    if (this.#hasStubs) rest += STUB_BYTES * counts.application
    if (!budget.reserve(this.#reserved, 'rest', rest)) return undefined
    return this.#hasStubs ? { ...chunk, writes: withStubs(chunk.writes) } : chunk
  }
}
