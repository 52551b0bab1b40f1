import { backoff } from '../../../base/backoff.ts'
import { sleep, waitAtMost } from '../../../base/time/waits.ts'
import type { Clock } from '../../../base/time/clock.ts'
import { inBatches, type Place } from './seed-places.ts'

/**
 * What is at a place. `refuses`: a node with another cluster name or secret. `silent`: nothing, or this node.
 * `unclear`: something that did not show in time whether it accepts this node.
 */
export type Reply = 'accepts' | 'refuses' | 'silent' | 'unclear'

export interface SeedMajorityPorts {
  readonly clock: Clock
  /** How many places to ask first. Each that accepts may become a neighbour, so there are few. */
  readonly firstBatch: number
  /** Where the seeds lead. While lookups are missing, it is undefined, or with `isUrgent` what is known so far. */
  places(isUrgent: boolean): readonly Place[] | undefined
  /** The multiaddrs of the nodes that the cluster lists. They need no question. */
  memberAddresses(): ReadonlySet<string>
  ask(place: Place): Promise<Reply>
  /** Whether the last answer at a place was a refusal. It stands in for an answer that is late. */
  hasRefused(place: Place): boolean
  outvoted(accepting: number, refusing: number): void
}

type Tally = Record<Reply, number>

/** When a node is accepted, and how long it waits for its seeds. */
export interface SeedRule {
  passes(accepting: number, refusing: number): boolean
  /** Time for the lookups and one count, ms. Undefined: they end by their own time-outs. */
  readonly deadlineMs: number | undefined
}

/** The default. With the delays of its timers, a silent seed costs at most a second. */
export const NOT_OUTVOTED: SeedRule = {
  passes: (accepting, refusing) => accepting >= refusing,
  deadlineMs: 800,
}

/** The option `requireSeedMajority`. */
export const MAJORITY: SeedRule = {
  passes: (accepting, refusing) => refusing === 0 || accepting > refusing,
  deadlineMs: undefined,
}

/** Time for the sync with a node that has accepted. It lists the others of its group, which then need no dial. */
const SYNC_MS = 500
/** The pause between two counts. A good node should be ready soon after the wrong ones have gone. */
const PAUSE_MS = { first: 1_000, longest: 8_000 }
const LOOKUP_POLL_MS = 100
/** In a count with a time limit, silent places hold up the next batch only so long. */
const BATCH_MS = 100
/** Dials that find no member leave no connection, so the batches may grow. */
const MAX_BATCH = 64

/** Resolves when the nodes at the seeds accept this one by the rule. Rejects if it is stopped. */
export async function untilSeedMajority(
  ports: SeedMajorityPorts,
  stopped: AbortSignal,
  rule: SeedRule = MAJORITY,
): Promise<void> {
  const { clock } = ports
  const { deadlineMs = Infinity } = rule
  let [wins, losses, winsNeeded] = [0, 0, 1]
  for (;;) {
    const endsAt = clock.now() + deadlineMs
    const lookupsEndAt = clock.now() + deadlineMs / 2
    let places: readonly Place[] | undefined
    while ((places = ports.places(clock.now() >= lookupsEndAt)) === undefined)
      await sleep(clock, LOOKUP_POLL_MS, stopped)
    const { accepts, refuses, unclear } = await count(places, ports, { rule, endsAt, stopped })
    const isWon = rule.passes(accepts, refuses)
    // A node that refuses may miss one question, for example because it is busy. So after a lost count, two in a row must
    // succeed. A node without a time limit also counts twice after any refusal or unclear reply.
    if (!isWon || (deadlineMs === Infinity && refuses + unclear > 0)) winsNeeded = 2
    ;[wins, losses] = isWon ? [wins + 1, 0] : [0, losses + 1]
    if (wins >= winsNeeded) return
    // A process that stops during a dial looks like one with another secret. So the first lost count is not reported.
    if (losses > 1) ports.outvoted(accepts, refuses)
    await sleep(clock, backoff(PAUSE_MS.first, PAUSE_MS.longest, Math.max(0, losses - 1)), stopped)
  }
}

/** Asks the places, until those that are left cannot change the result, or until `endsAt`. */
async function count(
  places: readonly Place[],
  ports: SeedMajorityPorts,
  {
    rule,
    endsAt,
    stopped,
  }: { readonly rule: SeedRule; readonly endsAt: number; readonly stopped: AbortSignal },
): Promise<Tally> {
  const { clock } = ports
  const tally: Tally = { accepts: 0, refuses: 0, silent: 0, unclear: 0 }
  const open = new Set(inBatches(places, Infinity, false).flat())
  const questions = new Map<Place, Promise<void>>()
  const note = (place: Place, reply: Reply): void => {
    if (open.delete(place)) tally[reply]++
  }
  const isDecided = (): boolean => {
    const members = ports.memberAddresses()
    for (const place of open) if (place.routes.some((route) => members.has(route))) note(place, 'accepts')
    const { accepts, refuses } = tally
    return rule.passes(accepts, refuses + open.size) || !rule.passes(accepts + open.size, refuses)
  }
  const atMost = (ms: number): number => Math.max(0, Math.min(ms, endsAt - clock.now()))
  let size = ports.firstBatch
  while (!isDecided() && clock.now() < endsAt) {
    stopped.throwIfAborted()
    const acceptsBefore = tally.accepts
    for (const place of [...open].filter((each) => !questions.has(each)).slice(0, size)) {
      questions.set(
        place,
        ports.ask(place).then((reply) => note(place, reply)),
      )
    }
    const answered = Promise.all([...open].flatMap((place) => questions.get(place) ?? []))
    await (endsAt === Infinity ? answered : waitAtMost(clock, atMost(BATCH_MS), answered))
    if (tally.accepts === acceptsBefore) size = Math.min(MAX_BATCH, 2 * size)
    else if (!isDecided()) await sleep(clock, atMost(SYNC_MS), stopped)
  }
  if (!isDecided()) for (const place of open) note(place, ports.hasRefused(place) ? 'refuses' : 'silent')
  return tally
}
