import type { LookupHit } from '../api/lookups.ts'

/** Chooses between instances that all match. Each selector has its own balancer. */
export interface Balancer {
  /**
   * Returns an index into `hits`, which is never empty. `hits` is a new array whenever it changes, so a balancer can
   * cache what it derived from it. `key` is '' unless the balance is `hash`. Allocates nothing for an array that it
   * knows.
   */
  pick(hits: readonly LookupHit[], key: string): number
}
