import { ALONE_MS, MAX_SYNC_MS, MAX_WAIT_MS, type Knowledge, type Outcome } from './state.ts'

/**
 * When a node assumes that it is the first of its cluster: nothing answers at its seeds, and it has run for `aloneMs`. That is a guess,
 * because a firewall also keeps all seeds silent. By default only a seed makes it, since a seed must be able to start first.
 */
export interface FirstNodeRule {
  readonly aloneMs?: number | undefined
  readonly isForSeeds: boolean
}

/** Undefined: the wait goes on. */
type Question = (known: Knowledge, rule: FirstNodeRule) => Outcome | undefined

const ageOf = ({ now, startedAt }: Knowledge): number => now - startedAt

const after = (ms: number, known: Knowledge): Outcome | undefined =>
  ageOf(known) >= ms ? 'timed-out' : undefined

const isFirst: Question = (known, { aloneMs = ALONE_MS, isForSeeds }) =>
  known.isUnanswered && ageOf(known) >= aloneMs && (known.isSeed || !isForSeeds) ? 'assumed' : undefined

/** False for a node that has tried all addresses, and found nobody. */
export const awaitsFirstSync = ({ firstSyncAt, hasNeighbours, leads }: Knowledge): boolean =>
  firstSyncAt === undefined && (hasNeighbours || leads === 'open')

/** Whether the start is over. Only `assumed` can be taken back. */
const hasJoined: Question = (known, rule) => {
  const { start } = known
  if (start.is === 'informed') return start.how
  return start.is === 'alone' ? 'proven' : known.life === 'open' ? isFirst(known, rule) : 'timed-out'
}

const hasEntries: Question = (known, rule) =>
  known.start.is === 'counting' ? known.start.how : hasJoined(known, rule)

const isReady: Question = (known, rule) => {
  if (known.life !== 'open' || known.isCutOff) return undefined
  // The node found nobody to join, but something at a saved address has since begun to answer, and rejects it. So being alone is no longer
  // proven.
  return known.start.is === 'alone' && known.leads !== 'none' ? isFirst(known, rule) : hasJoined(known, rule)
}

/** A node with seeds waits up to `MAX_WAIT_MS` even if all dials have failed, because a seed may answer the next one. */
const hasFirstSync: Question = (known) => {
  const isDue = awaitsFirstSync(known) || (known.firstSyncAt === undefined && known.hasSeeds)
  return isDue ? after(MAX_WAIT_MS, known) : 'proven'
}

/**
 * Whether a sync has named the other nodes. Until `newUntil` that is only assumed: what looks like a new cluster may be a restarted seed
 * that the other nodes have not found again.
 */
const knowsNodes: Question = (known, rule) => {
  const { firstSyncAt, newUntil = 0, now } = known
  if (firstSyncAt === undefined)
    return known.leads === 'none' ? 'proven' : isFirst(known, rule) && 'timed-out'
  if (newUntil <= firstSyncAt || known.isSeed || !known.hasSeeds) return 'proven'
  return now < newUntil ? 'assumed' : 'timed-out'
}

/** The wait for a join times out after `ALONE_MS`, or after `MAX_SYNC_MS` while a seed answers or still may. */
const isJoinOverdue: Question = (known) => {
  if (known.start.is === 'informed') return known.start.how
  return after(awaitsFirstSync(known) || known.start.is === 'syncing' ? MAX_SYNC_MS : ALONE_MS, known)
}

const isCaughtUp: Question = ({ pause, caughtUp }) => (pause === undefined ? caughtUp : undefined)

/** A node that closes shows no further instance, so nothing is left to wait for. */
const hasInstances: Question = (known, rule) =>
  known.life === 'open'
    ? isCaughtUp(known, rule) && (hasJoined(known, rule) ?? after(MAX_WAIT_MS, known))
    : 'timed-out'

const showsFirstSync: Question = (known, rule) =>
  known.start.is === 'syncing' ? undefined : hasFirstSync(known, rule)

const ANY: readonly Outcome[] = ['proven', 'assumed', 'timed-out']
const NO_GUESS: readonly Outcome[] = ['proven', 'timed-out']

/** What each caller asks about the knowledge of its node, and which outcomes it accepts. `Deliveries` has the waits for own writes. */
const NEEDS = {
  /** `whenReady` and `/readyz`. They accept no guess, or a process that a firewall cuts off would be ready and replace a working one. */
  ready: [isReady, NO_GUESS],
  /** `serve` and `pubsub.whenReady`. */
  serving: [isReady, ANY],
  /** Until this is met, an instance of `serve` gets no calls, because its handler would read an empty replica. */
  handler: [hasEntries, ANY],
  /** Until this is met, a lookup that misses is `degraded`, and `owns` and `hold` take no key. */
  lookups: [hasJoined, ANY],
  /** Until this is met, the registry is `degraded`. */
  caughtUp: [isCaughtUp, ANY],
  /** Until this is met, a call that finds no instance waits. */
  calls: [hasInstances, ANY],
  /** Until this is met, the feeds of a node that has not joined answer 503, even if it knows instances. */
  feeds: [isJoinOverdue, ANY],
  /** The first list of a subscriber, and `responsible`. */
  presence: [hasFirstSync, ANY],
  /** The event `status`. */
  status: [(known, rule) => showsFirstSync(known, rule) ?? after(MAX_WAIT_MS, known), ANY],
  /** A `status` that says offline. The reminder that a user has left one node can arrive before the entries of the user's next node. */
  offline: [showsFirstSync, ANY],
  /** Until this is met, a pubsub keeps its messages for members that it does not know yet. */
  pubsub: [knowsNodes, ANY],
  /**
   * The same for a process that only publishes. It accepts no guess: it may exit at once, and then nobody could tell the members that they
   * have missed messages.
   */
  job: [knowsNodes, NO_GUESS],
} as const satisfies Record<string, readonly [Question, readonly Outcome[]]>

export type Need = keyof typeof NEEDS

const FOR_SEEDS: FirstNodeRule = { isForSeeds: true }

/** How the wait of a caller has ended. Undefined until there is an outcome that it accepts. */
export function outcomeFor(need: Need, known: Knowledge, rule = FOR_SEEDS): Outcome | undefined {
  const entry = NEEDS[need]
  const outcome = entry[0](known, rule)
  return outcome !== undefined && entry[1].includes(outcome) ? outcome : undefined
}
