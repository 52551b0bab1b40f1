// The one rule for all views that ask every node: when they ask again, and when their answer may be out of date.

const MIN_PERIOD_MS = 10_000
/** The cost of a survey grows with the cluster. With 200 nodes, the page asks once a minute. */
const PERIOD_PER_NODE_MS = 300
/** After a change or a failure, the pause is only this part of the period. */
const EARLY_SHARE = 0.3
/** The next survey gets this long to replace an answer. A node that hangs makes it slow. */
const GRACE_MS = 20_000

/** Why an answer may be out of date. `changed`: the page has seen the cluster change since it asked. `offline`: it would not see a change. */
export type Doubt = 'offline' | 'changed' | 'old'

/** The time from the end of one survey to the start of the next. Many figures change without an event, so there always is a next one. */
export const pauseMsOf = (nodeCount: number, isEarly: boolean): number =>
  Math.max(MIN_PERIOD_MS, nodeCount * PERIOD_PER_NODE_MS) * (isEarly ? EARLY_SHARE : 1)

/** Whether a newer answer should have arrived by now. */
export const isOld = (ageMs: number, nodeCount: number): boolean =>
  ageMs > pauseMsOf(nodeCount, false) + GRACE_MS
