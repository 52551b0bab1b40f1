import type { Write } from '../../core/frame.ts'
import { writesSizeOf } from '../../core/heap-size.ts'
import type { Json } from '../../core/json.ts'
import { isStub, STUB_BYTES } from './stubs.ts'

/**
 * The writes of an owner that arrive in beats while its snapshot is being fetched. They bring the snapshot up to date. Without them, each
 * snapshot of a busy owner would be too old when it arrives.
 */
export class LaterWrites {
  readonly #byRef = new Map<number, Write<Json>>()
  #bytes = 0

  /** Forgets all writes if they exceed `maxBytes`, or if one is a stub, which has no content to apply. */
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
