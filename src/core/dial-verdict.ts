/** `refused`: nothing listens at the addresses of a node. `replaced`: other nodes answer there. */
export type Absence = 'refused' | 'replaced'

/** What a dial found. `unknown`: it was neither accepted nor refused. */
export type Finding = 'alive' | Absence | 'unknown'

/** What is known of a node when a dial to it ends. */
export interface DialFacts {
  readonly isConnected: boolean
  /** Something besides dials suggests its death, and it has not shown since that it lives. */
  readonly isLost: boolean
  /**
   * Findings of earlier dials after which the node was still alive, so they prove nothing. For example, a firewall refuses the dials, or
   * its addresses exist on several hosts.
   */
  readonly ignoredFindings: readonly Absence[]
}

/** What a dial proves. `refused` and `replaced` prove a death. With `unknown`, silence decides. */
export function judgeDial(found: Finding, { isConnected, isLost, ignoredFindings }: DialFacts): Finding {
  if (found === 'alive' || isConnected) return 'alive'
  return found !== 'unknown' && isLost && !ignoredFindings.includes(found) ? found : 'unknown'
}
