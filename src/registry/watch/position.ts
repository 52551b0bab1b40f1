import type { Since } from '../api/watches.ts'

/** The present position of one service. */
interface Present {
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
