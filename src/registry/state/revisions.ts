import { BoundedMap } from '../../base/bounded-map.ts'

/** Names without instances whose last revision is kept. They take at most 300 KB. */
const MAX_KEPT = 1_024

/**
 * The change counter of one registry. The revision of a service is the counter at its last change. Records hold their
 * own; this class keeps it for a limited number of names that have no instance any more.
 */
export class Revisions {
  readonly #kept = new BoundedMap<string, number>(MAX_KEPT, (_, revision) => (this.#oldest = revision))
  #latest = 0
  #oldest = 0

  /** The highest revision that was dropped. It is used for all names that are not kept. */
  get oldest(): number {
    return this.#oldest
  }

  /** The revision of the last change. */
  get latest(): number {
    return this.#latest
  }

  /** Starts a change and returns its revision. */
  next(): number {
    return ++this.#latest
  }

  /** A name lost its last instance. */
  keep(name: string, revision: number): void {
    this.#kept.set(name, revision)
  }

  /** Last revision of a name without instances. */
  lastOf(name: string): number {
    return this.#kept.get(name) ?? this.#oldest
  }
}
