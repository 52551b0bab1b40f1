import type { List } from '../../base/block-list.ts'
import type { Balance, LookupHit } from '../api/lookups.ts'

export const usesKey = (balance: Balance | undefined): boolean => balance === 'hash' || balance === 'owner'

export type Hits = List<LookupHit>

/** See `Part`. */
export interface SharedHits {
  readonly items: Hits
  readonly share: number
}

/** The list `hits` was modified at this index: an instance was removed, one was added, or both, if it has changed. */
export type Edited = (hits: Hits, at: number, removes: boolean, added: LookupHit | undefined) => void

/** Chooses between instances that all match. Each selector has its own balancer. */
export interface Balancer {
  /**
   * Returns an index into `hits`, which is never empty. A balancer can cache what it derived from this list, until it
   * gets another one. `key` is '' unless the balance uses one. Allocates nothing for a list that it knows.
   *
   * @param avoided - ids. Only for `hash`, whose next turn would choose the same instance again
   */
  pick(hits: Hits, key: string, avoided?: readonly string[]): number
  /** Follows a change within a list. A balancer ignores lists that it does not know. */
  edited?(...edit: Parameters<Edited>): void
}
