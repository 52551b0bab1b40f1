import type { Write } from '../../core/frame.ts'
import { writesSizeOf } from '../../core/heap-size.ts'
import type { Json } from '../../core/json.ts'
import { isStub, STUB_BYTES } from './stubs.ts'

/** The writes that overtake a snapshot. Without them, each snapshot of a busy owner would be too old when it arrives. */
export class LaterWrites {
  readonly #byRef = new Map<number, Write<Json>>()
  #bytes = 0

  /** Begins anew above `maxBytes`. */
  add(writes: readonly Write<Json>[], maxBytes: number): void {
    for (const write of writes) this.#byRef.set(write.ref, write)
    this.#bytes += writesSizeOf(writes) + writes.length * STUB_BYTES
    if (this.#bytes <= maxBytes && !writes.some(isStub)) return
    this.#byRef.clear()
    this.#bytes = 0
  }

  since(version: number): Write<Json>[] {
    return [...this.#byRef.values()].filter((write) => write.version > version)
  }
}
