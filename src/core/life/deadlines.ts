import { allowedSilenceMs, type LivenessLimits } from '../liveness.ts'
import { scaleOf } from '../scale.ts'
import type { Surroundings } from './evidence.ts'
import { isUnheard, type Member } from './member.ts'

// The deadlines for a silent node. It is down when nobody has heard it for its down period D. What others have heard arrives as ages. Those
// are not signed, so the node is also down when this node has missed two of its heartbeats and D has passed.
//
// The deadlines are in run time, which stands still while this process is paused. So its own pause does not make others look silent.

/** Intervals and thresholds, as fractions of the down period. */
export const OF_DOWN_PERIOD = {
  /** The longest time between two checks of the deadlines, and the longest delay of an answer to a hint or a beat request. */
  step: 1 / 8,
  /** Each link carries the ages at least this often. */
  exchange: 1 / 4,
  /** A node with a higher age is overdue. A lower age for it is then passed on at once, and not with the next exchange. */
  overdue: 3 / 10,
  /** A node with a higher age is suspected. With the default options, the next check comes before half of the period is over. */
  suspect: 9 / 20,
  /** A silent node is asked for a beat when this much time is left before it goes down. */
  ask: 1 / 3,
} as const

/** A former neighbour checks the port of a suspected node once in so many probe periods. */
const PORT_CHECK_PERIODS = 3

/** How long a new node that is too silent to be shown stays `joining`, ms. A node that lives is heard within that time. */
export const FIRST_SIGN_MS = 5_000

type Timing = Pick<Surroundings, 'limits' | 'runTime' | 'counts' | 'ages' | 'load' | 'haveManyDied'>

/**
 * The down period between this node and a member: the longer one of both. Until the member has told its own, it is
 * estimated from the time within which the member promises its next heartbeat. That estimate counts only if it is more
 * than twice the period of this node.
 */
function downPeriodOf(
  { downPeriodMs, lastBeat }: Member,
  { limits, counts }: Pick<Timing, 'limits' | 'counts'>,
): number {
  const estimateMs = (2 * lastBeat.promiseMs) / Math.max(1, scaleOf(counts.all + 1))
  return Math.max(
    limits.downPeriodMs,
    downPeriodMs ?? (estimateMs > 2 * limits.downPeriodMs ? estimateMs : 0),
  )
}

/** Whether its heartbeats alone would show its death too late. */
export const beatsRarely = (member: Member, limits: LivenessLimits): boolean =>
  2 * member.lastBeat.promiseMs > (member.downPeriodMs ?? limits.downPeriodMs)

/** The age above which a member is suspected, ms. */
function suspiciousAgeOf(member: Member, timing: Timing): number {
  const [{ limits, ages, load }, periodMs] = [timing, downPeriodOf(member, timing)]
  // When many nodes have just died, a silent node has probably died too, together with all neighbours that could have
  // reported it. So it is suspected sooner.
  const part = timing.haveManyDied() ? OF_DOWN_PERIOD.exchange : OF_DOWN_PERIOD.suspect
  const slowMs = Math.min((load.stretch - 1) * limits.probeTimeoutMs, OF_DOWN_PERIOD.step * periodMs)
  // The ages of a node behind several gateways or slow links are always high. So a node is suspected only when its age
  // is well above its usual one.
  const unusualMs = Math.min(1.5 * ages.usualMs(member.node), (1 - OF_DOWN_PERIOD.ask) * periodMs)
  return Math.max(part * periodMs + slowMs, unusualMs)
}

/** The run time since which nobody has heard the member, and it has answered no question. */
const silentSinceOf = (member: Member, { ages, runTime }: Timing): number =>
  Math.max(ages.silentSince(member), member.answeredAt === undefined ? -Infinity : runTime(member.answeredAt))

/** When a member that stays silent is suspected, is asked for a beat, is down, and is purged. `periodMs` is the down period that applies. */
export function deadlines(
  member: Member,
  timing: Timing,
): Record<'suspectAt' | 'askAt' | 'downAt' | 'purgeAt' | 'periodMs', number> {
  const { limits, runTime, ages } = timing
  const { life, status, lastBeat, doubt } = member
  const heardHereAt = runTime(lastBeat.heardAt)
  const allowedMs = allowedSilenceMs(lastBeat.promiseMs, limits)
  const periodMs = Math.min(allowedMs, downPeriodOf(member, timing))
  const silentSince = silentSinceOf(member, timing)
  // Only a member that is up has ages to go by. Any other must show that it lives before it comes up.
  const downAt = Math.min(status === 'up' ? silentSince + periodMs : Infinity, heardHereAt + allowedMs)
  // A node that has just come up needs time for its first ages. That delays its suspicion, but never its down (P1).
  const cameUpAt = 'upAt' in life ? runTime(life.upAt) - OF_DOWN_PERIOD.exchange * periodMs : Infinity
  const againAt = (doubt.askedAt ?? -Infinity) + (OF_DOWN_PERIOD.step * periodMs) / 2
  return {
    suspectAt: ages.cover(member.node)
      ? Math.max(cameUpAt, silentSince) + suspiciousAgeOf(member, timing)
      : Infinity,
    askAt: Math.max(downAt - OF_DOWN_PERIOD.ask * periodMs, againAt),
    downAt,
    purgeAt: heardHereAt + limits.permdownPeriodMs,
    periodMs,
  }
}

/**
 * From this run time on, the member has been silent for too long to be shown. A peer that was paused can offer such a
 * node in a sync. If the node rarely sends heartbeats, the limit is earlier by the time that it takes to ask it for a
 * beat. Otherwise it would come up, and go down again before its first age has arrived.
 */
function showableUntil(member: Member, timing: Timing): number {
  const part = beatsRarely(member, timing.limits) ? 1 - OF_DOWN_PERIOD.ask : 1
  return silentSinceOf(member, timing) + part * deadlines(member, timing).periodMs
}

export const isTooSilentToShow = (member: Member, now: number, timing: Timing): boolean =>
  timing.runTime(now) > showableUntil(member, timing)

/**
 * From this run time on, a new member cannot come up without a sign of life. Ages do not extend `downAt` before it is up, so a member whose
 * entries never arrive also reaches this time when its heartbeats stop.
 */
export const admissibleUntil = (member: Member, timing: Timing): number =>
  Math.min(showableUntil(member, timing), deadlines(member, timing).downAt)

/** Whether its age alone keeps the member suspected. */
export const isTooOld = (member: Member, now: number, timing: Timing): boolean =>
  timing.runTime(now) > deadlines(member, timing).suspectAt

/**
 * When to repeat an unanswered ping or challenge to a node that is down. The first one is repeated if the node was heard after it went
 * down. Each further repeat needs the node to be heard after the last one, so that a dead node is not asked for ever.
 */
export function repeatQuestionAt({ life, lastBeat, doubt: { questions } }: Member): number {
  if (questions === undefined || !('since' in life)) return Infinity
  return lastBeat.heardAt > (questions.isRepeat ? questions.lastAt : life.since)
    ? questions.openUntil
    : Infinity
}

/**
 * When to dial a suspected former neighbour, to see whether its port still accepts. A hung process is often killed, and
 * only a refused dial shows that. The transport redials only the peers that it has chosen itself. So if the hung node
 * had opened all its connections, no transport would dial it.
 */
export function checkPortAt(member: Member, { limits, load }: Timing): number {
  if (!isUnheard(member) || member.proof.link !== 'closed') return Infinity
  return (member.doubt.portCheckedAt ?? -Infinity) + PORT_CHECK_PERIODS * limits.probePeriodMs * load.stretch
}

/** Until then, time alone does not change the member. */
export function dueAt(member: Member, timing: Timing): number {
  const { suspectAt, askAt, downAt, purgeAt } = deadlines(member, timing)
  if (member.status === 'up')
    return Math.min(askAt, downAt, member.life.is === 'up' ? suspectAt : checkPortAt(member, timing))
  if (member.life.is === 'joining') {
    const { tooSilentAt } = member.doubt
    return Math.min(
      purgeAt,
      tooSilentAt === undefined ? admissibleUntil(member, timing) : tooSilentAt + FIRST_SIGN_MS,
    )
  }
  return member.life.is === 'returning' ? downAt : Math.min(purgeAt, repeatQuestionAt(member))
}
