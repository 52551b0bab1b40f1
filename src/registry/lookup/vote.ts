/**
 * The nodes that count when this one decides about the keys of a service. Each number is the time since one of them was last heard,
 * ms: -Infinity for this node, and Infinity for one that is down.
 */
export interface Voters {
  readonly all: readonly number[]
  /** Those of them that have an instance of the service. */
  readonly withInstance: readonly number[]
}

/** For how much longer `count` of these nodes have been heard within `limitMs`, if nothing more arrives. */
function heardForMs(silences: readonly number[], count: number, limitMs: number): number {
  return count === 0 ? Infinity : limitMs - (silences.toSorted((a, b) => a - b)[count - 1] ?? Infinity)
}

/** The time until this node has heard no more than half of all nodes, ms. */
export const largerForMs = ({ all }: Voters, limitMs: number): number =>
  heardForMs(all, Math.floor(all.length / 2) + 1, limitMs)

/** The time until this node is on the smaller side, ms. If it hears exactly half of all nodes, those with an instance decide. */
export function notSmallerForMs(voters: Voters, limitMs: number): number {
  const halfForMs = (silences: readonly number[]): number =>
    heardForMs(silences, Math.ceil(silences.length / 2), limitMs)
  const evenForMs = Math.min(halfForMs(voters.all), halfForMs(voters.withInstance))
  return Math.max(largerForMs(voters, limitMs), evenForMs)
}

/** The time until this node must give up the keys, ms. If it hears all instances, no other side has one that could take them. */
export function keepsKeysForMs(voters: Voters, limitMs: number): number {
  const { withInstance } = voters
  return Math.max(notSmallerForMs(voters, limitMs), heardForMs(withInstance, withInstance.length, limitMs))
}
