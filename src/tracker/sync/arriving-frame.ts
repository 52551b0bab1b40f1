import type { NodeId } from '../../core/frame.ts'
import { writesSizeOf } from '../../core/heap-size.ts'
import { ChunkAssembler, type AssembledFrame } from '../../wire/chunk-assembler.ts'
import type { WireLimits } from '../../wire/limits.ts'
import type { ChunkMessage } from '../../wire/sync-message.ts'
import { stubbedSizeOf, withStubs } from '../trust/left-out.ts'
import type { MemoryBudget } from '../trust/memory-budget.ts'

/** Where arriving frames get their memory. */
export interface FrameRoom {
  readonly budget: MemoryBudget
  /** Tries to make room for a frame that takes so many bytes up to now. */
  makeRoom(owner: NodeId, bytes: number): boolean
  /** A frame exceeds a limit. It is dropped, and the sync goes on. */
  refuse(owner: NodeId, bytes: number, why: string): void
}

/** Collects the chunks of a frame within the memory budget. Without room, the entries of the application become stubs. */
export class ArrivingFrame {
  readonly #room: FrameRoom
  readonly #assembler: ChunkAssembler
  /** Estimated memory of all its entries, and what is taken from the budget, bytes. */
  #fullBytes = 0
  #reserved = 0
  #hasStubs = false
  /** Owner of the frame that is being dropped. */
  #dropped: NodeId | undefined

  constructor(room: FrameRoom, limits: WireLimits) {
    this.#room = room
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
      if (fitting !== undefined) {
        const assembled = this.#assembler.add(fitting, messageBytes)
        return assembled && { ...assembled, frame: { ...assembled.frame, heapBytes: this.#fullBytes } }
      }
      this.#room.refuse(owner, this.#fullBytes, excess ?? this.#room.budget.tooLarge)
      this.#assembler.drop()
      this.release()
    }
    // The other parts of this frame follow.
    this.#dropped = head === undefined ? owner : undefined
    return undefined
  }

  release(): void {
    this.#reserve(-this.#reserved)
    this.#fullBytes = 0
    this.#hasStubs = false
  }

  /** Undefined if not even its stubs fit. */
  #fit(chunk: ChunkMessage): ChunkMessage | undefined {
    const bytes = writesSizeOf(chunk.writes)
    this.#fullBytes += bytes
    if (!this.#hasStubs) {
      if (this.#tryToReserve(chunk.owner, bytes)) return chunk
      this.#hasStubs = true
      this.#reserve(stubbedSizeOf(this.#assembler.replaceWrites(withStubs)) - this.#reserved)
    }
    const writes = withStubs(chunk.writes)
    return this.#tryToReserve(chunk.owner, stubbedSizeOf(writes)) ? { ...chunk, writes } : undefined
  }

  #tryToReserve(owner: NodeId, bytes: number): boolean {
    const hasRoom =
      this.#room.budget.allows(this.#reserved, bytes) || this.#room.makeRoom(owner, this.#reserved + bytes)
    if (hasRoom) this.#reserve(bytes)
    return hasRoom
  }

  #reserve(bytes: number): void {
    this.#room.budget.add(bytes)
    this.#reserved += bytes
  }
}
