import type { NodeId } from '../frame.ts'
import { areMany, mayConnectToAll } from '../scale.ts'
import { admissibleUntil, deadlines, FIRST_SIGN_MS, isTooSilentToShow } from './deadlines.ts'
import {
  chain,
  lateHint,
  to,
  type Answered,
  type Effect,
  type EvidenceOf,
  type Step,
  type Surroundings,
} from './evidence.ts'
import { become, clearLoss, ignoreFinding, reasonOf, withDoubt, withProof, type Member } from './member.ts'

// The rule by which a new node comes up, and one that is down or dead comes back (P3).
//
// A stalled link or a paused relay can deliver the beats of a node long after its death, and nothing shows their age. So a beat,
// or an offer in a sync, proves nothing. A silent node returns when an age shows that it has lived since it went down.
//
// A small cluster has no ages, and an unsigned age must not undo a proven death. In these cases, the node must answer something that
// this node has sent since. The cheapest question comes first: a ping through the neighbour that delivered the news. If that neighbour
// has no connection to the node, a challenge follows, which every node of the cluster has to forward.

const DIAL: Effect = { do: 'dial', mode: 'queued', purpose: 'return' }

type News = EvidenceOf<'lived' | 'delivered' | 'offered' | 'notReached' | 'answered' | 'admitted'>

export function weighReturn(member: Member, evidence: News, now: number, around: Surroundings): Step {
  switch (evidence.is) {
    case 'lived':
      return considerAge(member, evidence.at, evidence.via, now, around)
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
  }
}

function comeUp(was: Member, downPeriodMs: number | undefined, now: number, around: Surroundings): Step {
  let member: Member = { ...was, downPeriodMs }
  if (reasonOf(was) === 'replaced') member = ignoreFinding(member, 'replaced')
  if (was.status === 'down') member = withProof(member, { link: undefined })
  member = become(member, { is: 'up', upAt: now })
  if (!isTooSilentToShow(member, now, around)) return to(member, { do: 'emit', event: 'up' })
  return was.life.is === 'joining' ? awaitFirstSign(was, now, around) : to(was)
}

/** A new node that nobody has heard lately gets a short time for a sign of life. Then it is down, like any other silent node. */
export function awaitFirstSign(member: Member, now: number, around: Surroundings): Step {
  const [{ tooSilentAt }, ranTo] = [member.doubt, around.runTime(now)]
  if (ranTo <= admissibleUntil(member, around))
    return to(tooSilentAt === undefined ? member : withDoubt(member, { tooSilentAt: undefined }))
  if (tooSilentAt === undefined) return to(withDoubt(member, { tooSilentAt: ranTo }))
  if (ranTo < tooSilentAt + FIRST_SIGN_MS) return to(member)
  return to(become(member, { is: 'down', reason: 'silent', since: now }))
}

/** True if the node may be shown as soon as the replica has all its known writes. */
const isAwaited = ({ life }: Member): boolean => life.is === 'joining' || life.is === 'returning'

const isHeardLately = (member: Member, now: number, around: Surroundings): boolean =>
  around.runTime(now) <= deadlines(member, around).downAt

const isQuestionOpen = ({ doubt }: Member, now: number, around: Surroundings): boolean =>
  around.runTime(now) < (doubt.questions?.openUntil ?? -Infinity)

/** True if the node is new or has answered, was heard lately, and the replica has all its known writes. */
export function canComeUp(member: Member, now: number, around: Surroundings): boolean {
  if (!isAwaited(member)) return false
  const head = around.held(member.node)
  const isComplete = head?.incarnation === member.lastBeat.incarnation && head.version >= member.latest
  return isComplete && isHeardLately(member, now, around)
}

const isSilent = ({ life }: Member): boolean => life.is === 'down' && life.reason === 'silent'

/**
 * An age from `via` shows that the node lived at `livedAt`. So the node is up at `via`, which can send a beat that is
 * missing here.
 */
function considerAge(member: Member, livedAt: number, via: NodeId, now: number, around: Surroundings): Step {
  if (member.life.is === 'joining') return to(member, { do: 'admit' })
  const syncWith = around.heldBeat(member.node) < member.lastBeat.beat ? via : undefined
  return isSilent(member)
    ? takeAnswer(member, { is: 'answered', askedAt: livedAt, syncWith }, now, around)
    : to(member)
}

/**
 * A silent node was heard, and an age that shows whether it lives is probably on its way. So this notes a question
 * without sending one. If no age comes in the time of an answer, the node gets a challenge.
 */
const awaitAge = (member: Member, now: number, around: Surroundings): Step =>
  to(
    isWorthAsking(member, now, around) && !member.doubt.questions
      ? noteQuestion(member, false, now, around)
      : member,
  )

/** `via` has delivered a beat of the node. */
function considerBeat(member: Member, via: NodeId, now: number, around: Surroundings): Step {
  const { node, life } = member
  if (life.is === 'joining') return to(member, { do: 'admit' })
  if (life.is === 'returning') {
    const peer = life.syncWith === node && around.isNeighbour(node) ? node : via
    const synced = canComeUp(member, now, around) ? to(member, { do: 'sync', via: peer }) : to(member)
    return peer === via ? synced : chain(synced, (next) => pingMeanwhile(next, via, now, around))
  }
  if (isSilent(member) && around.ages.cover(node)) return awaitAge(member, now, around)
  if (!isWorthAsking(member, now, around)) return to(member)
  // The node was taken for dead, but its beats arrive. Perhaps a firewall refused the dials, and is gone now. In a
  // small cluster, all nodes should be neighbours, so it is dialled again.
  const dial = life.is === 'dead' && mayConnectToAll(around.counts) ? [DIAL] : []
  return chain(ping(member, via, via, now, around), (next) => to(next, ...dial))
}

/** `via` has offered the node in a sync, so it is up there. */
function considerOffer(member: Member, via: NodeId, now: number, around: Surroundings): Step {
  const { node, life, status } = member
  if (status === 'up') return to(member)
  if (life.is === 'returning' && life.syncWith === node) {
    if (via === node) return to(become(member, { ...life, syncWith: undefined }), { do: 'admit' })
    // The process that accepted the dial may be a later one with the same id, which `via` does not know yet. So the offer of `via` is not
    // enough: only a head from the node itself shows its incarnation.
    const { reason, since } = life
    return around.isNeighbour(node)
      ? pingMeanwhile(member, via, now, around)
      : considerOffer(become(member, { is: 'down', reason, since }), via, now, around)
  }
  if (isAwaited(member)) return to(member, { do: 'admit' })
  const aged = considerAge(member, around.ages.livedAt(node), via, now, around)
  if (aged.member !== member) return aged
  if (via === node) return ping(member, node, undefined, now, around)
  if (isSilent(member) && around.ages.cover(node)) return awaitAge(member, now, around)
  const asked = isWorthAsking(member, now, around) ? ping(member, via, via, now, around) : undefined
  if (life.is === 'dead' && !mayConnectToAll(around.counts)) return asked ?? to(member, hintOnce(around))
  // When a split heals, many silent nodes are offered at once. They are asked by gossip and not dialled, or each node
  // would connect to each node of the other side.
  const isOneOfMany = areMany(around.counts.silent) || around.requests.isOpen
  if (isOneOfMany && !around.isNeighbour(node))
    return asked ?? (isQuestionOpen(member, now, around) ? to(member) : to(member, { do: 'requestBeats' }))
  return chain(asked ?? to(member), (next) => to(next, DIAL))
}

/** A dial with the purpose `return` has ended. */
export function considerDial(member: Member, isAccepted: boolean, now: number, around: Surroundings): Step {
  // The process that accepts may be a later one with the same id, so the node itself is asked for its head.
  if (isAccepted)
    return takeAnswer(member, { is: 'answered', askedAt: now, syncWith: member.node }, now, around)
  // The dial failed. Either the peer that offered the node has missed its death, or the node lives and this one cannot
  // dial it. A hint helps in both cases: its neighbours probe it, and it sends a beat if it lives.
  return member.status === 'down' ? to(member, hintOnce(around)) : to(member)
}

function takeAnswer(
  member: Member,
  { askedAt, syncWith }: Answered,
  now: number,
  around: Surroundings,
): Step {
  const { life } = member
  if (life.is !== 'down' && life.is !== 'dead' && life.is !== 'returning') return to(member)
  if (askedAt < life.since || !isHeardLately(member, now, around)) return to(member)
  const returning = become(clearLoss({ ...member, answeredAt: askedAt }), {
    ...life,
    is: 'returning',
    syncWith,
  })
  return to(returning, syncWith === undefined ? { do: 'admit' } : { do: 'sync', via: syncWith })
}

/** Asks the node by gossip. */
export function challenge(member: Member, isRepeat: boolean, now: number, around: Surroundings): Step {
  if (member.life.is !== 'down' && member.life.is !== 'dead') return to(member)
  return to(noteQuestion(member, isRepeat, now, around), { do: 'challenge' })
}

/** True if the node has been heard since it went down and since the last question, and no answer is on its way. */
function isWorthAsking(
  { life, lastBeat, doubt: { questions } }: Member,
  now: number,
  around: Surroundings,
): boolean {
  if (life.is !== 'down' && life.is !== 'dead') return false
  if (questions === undefined) return lastBeat.heardAt >= life.since
  return lastBeat.heardAt > questions.lastAt && around.runTime(now) >= questions.openUntil
}

function ping(
  member: Member,
  via: NodeId,
  syncWith: NodeId | undefined,
  now: number,
  around: Surroundings,
): Step {
  const answer: Answered = { is: 'answered', askedAt: now, syncWith }
  return to(noteQuestion(member, false, now, around), { do: 'pingThrough', via, answer })
}

/** The connection over which the node is to send its head may be slow or broken, so it is also asked through `via`. */
function pingMeanwhile(member: Member, via: NodeId, now: number, around: Surroundings): Step {
  return isQuestionOpen(member, now, around) ? to(member) : ping(member, via, via, now, around)
}

function noteQuestion(member: Member, isRepeat: boolean, now: number, around: Surroundings): Member {
  const openUntil = around.runTime(now) + around.hints.answerMs + around.challenges.extraWaitMs
  return withDoubt(member, { questions: { lastAt: now, openUntil, isRepeat } })
}

/** One such hint serves all observers, so it is left out if another node has sent one within a down period. */
const hintOnce = ({ limits }: Surroundings): Effect => lateHint(limits.downPeriodMs)
