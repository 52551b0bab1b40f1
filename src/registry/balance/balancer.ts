import type { List } from '../../base/block-list.ts'
import type { Balance, LookupHit } from '../api/lookups.ts'

/**
 * Whether all nodes must choose the same instance for a key. Then nothing counts that only one node knows: whether it can reach an
 * instance, suspects its node, has seen it fail, or remembers it as a stale one.
 */
export const isAgreed = (balance: Balance | undefined): boolean => balance === 'owner'

export const usesKey = (balance: Balance | undefined): boolean => balance === 'hash' || isAgreed(balance)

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
