import { backoff } from '../../base/backoff.ts'
import { areMany, isLarge, mayConnectToAll } from '../scale.ts'
import { beatsRarely, isTooOld, OF_DOWN_PERIOD } from './deadlines.ts'
import {
  chain,
  lateHint,
  to,
  type Effect,
  type EvidenceOf,
  type Step,
  type Surroundings,
} from './evidence.ts'
import {
  isAddressTaken,
  isUnheard,
  withDoubt,
  withProof,
  type HintKind,
  type Member,
  type Search,
} from './member.ts'
import { suspect, trust } from './suspicion.ts'

// The rule for a node that is up, and may have failed. A neighbour is probed. For any other node there is a search.
//
// It begins when the connection to the node was lost, or a hint has named it, and a dial has proved nothing. This node then waits for
// the node's answer to the hint, asks up to three neighbours to ping it, and sends a hint of its own. In a large cluster, it sends
// that hint only if it has just lost the connection. If nothing answers, the node is suspected as `unreachable`. Where ages arrive, they tell
// when it is back. Elsewhere the search repeats with a back-off, until the node is heard or is down.
//
// After a network split, each node misses many others. To ask about each of them would cost the square of their number. So the
// searches then send no pings and no hints.

/** Hints of one kind, or announcements of its addresses, cause at most one dial to a node in this time, ms. Anybody can send them. */
export const CHECK_INTERVAL_MS = 5_000
/** A hint is not repeated within this time, ms. */
export const HINT_INTERVAL_MS = 5_000
/** The dials after a hint are spread at random over this time multiplied by the number of nodes that are up, ms. */
const SPREAD_MS: Record<HintKind, number> = { lost: 0.1, silent: 0.1, late: 0.5 }
const MAX_SPREAD_NODES = 400
/** A search dials after 1, 2, 4, … probe periods, and then always after this many. */
const MAX_PAUSE_PERIODS = 8
/**
 * A node may delay its answer to a hint by up to its `probeTimeoutMs`, which other nodes do not know. This bound is above the value of
 * every profile, ms.
 */
const MAX_HELD_MS = 5_000

export const DIAL_CONFLICT: Effect = { do: 'dial', mode: 'queued', purpose: 'conflict' }

type Alarm = EvidenceOf<
  'hinted' | 'markedDead' | 'answersLate' | 'checkDue' | 'lastProbe' | 'unanswered' | 'pinged' | 'waited'
>

export function weighSearch(member: Member, evidence: Alarm, now: number, around: Surroundings): Step {
  const { life, lastBeat, doubt } = member
  switch (evidence.is) {
    case 'hinted':
      return checkHint(member, evidence.kind, now, around)
    case 'markedDead':
      return checkHint(member, 'lost', now, around)
    // In a large cluster, some node is slow at most times. So there the hint is sent only with the last probe before a suspicion.
    case 'answersLate':
      return isLarge(around.counts) || around.hints.areAsksFrequent
        ? to(member)
        : to(member, lateHint(HINT_INTERVAL_MS))
    case 'checkDue':
      if (lastBeat.heardAt > evidence.unlessHeardAfter || !isMissing(member, around)) return to(member)
      if (evidence.kind === 'silent' && !isWorthDialling(member, around))
        return beginSearch(member, 'silent', now, around)
      // The dial is not queued, or the dials for other hints could delay the proof of a death. The transport limits dials of unproven
      // addresses.
      return to(member, { do: 'dial', mode: 'port', purpose: evidence.kind })
    case 'lastProbe':
    case 'unanswered':
      if (life.is !== 'up' || Math.max(heardAt(member, around), life.upAt) >= evidence.askedAt)
        return to(member)
      if (evidence.is === 'unanswered')
        return chain(suspect(member, 'unanswered', now), (next) => to(next, { do: 'hint', kind: 'silent' }))
      return isSplit(around) ? to(member) : to(member, lateHint(now - evidence.askedAt))
    case 'pinged': {
      const { isReached, purpose } = evidence
      return isReached && purpose === doubt.search && !isTooOld(member, now, around)
        ? trust(endSearch(member))
        : continueSearch(member, purpose, now, around)
    }
    case 'waited':
      return chain(continueSearch(member, evidence.search, now, around), (next) =>
        life.is === 'up' && isUnheard(next) && isAddressTaken(next) ? to(next, DIAL_CONFLICT) : to(next),
      )
  }
}

export const isOrWasNeighbour = ({ node, proof, doubt }: Member, around: Surroundings): boolean =>
  around.isNeighbour(node) || proof.link !== undefined || doubt.search?.cause === 'disconnected'

const isMissing = ({ status, node }: Member, around: Surroundings): boolean =>
  status === 'up' && !around.isNeighbour(node)

/** When any node has last heard the member. */
export const heardAt = ({ node, lastBeat }: Member, { ages }: Surroundings): number =>
  Math.max(lastBeat.heardAt, ages.livedAt(node))

const isSplit = ({ ages, counts }: Surroundings): boolean => ages.areManyOverdue() || areMany(counts.searched)

export const endSearch = (member: Member): Member => withDoubt(member, { search: undefined })

/** A hint is no verdict. It makes this node probe a neighbour, or dial another node. */
function checkHint(was: Member, kind: HintKind, now: number, around: Surroundings): Step {
  if (was.status !== 'up') return to(was)
  const member = kind === 'lost' ? withProof(was, { lostAt: now }) : was
  const { checkedAt } = member.doubt
  const lastAt = checkedAt?.[kind] ?? now - CHECK_INTERVAL_MS
  if (around.isNeighbour(member.node)) return to(member, { do: 'probe' })
  // Where `late` hints are common, they cause no dial. If the node really hangs, its neighbours soon send a `silent` one.
  if (lastAt > now || (kind === 'late' && (isLarge(around.counts) || around.hints.areAsksFrequent)))
    return to(member)
  // Within `CHECK_INTERVAL_MS` of the last dial, this one is delayed and not dropped. The last hint may have been false, and this one true.
  const ms = Math.max(0, lastAt + CHECK_INTERVAL_MS - now)
  const spreadMs = SPREAD_MS[kind] * Math.min(MAX_SPREAD_NODES, around.counts.up)
  // The dial is cancelled if the node is heard after this time. After a `silent` or `lost` hint, a beat that arrives soon may be from before
  // the death, so it does not count. After a `late` hint, even a beat from just before the hint is enough.
  const unlessHeardAfter = now + (kind === 'late' ? -1 : 1) * around.limits.probeTimeoutMs
  const wait: Effect = { do: 'wait', ms, spreadMs, next: { is: 'checkDue', kind, unlessHeardAfter } }
  return to(withDoubt(member, { checkedAt: { ...checkedAt, [kind]: now + ms } }), wait)
}

/** All nodes search for a node that a hint names. In a large cluster, only its former neighbours may connect to it. The others check its port. */
const mayConnect = ({ proof }: Member, { counts }: Surroundings): boolean =>
  proof.link === 'closed' || mayConnectToAll(counts)

/** A refusal proves a death only after a lost connection. Without one, the nodes of a large cluster must not all dial. */
const isWorthDialling = (member: Member, around: Surroundings): boolean =>
  mayConnect(member, around) || member.proof.lostAt !== undefined

/** A dial proved nothing. A search that is running goes on, unless the node has answered it. */
export function beginSearch(member: Member, cause: Search['cause'], now: number, around: Surroundings): Step {
  const running = member.doubt.search
  if (!isMissing(member, around) || (running && member.lastBeat.heardAt < running.since)) return to(member)
  const search: Search = { is: 'pinging', cause, since: now, round: 0 }
  if (cause !== 'disconnected') return listen(member, search, now, around)
  // Without `lostAt`, this node has closed the connection itself, or it timed out. Its probes have then done what a search would do, and ages
  // will tell when the node is back.
  return member.proof.lostAt === undefined && around.ages.cover(member.node)
    ? to(member)
    : ping(member, search)
}

/** What the present stage waited for is over, and has not found the node. */
export function continueSearch(member: Member, search: Search, now: number, around: Surroundings): Step {
  if (member.doubt.search !== search) return to(member)
  if (!isMissing(member, around) || isTooOld(member, now, around)) return to(endSearch(member))
  const lastAt = heardAt(member, around)
  switch (search.is) {
    case 'listening':
      return lastAt >= search.since ? trust(endSearch(member)) : askOthers(member, search, around)
    case 'pinging':
      return chain(to(member, ...hintsOf(search, around)), (hinted) =>
        wait(hinted, { ...search, is: 'calling' }, around.hints.answerMs),
      )
    case 'calling':
      return endRound(member, search, now, around)
    case 'pausing': {
      if (lastAt >= around.hints.lastAt(member.node)) return trust(endSearch(member))
      const next: Search = { is: 'dialling', cause: 'silent', since: now, round: search.round }
      if (!mayConnect(member, around)) return listen(member, next, now, around)
      return to(withDoubt(member, { search: next }), { do: 'dial', mode: 'now', purpose: next })
    }
    case 'dialling':
      return listen(member, { ...search, since: now }, now, around)
  }
}

function hintsOf({ cause, since }: Search, around: Surroundings): Effect[] {
  // `since`: only a hint of another node from after the start of the search replaces this one. Earlier ones are from before the loss.
  if (cause === 'disconnected') return [{ do: 'hint', kind: 'silent', since }]
  if (isLarge(around.counts)) return []
  // After a `late` hint, this node may only have missed the answer. So it asks again, and does not call the node silent.
  if (cause === 'late') return [lateHint(around.limits.probeTimeoutMs)]
  return [{ do: 'hint', kind: 'silent' }]
}

function listen(member: Member, search: Search, now: number, around: Surroundings): Step {
  const since = around.hints.lastAt(member.node)
  const ms = since + around.hints.answerMs - now
  return ms > 0 ? wait(member, { ...search, is: 'listening', since }, ms) : askOthers(member, search, around)
}

const askOthers = (member: Member, search: Search, around: Surroundings): Step =>
  isSplit(around)
    ? wait(member, { ...search, is: 'calling' }, around.hints.answerMs)
    : ping(member, { ...search, is: 'pinging' })

function endRound(member: Member, search: Search, now: number, around: Surroundings): Step {
  const lastAt = heardAt(member, around)
  const hintAt = around.hints.lastAt(member.node)
  // A node with frequent heartbeats does not answer a hint if it sent a beat within `probeTimeoutMs` before.
  const hasAnswered =
    lastAt >=
    (beatsRarely(member, around.limits)
      ? Math.min(hintAt, search.since)
      : hintAt - around.limits.probeTimeoutMs)
  if (!hasAnswered && mayStillAnswer(member, now, around)) return pause(member, search, around)
  return chain(hasAnswered ? trust(member) : suspect(member, 'unreachable', now), (judged) =>
    lastAt >= search.since || (!hasAnswered && around.ages.cover(member.node))
      ? to(endSearch(judged))
      : pause(judged, search, around),
  )
}

/**
 * A node that has just sent a beat may delay its answer to a hint. If its options differ from those of this node, the delay can be longer
 * than a round of the search, so it is not suspected yet.
 */
function mayStillAnswer({ downPeriodMs, lastBeat }: Member, now: number, around: Surroundings): boolean {
  if (downPeriodMs === undefined || downPeriodMs === around.limits.downPeriodMs) return false
  const heldMs = Math.min(MAX_HELD_MS, OF_DOWN_PERIOD.step * downPeriodMs)
  const dueAt = lastBeat.heardAt + heldMs + around.hints.answerMs
  return isLarge(around.counts) && now < dueAt
}

function pause(member: Member, search: Search, { limits }: Surroundings): Step {
  const ms = limits.probePeriodMs * backoff(1, MAX_PAUSE_PERIODS, search.round)
  return wait(member, { ...search, is: 'pausing', round: search.round + 1 }, 0.75 * ms, 0.25 * ms)
}

const ping = (member: Member, search: Search): Step =>
  to(withDoubt(member, { search }), { do: 'ping', purpose: search })

const wait = (member: Member, search: Search, ms: number, spreadMs = 0): Step =>
  to(withDoubt(member, { search }), { do: 'wait', ms, spreadMs, next: { is: 'waited', search } })
