import type { LookupHit } from '../api/lookups.ts'

/** The list `hits` was modified at this index: an instance was removed, one was added, or both, if it has changed. */
export type Edited = (
  hits: readonly LookupHit[],
  at: number,
  removes: boolean,
  added: LookupHit | undefined,
) => void

/** Chooses between instances that all match. Each selector has its own balancer. */
export interface Balancer {
  /**
   * Returns an index into `hits`, which is never empty. A balancer can cache what it derived from this array, until it
   * gets another one. `key` is '' unless the balance is `hash`. Allocates nothing for an array that it knows.
   */
  pick(hits: readonly LookupHit[], key: string): number
  /** Follows a change within an array. A balancer ignores arrays that it does not know. */
  edited?(...edit: Parameters<Edited>): void
}

/** Makes the edit that `Edited` describes. */
export function splice<Item>(items: Item[], at: number, removes: boolean, added: Item | undefined): void {
  if (added === undefined) items.splice(at, 1)
  else if (removes) items[at] = added
  else items.splice(at, 0, added)
}
