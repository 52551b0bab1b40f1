import { invalid } from './check.ts'

/**
 * Checks that no ref is twice in one frame. The refs of most frames rise, so these cannot repeat. Only other frames need a
 * `Set`, which takes a twentieth of the time that a new node needs for an entry.
 */
export class UniqueRefs {
  readonly #rising: number[] = []
  #all: Set<number> | undefined

  /** Throws `ROLLCALL_FRAME_INVALID` if the ref was added before. */
  add(ref: number): void {
    if (this.#all === undefined && ref > (this.#rising.at(-1) ?? 0)) {
      this.#rising.push(ref)
      return
    }
    this.#all ??= new Set(this.#rising)
    if (this.#all.has(ref)) throw invalid(`ref ${ref} is twice in one frame`)
    this.#all.add(ref)
  }
}
