/** `refused`: nothing listens at the addresses of a node. `replaced`: other nodes answer there. */
export type Absence = 'refused' | 'replaced'

/** What a dial found. `unknown`: it was neither accepted nor refused. */
export type Finding = 'alive' | Absence | 'unknown'

/** What is known of a node when a dial to it ends. */
export interface DialFacts {
  readonly isConnected: boolean
  /** It has a new incarnation since the dial began, perhaps at another address. */
  readonly hasRestarted: boolean
  /** Something besides this dial suggests its death, and it has not shown since that it lives. See `Member.lostAt`. */
  readonly isLost: boolean
  /** This incarnation lived on after a refusal. So a firewall rejects the dials of this node. */
  readonly outlivedRefusal: boolean
  /** This incarnation lived on after another node answered. So its addresses exist on several hosts. */
  readonly sharesPlace: boolean
}

/** What a dial proves. `refused` and `replaced` prove a death. With `unknown`, silence decides. */
export function judgeDial(found: Finding, facts: DialFacts): Finding {
  if (facts.hasRestarted) return 'unknown'
  if (found === 'alive' || facts.isConnected) return 'alive'
  if (found === 'refused' && facts.isLost && !facts.outlivedRefusal) return 'refused'
  if (found === 'replaced' && !facts.sharesPlace) return 'replaced'
  return 'unknown'
}
