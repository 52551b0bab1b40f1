/** A node that counts when this one decides about the keys of a service. */
export interface Voter {
  /** Time since it was last heard, ms: -Infinity for this node, and Infinity for one that is down. */
  readonly silentMs: number
  readonly hasInstance: boolean
}

interface Tally {
  readonly all: number
  readonly withInstance: number
  heard: number
  heardWithInstance: number
}

export type Rule = (tally: Tally) => boolean

export const isLarger: Rule = ({ heard, all }) => 2 * heard > all

/** If this node hears all instances, no other side has one that could take the keys. At exactly half, the instances decide. */
export const keepsKeys: Rule = (tally) =>
  tally.heardWithInstance === tally.withInstance ||
  isLarger(tally) ||
  (2 * tally.heard === tally.all && 2 * tally.heardWithInstance >= tally.withInstance)

/** For how much longer a rule holds if nothing more arrives, ms. A node counts as heard for `limitMs`. 0 or less: it does not hold. */
export function lastsMs(rule: Rule, voters: readonly Voter[], limitMs: number): number {
  const withInstance = voters.filter(({ hasInstance }) => hasInstance).length
  const tally: Tally = { all: voters.length, withInstance, heard: 0, heardWithInstance: 0 }
  for (const { silentMs, hasInstance } of voters.toSorted((a, b) => a.silentMs - b.silentMs || 0)) {
    tally.heard++
    if (hasInstance) tally.heardWithInstance++
    if (rule(tally)) return limitMs - silentMs
  }
  return -Infinity
}
