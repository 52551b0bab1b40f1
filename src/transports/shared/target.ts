/**
 * What an attempt to connect led to.
 * `settled`: nothing to do until a connection is lost. `again`: look again after the longest back-off.
 * `later`: it could not be tried now. `own`: the address belongs to this node, but a name may lead to another one later.
 */
export type Attempt = 'settled' | 'failed' | 'again' | 'later' | 'own'

/** Something to dial: an entry of `join`, a node that the cluster lists, or one from the state file. */
export interface Target {
  readonly kind: 'seed' | 'peer' | 'saved'
  /** The address of a seed, or a node id. */
  readonly where: string
  /** Never rejects. */
  readonly dial: (target: Target) => Promise<Attempt>
  /** Failed attempts in a row. */
  failures: number
  /** When the next dial is due. Infinity: none is. */
  nextAt: number
  isBusy: boolean
  /** Until this time, a dial would slow down the first sync of one of both nodes. */
  notBefore?: number
  /** Whether its host accepted the last dial, which then timed out. */
  isSlow?: boolean
  /** Whether the last attempt led to this node itself. */
  isOwn?: boolean
  /** The cluster no longer lists the node, so a failure is expected, and is not reported. */
  isPurged?: boolean
  lastFailure?: string
}

export const newTarget = (kind: Target['kind'], where: string, dial: Target['dial']): Target => ({
  kind,
  where,
  dial,
  failures: 0,
  nextAt: Infinity,
  isBusy: false,
})
