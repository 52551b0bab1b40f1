import { guarded } from '../../base/owned-callbacks.ts'
import type { Tracker } from '../../tracker/tracker.ts'

/** Something that closes with its registry, such as a proxy. */
export interface Dependent {
  /** Called when the registry has closed. It must be idempotent, and never reject. */
  readonly close: () => Promise<void>
}

/** All that closes with one registry. */
export class Dependents {
  readonly #open = new Set<Dependent>()
  readonly #closings = new WeakMap<Dependent, Promise<void>>()

  constructor(tracker: Tracker) {
    tracker.once('close', () => void this.close())
  }

  /** Returns a function that removes it. */
  add(dependent: Dependent): () => void {
    this.#open.add(dependent)
    return () => void this.#open.delete(dependent)
  }

  /** Closes each of them once. Every call waits for all. */
  async close(): Promise<void> {
    await Promise.all([...this.#open].map((dependent) => this.#close(dependent)))
  }

  #close(dependent: Dependent): Promise<void> {
    return this.#closings.getOrInsertComputed(dependent, () => Promise.resolve(guarded(dependent.close)()))
  }
}
