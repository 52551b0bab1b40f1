/** What an attempt to connect led to. */
export interface Attempt {
  /**
   * `settled`: nothing to do until a connection is lost. `again`: look again after the longest back-off.
   * `later`: it could not be tried now. `own`: the address belongs to this node, but a name may lead to another one later.
   */
  readonly outcome: 'settled' | 'failed' | 'again' | 'later' | 'own'
  /** What went wrong, for people. Default: the last failure stays. */
  readonly failure?: string | undefined
  /** See `Target.isSlow`. Default: it stays as it is. */
  readonly isSlow?: boolean
  /** The failures before this attempt no longer count: the target works, or another node has taken its place. */
  readonly endsFailures?: boolean
}

/** Something to dial: an entry of `join`, a node that the cluster lists, or one from the state file. Only the scheduler changes it. */
export interface Target {
  readonly kind: 'seed' | 'peer' | 'saved'
  /** The address of a seed, or a node id. */
  readonly where: string
  /** Never rejects. */
  readonly dial: (target: Target) => Promise<Attempt>
  /** Failed attempts in a row. */
  readonly failures: number
  /** When the next dial is due. Infinity: none is. */
  readonly nextAt: number
  readonly isBusy: boolean
  /** Until this time, a dial would slow down the first sync of one of both nodes. */
  readonly notBefore?: number
  /** Whether its host accepted the last dial, which then timed out. */
  readonly isSlow?: boolean
  /** Whether the last attempt led to this node itself. */
  readonly isOwn?: boolean
  /** The cluster no longer lists the node, so a failure is expected, and is not reported. */
  readonly isPurged?: boolean
  readonly lastFailure?: string
}

export const newTarget = (kind: Target['kind'], where: string, dial: Target['dial']): Target => ({
  kind,
  where,
  dial,
  failures: 0,
  nextAt: Infinity,
  isBusy: false,
})
