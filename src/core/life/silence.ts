import { updateLastBeat, type SignOfLife } from '../liveness.ts'
import { isLarge } from '../scale.ts'
import { deadlines, isTooOld, OF_DOWN_PERIOD, repeatQuestionAt } from './deadlines.ts'
import { chain, down, to, type EvidenceOf, type Step, type Surroundings } from './evidence.ts'
import { become, isUnheard, reasonOf, withDoubt, withProof, type Member } from './member.ts'
import { beatDisproves, messageDisproves, purge, recheckFirewall, restart } from './proof.ts'
import { awaitFirstSign, challenge } from './return.ts'
import { endSearch, heardAt, isOrWasNeighbour } from './search.ts'
import { suspect, trust } from './suspicion.ts'

// The rule for silence: a node is down when nobody has heard it for its down period. `deadlines.ts` has the times.

type SignOrTime = EvidenceOf<'time' | 'beat' | 'lived' | 'connected' | 'heardDirectly' | 'reached'>

export function weighSilence(member: Member, evidence: SignOrTime, now: number, around: Surroundings): Step {
  const { life } = member
  switch (evidence.is) {
    case 'time':
      return passTime(member, now, around)
    case 'beat':
      return hearBeat(member, evidence.sign, now, around)
    case 'lived':
      return life.is === 'suspected' && evidence.at > life.since && !isTooOld(member, now, around)
        ? trust(endSearch(member))
        : to(member)
    case 'connected':
      return hearDirectly(withProof(endSearch(member), { link: undefined }), now, around)
    case 'heardDirectly':
      return hearDirectly(member, now, around)
    case 'reached':
      return isTooOld(member, now, around) ? to(member) : trust(member)
  }
}

function passTime(member: Member, now: number, around: Surroundings): Step {
  const { life, status } = member
  const { suspectAt, askAt, downAt, purgeAt, periodMs } = deadlines(member, around)
  const ranTo = around.runTime(now)
  if (ranTo > purgeAt) return purge(member, reasonOf(member) ?? 'silent')
  if (life.is === 'joining') return awaitFirstSign(member, now, around)
  if (life.is === 'returning' && ranTo > downAt)
    return to(become(member, { is: 'down', reason: life.reason, since: now }))
  if (status !== 'up')
    return ranTo >= repeatQuestionAt(member) ? challenge(member, true, now, around) : to(member)
  if (ranTo > downAt) return to(become(member, { is: 'down', reason: 'silent', since: now }), down('silent'))
  const isSilent = ranTo > suspectAt
  // The suspicion is dated back by one exchange of ages. An age that is still on its way may show that the node lived shortly before now, and
  // that must end the suspicion too.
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

/** A message over a connection keeps a node up, but does not bring it back. */
function hearDirectly(member: Member, now: number, around: Surroundings): Step {
  if (member.status !== 'up') return to(member)
  const heard = { ...member, lastBeat: { ...member.lastBeat, heardAt: now } }
  return chain(trust(messageDisproves(heard, around)), (next) => recheckFirewall(next, now, around))
}

function hearBeat(was: Member, sign: SignOfLife, now: number, around: Surroundings): Step {
  const { node, life } = was
  const lastBeat = updateLastBeat(was.lastBeat, sign, now, life.is === 'joining')
  if (lastBeat === was.lastBeat) return to(was)
  if (lastBeat.incarnation > was.lastBeat.incarnation) return restart(was, lastBeat)
  const member = beatDisproves({ ...was, lastBeat }, sign.direct, around)
  // A forwarded beat may be from before the node stopped answering.
  const isAnswer = life.is === 'suspected' && sign.heardAt > life.since + around.limits.probeTimeoutMs
  // A search accepts any beat after the last hint as an answer. In a large cluster, its next round or the next beat may be many seconds away,
  // so such a beat ends the suspicion right here.
  const endsSearch =
    isLarge(around.counts) && !around.isNeighbour(node) && sign.heardAt >= around.hints.lastAt(node)
  return (sign.direct || isAnswer || endsSearch) && !isTooOld(member, now, around)
    ? trust(member)
    : to(member)
}
