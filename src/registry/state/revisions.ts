import type { Since } from '../api/watches.ts'

/** Names without instances whose last revision is kept. They take at most 300 KB. */
const MAX_KEPT = 1_024

/**
 * The change counter of one registry. The revision of a service is the counter at its last change. Records hold their
 * own; this class keeps it for a limited number of names that have no instance any more.
 */
export class Revisions {
  readonly #kept = new Map<string, number>()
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
    // Delete first, so that the name moves to the end: the first one is the oldest.
    this.#kept.delete(name)
    this.#kept.set(name, revision)
    if (this.#kept.size <= MAX_KEPT) return
    for (const [oldest, last] of this.#kept) {
      this.#kept.delete(oldest)
      this.#oldest = last
      return
    }
  }

  /** Last revision of a name without instances. */
  lastOf(name: string): number {
    return this.#kept.get(name) ?? this.#oldest
  }
}

/** The present position of one service. */
export interface Present {
  readonly epoch: string
  readonly revision: number
  /** Revisions below this one may have been dropped. */
  readonly oldest: number
}

/**
 * Compares the position at which a watch stopped with the present one. `unknown`: it belongs to another epoch, or can
 * no longer be placed.
 */
export function positionOf(
  since: Since,
  { epoch, revision, oldest }: Present,
): 'present' | 'past' | 'unknown' {
  if (since.epoch !== epoch || since.revision > revision) return 'unknown'
  if (since.revision === revision) return 'present'
  return since.revision < oldest ? 'unknown' : 'past'
}
