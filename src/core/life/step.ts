import { judgeDial, type Absence, type Finding } from '../dial-verdict.ts'
import { updateLastBeat, type SignOfLife } from '../liveness.ts'
import { isLarge } from '../scale.ts'
import {
  chain,
  to,
  type Effect,
  type Evidence,
  type Purpose,
  type Step,
  type Surroundings,
} from './evidence.ts'
import { become, newMember, ignoreFinding, reasonOf, clearLoss, withDoubt } from './member.ts'
import type { DownReason, Member } from './member.ts'
import {
  canComeUp,
  challenge,
  considerAge,
  considerBeat,
  considerDial,
  considerOffer,
  takeAnswer,
} from './return.ts'
import {
  beginSearch,
  CHECK_INTERVAL_MS,
  checkHint,
  continueSearch,
  endSearch,
  heardAt,
  isMissing,
  isSplit,
  isWorthDialling,
  suspect,
  trust,
} from './search.ts'
import { checkPortAt, deadlines, isTooOld, OF_DOWN_PERIOD, repeatQuestionAt } from './silence.ts'

/** The only place in which the life of a member changes. It has no clock, socket or promise. */
export function step(member: Member, evidence: Evidence, now: number, around: Surroundings): Step {
  const { life, status, lastBeat, doubt } = member
  switch (evidence.is) {
    case 'lived':
      if (life.is !== 'suspected') return considerAge(member, evidence.at, evidence.via, now, around)
      return evidence.at > life.since && !isTooOld(member, now, around)
        ? trust(endSearch(member))
        : to(member)
    case 'time':
      return chain(passTime(member, now, around), (next) => checkPort(next, now, around))
    case 'beat':
      return hearBeat(member, evidence.sign, now, around)
    case 'heardDirectly':
      return hearDirectly(member, now, around)
    case 'reached':
      return isTooOld(member, now, around) ? to(member) : trust(member)
    case 'contradicted':
      return life.is === 'dead' ? to(member) : to(clearLoss(member))
    case 'delivered':
      return considerBeat(member, evidence.via, now, around)
    case 'offered':
      return considerOffer(member, evidence.via, now, around)
    case 'notReached':
      return challenge(member, false, now, around)
    case 'answered':
      return takeAnswer(member, evidence, now, around)
    case 'admitted':
      return canComeUp(member, now, around) ? comeUp(member, evidence.downPeriodMs, now, around) : to(member)
    case 'connected': {
      const found = hearDirectly(withDoubt(member, { link: undefined, search: undefined }), now, around)
      return to(found.member, ...found.effects, ...checkFirewall(member, around))
    }
    case 'hangingUp':
      return to(withDoubt(member, { link: 'closing' }))
    case 'disconnected': {
      const isLoss = doubt.link !== 'closing' && !evidence.hasTimedOut
      return to(withDoubt(member, { link: 'closed', lostAt: isLoss ? now : doubt.lostAt }))
    }
    // An address is no identity. So a node that is up is first asked whether it lives.
    case 'addressTaken':
      return to(withDoubt(member, { addressTakenAt: now }))
    case 'addressClaimed':
      if (isRecent(doubt.checkedAt?.claim, now)) return to(member)
      return to(
        withDoubt(member, { addressTakenAt: now, checkedAt: { ...doubt.checkedAt, claim: now } }),
        dial('conflict'),
      )
    case 'hinted':
      if (status !== 'up') return to(member)
      return checkHint(
        evidence.kind === 'lost' ? withDoubt(member, { lostAt: now }) : member,
        evidence.kind,
        now,
        around,
      )
    case 'checkDue':
      if (lastBeat.heardAt > evidence.unlessHeardAfter || !isMissing(member, around)) return to(member)
      if (evidence.kind === 'silent' && !isWorthDialling(member, around))
        return beginSearch(member, 'silent', now, around)
      // Not queued, because other hints must not hide a death. The transport limits dials of unproven addresses.
      return to(member, { do: 'dial', mode: 'port', purpose: evidence.kind })
    case 'dialled':
      return weighDial(member, evidence.found, evidence.purpose, now, around)
    case 'pinged': {
      const { isReached, purpose } = evidence
      return isReached && purpose === doubt.search && !isTooOld(member, now, around)
        ? trust(endSearch(member))
        : continueSearch(member, purpose, now, around)
    }
    case 'waited':
      return chain(continueSearch(member, evidence.search, now, around), (next) =>
        life.is === 'up' && isUnheard(next) && isAddressTaken(next) ? to(next, dial('conflict')) : to(next),
      )
    case 'lastProbe':
    case 'unanswered':
      if (life.is !== 'up' || Math.max(heardAt(member, around), life.upAt) >= evidence.askedAt)
        return to(member)
      if (evidence.is === 'lastProbe')
        return isSplit(around) ? to(member) : to(member, ask(now - evidence.askedAt))
      return chain(suspect(member, 'unanswered', now), (next) => to(next, { do: 'hint', kind: 'silent' }))
    case 'flooding':
      return suspect(member, 'flooding', now)
    case 'withinLimits':
      return trust(member, true)
    case 'removed':
      return purge(member, evidence.reason)
    case 'left': {
      // An old goodbye says nothing about a later incarnation, which may be behind a network split.
      const { incarnation } = evidence
      if (incarnation < lastBeat.incarnation) return to(member)
      return purge({ ...member, lastBeat: { ...lastBeat, incarnation, beat: Infinity } }, 'left')
    }
  }
}

const FIREWALL_CHECK: Effect = { do: 'dial', mode: 'port', purpose: 'firewall' }
const FIREWALL_RECHECK: Effect = { do: 'dial', mode: 'accepted', purpose: 'firewall' }
const dial = (purpose: Purpose): Effect => ({ do: 'dial', mode: 'queued', purpose })
const ask = (pauseMs: number): Effect => ({ do: 'hint', kind: 'late', pauseMs })
const down = (reason: DownReason): Effect => ({ do: 'emit', event: 'down', reason })
const isUnheard = ({ life }: Member): boolean => life.is === 'suspected' && life.why !== 'flooding'
const isAddressTaken = ({ doubt, lastBeat }: Member): boolean =>
  (doubt.addressTakenAt ?? -Infinity) >= lastBeat.heardAt
/**
 * A firewall may refuse all dials to a neighbour that has dialled this node. When their connection closes, that would look like a kill.
 * So this node tries the addresses of each new neighbour, and after a refusal once more in each down period.
 */
const checkFirewall = ({ node, status, ignoredFindings }: Member, around: Surroundings): Effect[] =>
  status === 'up' && around.isNeighbour(node) && !ignoredFindings.includes('refused') ? [FIREWALL_CHECK] : []
const isRecent = (at: number | undefined, now: number): boolean =>
  at !== undefined && now - at < CHECK_INTERVAL_MS

const isOrWasNeighbour = ({ node, doubt }: Member, around: Surroundings): boolean =>
  around.isNeighbour(node) || doubt.link !== undefined || doubt.search?.cause === 'disconnected'
function passTime(member: Member, now: number, around: Surroundings): Step {
  const { life, status } = member
  const { suspectAt, askAt, downAt, purgeAt, periodMs } = deadlines(member, around)
  const ranTo = around.runTime(now)
  if (ranTo > purgeAt) return purge(member, reasonOf(member) ?? 'silent')
  if (life.is === 'returning' && ranTo > downAt)
    return to(become(member, { is: 'down', reason: life.reason, since: now }))
  if (status !== 'up')
    return ranTo >= repeatQuestionAt(member) ? challenge(member, true, now, around) : to(member)
  if (ranTo > downAt) return to(become(member, { is: 'down', reason: 'silent', since: now }), down('silent'))
  const isSilent = ranTo > suspectAt
  // Ages take some time to arrive. So one from shortly before this moment also ends the suspicion.
  const judged = isSilent
    ? suspect(member, 'unreachable', now - OF_DOWN_PERIOD.exchange * periodMs)
    : to(member)
  if (ranTo <= askAt || (isSilent && around.ages.areManyOverdue())) return judged
  // The node may have a longer `downPeriodMs`, or its last beat may be lost. So it is asked for a beat before it goes down.
  // If it is silent for everybody, its neighbours ask twice. The others ask only if there was no hint during the silence.
  const silentPauseMs = isOrWasNeighbour(member, around) ? periodMs / 6 : now - heardAt(member, around)
  const isMissedByAll = isSilent || (isUnheard(member) && around.ages.cover(member.node))
  const pauseMs = isMissedByAll ? silentPauseMs : (downAt - ranTo) / 4
  return chain(judged, (next) =>
    to(withDoubt(next, { askedAt: ranTo }), { do: 'hint', kind: 'late', pauseMs, isDue: true }),
  )
}

function checkPort(member: Member, now: number, around: Surroundings): Step {
  const ranTo = around.runTime(now)
  return ranTo < checkPortAt(member, around)
    ? to(member)
    : to(withDoubt(member, { portCheckedAt: ranTo }), { do: 'dial', mode: 'port', purpose: 'suspicion' })
}

function purge(member: Member, reason: DownReason): Step {
  const hide = member.status === 'up' ? [down(reason)] : []
  return to(become(member, { is: 'gone', reason }), ...hide, { do: 'emit', event: 'purged', reason })
}

/** A message over a connection keeps a node up, but does not bring it back. */
function hearDirectly(member: Member, now: number, around: Surroundings): Step {
  if (member.status !== 'up') return to(member)
  const heard = { ...member, lastBeat: { ...member.lastBeat, heardAt: now } }
  const { absence, firewallCheckedAt = now } = member.doubt
  const trusted = trust(
    endLoss(absence && around.isNeighbour(member.node) ? ignoreFinding(heard) : heard, around),
  )
  if (now - firewallCheckedAt < around.limits.downPeriodMs) return trusted
  // The firewall may be gone.
  return chain(trusted, (next) => to(withDoubt(next, { firewallCheckedAt: now }), FIREWALL_RECHECK))
}

function hearBeat(was: Member, sign: SignOfLife, now: number, around: Surroundings): Step {
  const { node, life, doubt } = was
  const lastBeat = updateLastBeat(was.lastBeat, sign, now, life.is === 'joining')
  if (lastBeat === was.lastBeat) return to(was)
  if (lastBeat.incarnation > was.lastBeat.incarnation) {
    const fresh = newMember(node, lastBeat)
    // A hang-up closes all connections to an id, including one to the new incarnation. If a firewall then refuses the next dial,
    // the living node would look killed. So the new incarnation inherits the fact that this node closed the connection.
    const hasFirewall = was.ignoredFindings.includes('refused')
    const next = doubt.link === 'closing' && hasFirewall ? withDoubt(fresh, { link: 'closing' }) : fresh
    return to(next, ...reportDeath(was, 'replaced'), { do: 'emit', event: 'restarted' })
  }

  let member: Member = { ...was, lastBeat }
  // No message is on its way for so long.
  const madeAfter = lastBeat.heardAt - around.limits.downPeriodMs
  if (doubt.absence && madeAfter > doubt.absence.since) member = ignoreFinding(member)
  // Without a connection, the message may have waited here since before the node died.
  if (sign.direct && (doubt.absence ?? doubt.lostAt) !== undefined && around.isNeighbour(node))
    member = clearLoss(member)
  member = endLoss(member, around)
  // A forwarded beat may be from before the node stopped answering.
  const isAnswer = life.is === 'suspected' && sign.heardAt > life.since + around.limits.probeTimeoutMs
  // A search accepts any beat after the last hint. In a large cluster, its next round or the next beat may be many seconds away.
  const endsSearch =
    isLarge(around.counts) && !around.isNeighbour(node) && sign.heardAt >= around.hints.lastAt(node)
  return (sign.direct || isAnswer || endsSearch) && !isTooOld(member, now, around)
    ? trust(member)
    : to(member)
}

/** A sign of life ends a loss, unless it comes so soon that it may be from before it. */
function endLoss(member: Member, { limits }: Surroundings): Member {
  const { lostAt } = member.doubt
  const isOver = lostAt !== undefined && member.lastBeat.heardAt > lostAt + limits.probeTimeoutMs
  return isOver ? withDoubt(member, { lostAt: undefined }) : member
}

function comeUp(was: Member, downPeriodMs: number | undefined, now: number, around: Surroundings): Step {
  let member: Member = { ...was, downPeriodMs }
  if (reasonOf(was) === 'replaced') member = ignoreFinding(member, 'replaced')
  if (was.status === 'down') member = withDoubt(member, { link: undefined })
  member = become(member, { is: 'up', upAt: now })
  // A peer that was paused offers nodes that nobody may have heard for a down period. They wait for a lower age.
  if (around.runTime(now) > deadlines(member, around).downAt) return to(was)
  return to(member, { do: 'emit', event: 'up' }, ...checkFirewall(member, around))
}

function weighFirewallCheck(member: Member, found: Finding, now: number): Member {
  const { doubt, ignoredFindings } = member
  if (found === 'refused') {
    const absence = ignoredFindings.includes(found) ? doubt.absence : { found, since: now }
    return withDoubt(member, { absence, firewallCheckedAt: now })
  }
  // A dial can time out before its refusal is read, and a firewall may drop some packets instead of rejecting them.
  if (doubt.firewallCheckedAt === undefined || found === 'unknown') return member
  return {
    ...withDoubt(member, { firewallCheckedAt: undefined }),
    ignoredFindings: ignoredFindings.filter((each) => each !== 'refused'),
  }
}

/**
 * A refused dial, or another node at the address, proves a death only if the node is also lost. Otherwise a firewall, or a private
 * address that exists on two hosts, would take living nodes down. A node is lost in these cases:
 *
 * - Its last connection has closed, here or at the sender of a hint. That does not count if this node hung up itself.
 * - It answers nobody, and another node has announced its addresses since it was last heard.
 * - It answers nobody, and dials that used to time out are now refused. So a process that hangs and is then killed is found dead.
 * - It is down already, and another node answers in its place.
 */
function weighDial(was: Member, found: Finding, purpose: Purpose, now: number, around: Surroundings): Step {
  const { node, life, doubt, ignoredFindings } = was
  if (purpose === 'firewall') return to(weighFirewallCheck(was, found, now))
  const hasTimedOut = doubt.timedOutAt !== undefined && doubt.timedOutAt >= was.lastBeat.heardAt
  // A silence backs a finding that is new, but not one on a path that has always led nowhere.
  const isSilent = was.status !== 'up' || isUnheard(was)
  const isNew =
    life.is === 'down' ? found === 'replaced' || hasTimedOut : doubt.link === 'closed' && hasTimedOut
  const isConfirmedBySilence = isSilent && (isNew || isAddressTaken(was))
  const isLost = doubt.lostAt !== undefined || life.is === 'dead' || isConfirmedBySilence
  const verdict = judgeDial(found, { isConnected: around.isNeighbour(node), isLost, ignoredFindings })
  const isAbsent = verdict !== 'alive' && (found === 'refused' || found === 'replaced')
  const isNews = isAbsent && doubt.absence?.found !== found && !ignoredFindings.includes(found)
  let member = isNews ? withDoubt(was, { absence: { found, since: now } }) : was
  if (found === 'unknown') member = withDoubt(member, { timedOutAt: now })
  if (verdict === 'refused' || verdict === 'replaced')
    return chain(die(member, verdict, now, around), (dead) => followDial(dead, verdict, purpose, now, around))
  if (verdict === 'alive' || (purpose !== 'transport' && purpose !== 'conflict'))
    return followDial(member, verdict, purpose, now, around)
  if (doubt.link !== 'closed') return isNews ? beginSearch(member, 'late', now, around) : to(member)
  // Refusals come fast and often, so only the first one after a connection counts.
  return beginSearch(isAbsent ? withDoubt(member, { link: undefined }) : member, 'disconnected', now, around)
}

/** Goes on with what the dial was for. */
function followDial(
  member: Member,
  verdict: Finding,
  purpose: Purpose,
  now: number,
  around: Surroundings,
): Step {
  if (purpose === 'transport' || purpose === 'conflict' || purpose === 'suspicion') return to(member)
  if (purpose === 'return') return considerDial(member, verdict === 'alive', now, around)
  if (verdict === 'alive') return trust(endSearch(member))
  if (typeof purpose === 'object') return continueSearch(member, purpose, now, around)
  // It was heard while the dial ran. The hint of a search would make the others dial and search again, without end.
  const hintedAt = purpose === 'firewall' ? undefined : member.doubt.checkedAt?.[purpose]
  if (member.lastBeat.heardAt > (hintedAt ?? Infinity) + around.limits.probeTimeoutMs) return to(member)
  return beginSearch(member, purpose === 'late' ? 'late' : 'silent', now, around)
}

function die(member: Member, found: Absence, now: number, around: Surroundings): Step {
  const { life, status } = member
  if (life.is === 'dead') return to(member)
  // A beat on its way may be later than the first refusal of a firewall. It must be later than the proof.
  const proven = withDoubt(member, { absence: { found, since: now } })
  const dead = become(proven, { is: 'dead', reason: found, since: now })
  // It may live on another host with the same address.
  if (status === 'joining') return challenge(dead, false, now, around)
  if (status !== 'up') return to(dead, ...reportDeath(member, found))
  if (isLarge(around.counts) && !isOrWasNeighbour(member, around)) return to(dead, down(found))
  return to(dead, down(found), { do: 'hint', kind: 'lost' })
}

function reportDeath(was: Member, reason: Absence): Effect[] {
  if (was.status === 'up') return [down(reason)]
  return reasonOf(was) === 'silent' ? [{ do: 'emit', event: 'dead', reason }] : []
}
