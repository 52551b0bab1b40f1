import { judgeDial, type Absence, type Finding } from '../dial-verdict.ts'
import type { LastBeat } from '../liveness.ts'
import { isLarge } from '../scale.ts'
import { checkPortAt } from './deadlines.ts'
import { chain, down, to } from './evidence.ts'
import type { Effect, EvidenceOf, Purpose, Step, Surroundings } from './evidence.ts'
import { become, clearLoss, ignoreFinding, isAddressTaken, isUnheard, newMember, reasonOf } from './member.ts'
import { withDoubt, withProof, type DownReason, type Member } from './member.ts'
import { challenge, considerDial } from './return.ts'
import {
  beginSearch,
  CHECK_INTERVAL_MS,
  continueSearch,
  DIAL_CONFLICT,
  endSearch,
  isOrWasNeighbour,
} from './search.ts'
import { trust } from './suspicion.ts'

// The rule for the proof of a death. `Proof` in `member.ts` has the table of what is collected for it.

type Clue = EvidenceOf<
  | 'hangingUp'
  | 'disconnected'
  | 'addressTaken'
  | 'addressAnnounced'
  | 'atOurAddress'
  | 'contradicted'
  | 'dialled'
  | 'left'
  | 'removed'
>

export function weighProof(member: Member, evidence: Clue, now: number, around: Surroundings): Step {
  const { life, lastBeat, proof, doubt } = member
  switch (evidence.is) {
    case 'hangingUp':
      return to(withProof(member, { link: 'closing' }))
    case 'disconnected': {
      const isLoss = proof.link !== 'closing' && !evidence.hasTimedOut
      return to(withProof(member, { link: 'closed', lostAt: isLoss ? now : proof.lostAt }))
    }
    // Two living nodes can have the same address, on different hosts. So this is only noted, and a dial decides whether the node is dead.
    case 'addressTaken':
      return to(withProof(member, { addressTakenAt: now }))
    case 'addressAnnounced': {
      if (now - (doubt.checkedAt?.place ?? -Infinity) < CHECK_INTERVAL_MS) return to(member)
      const checked = withDoubt(member, { checkedAt: { ...doubt.checkedAt, place: now } })
      return to(withProof(checked, { addressTakenAt: now }), DIAL_CONFLICT)
    }
    // A dial would only reach this node itself, so its result `replaced` is taken without dialling.
    case 'atOurAddress':
      return weighDial(withProof(member, { addressTakenAt: now }), 'replaced', 'conflict', now, around)
    case 'contradicted':
      return life.is === 'dead' ? to(member) : to(clearLoss(member))
    case 'dialled':
      return weighDial(member, evidence.found, evidence.purpose, now, around)
    case 'left': {
      // An old goodbye says nothing about a later incarnation, which may be behind a network split.
      const { incarnation } = evidence
      if (incarnation < lastBeat.incarnation) return to(member)
      return purge({ ...member, lastBeat: { ...lastBeat, incarnation, beat: Infinity } }, 'left')
    }
    case 'removed':
      return purge(member, evidence.reason)
  }
}

const answersNobody = (member: Member): boolean => member.status !== 'up' || isUnheard(member)
const hasTimedOut = ({ proof, lastBeat }: Member): boolean =>
  (proof.timedOutAt ?? -Infinity) >= lastBeat.heardAt

/**
 * A refused dial, or another node at the address, proves a death only on one of these grounds. Otherwise a firewall, or a private
 * address that exists on two hosts, would take living nodes down.
 */
const GROUNDS: Readonly<Record<string, (member: Member, found: Finding) => boolean>> = {
  'its last connection has closed, here or at the sender of a hint': ({ proof }) =>
    proof.lostAt !== undefined,
  'it answers nobody, and another node has announced its addresses': (member) =>
    answersNobody(member) && isAddressTaken(member),
  // A process that hangs and is then killed: dials time out first, and are refused afterwards. If they were always refused, as by a firewall,
  // one more refusal shows nothing.
  'it answers nobody, and its dials have timed out until now': (member) =>
    answersNobody(member) &&
    hasTimedOut(member) &&
    (member.life.is === 'down' || member.proof.link === 'closed'),
  'it is down, and another node answers in its place': ({ life }, found) =>
    life.is === 'down' && found === 'replaced',
  'its death is proven already': ({ life }) => life.is === 'dead',
}

function weighDial(was: Member, found: Finding, purpose: Purpose, now: number, around: Surroundings): Step {
  if (purpose === 'firewall') return to(weighFirewallCheck(was, found, now))
  const { absence, link, ignoredFindings } = was.proof
  const isLost = Object.values(GROUNDS).some((holds) => holds(was, found))
  const verdict = judgeDial(found, { isConnected: around.isNeighbour(was.node), isLost, ignoredFindings })
  const isAbsent = verdict !== 'alive' && (found === 'refused' || found === 'replaced')
  const isNews = isAbsent && absence?.found !== found && !ignoredFindings.includes(found)
  let member = isNews ? withProof(was, { absence: { found, since: now } }) : was
  if (found === 'unknown') member = withProof(member, { timedOutAt: now })
  if (verdict === 'refused' || verdict === 'replaced')
    return chain(die(member, verdict, now, around), (dead) => followDial(dead, verdict, purpose, now, around))
  if (verdict === 'alive' || (purpose !== 'transport' && purpose !== 'conflict'))
    return followDial(member, verdict, purpose, now, around)
  if (link !== 'closed') return isNews ? beginSearch(member, 'late', now, around) : to(member)
  // Redials are refused quickly and often. Clearing `link` lets only the first refusal after the connection closed begin a search.
  return beginSearch(isAbsent ? withProof(member, { link: undefined }) : member, 'disconnected', now, around)
}

/** Goes on with what the dial was for. */
function followDial(
  member: Member,
  verdict: Finding,
  purpose: Exclude<Purpose, 'firewall'>,
  now: number,
  around: Surroundings,
): Step {
  if (purpose === 'transport' || purpose === 'conflict' || purpose === 'suspicion') return to(member)
  if (purpose === 'return') return considerDial(member, verdict === 'alive', now, around)
  if (verdict === 'alive') return trust(endSearch(member))
  if (typeof purpose === 'object') return continueSearch(member, purpose, now, around)
  // No search if the node was heard while the dial ran. The hint of that search would make the others dial and search again, without end.
  const hintedAt = member.doubt.checkedAt?.[purpose] ?? Infinity
  if (member.lastBeat.heardAt > hintedAt + around.limits.probeTimeoutMs) return to(member)
  return beginSearch(member, purpose === 'late' ? 'late' : 'silent', now, around)
}

function die(member: Member, found: Absence, now: number, around: Surroundings): Step {
  const { life, status } = member
  if (life.is === 'dead') return to(member)
  // `absence.since` moves to now. A firewall may have refused dials long before the death, and a delayed beat from that time must not count
  // as a sign that the node has outlived this refusal (see `beatDisproves`).
  const proven = withProof(member, { absence: { found, since: now } })
  const dead = become(proven, { is: 'dead', reason: found, since: now })
  // A new node may live on another host that has the same address as the one that was dialled. So it is asked by gossip.
  if (status === 'joining') return challenge(dead, false, now, around)
  if (status !== 'up') return to(dead, ...reportDeath(member, found))
  if (isLarge(around.counts) && !isOrWasNeighbour(member, around)) return to(dead, down(found))
  return to(dead, down(found), { do: 'hint', kind: 'lost' })
}

function reportDeath(was: Member, reason: Absence): Effect[] {
  if (was.status === 'up') return [down(reason)]
  return reasonOf(was) === 'silent' ? [{ do: 'emit', event: 'dead', reason }] : []
}

/** A higher incarnation proves that the earlier one has ended. */
export function restart(was: Member, lastBeat: LastBeat): Step {
  const fresh = newMember(was.node, lastBeat)
  // A hang-up closes all connections to an id, including one to the new incarnation. If a firewall then refuses the next dial,
  // the living node would look killed. So the new incarnation inherits the fact that this node closed the connection.
  const { link, ignoredFindings } = was.proof
  const next = link === 'closing' && ignoredFindings.includes('refused') ? withProof(fresh, { link }) : fresh
  return to(next, ...reportDeath(was, 'replaced'), { do: 'emit', event: 'restarted' })
}

export function purge(member: Member, reason: DownReason): Step {
  const hide = member.status === 'up' ? [down(reason)] : []
  return to(become(member, { is: 'gone', reason }), ...hide, { do: 'emit', event: 'purged', reason })
}

/** Dials a suspected former neighbour, if that is due. */
export function checkPort(member: Member, now: number, around: Surroundings): Step {
  const ranTo = around.runTime(now)
  return ranTo < checkPortAt(member, around)
    ? to(member)
    : to(withDoubt(member, { portCheckedAt: ranTo }), { do: 'dial', mode: 'port', purpose: 'suspicion' })
}

/** The member has just sent something over a connection. */
export const messageDisproves = (member: Member, around: Surroundings): Member =>
  endLoss(member.proof.absence && around.isNeighbour(member.node) ? ignoreFinding(member) : member, around)

/** A new beat of the member has just arrived. `isDirect`: from the member itself. */
export function beatDisproves(was: Member, isDirect: boolean, around: Surroundings): Member {
  const { absence, lostAt } = was.proof
  // No message is on its way for a whole down period, so the beat was made after this time.
  const madeAfter = was.lastBeat.heardAt - around.limits.downPeriodMs
  const member = absence && madeAfter > absence.since ? ignoreFinding(was) : was
  // Without a connection, the message may have waited here since before the node died.
  const isFresh = isDirect && (absence ?? lostAt) !== undefined && around.isNeighbour(was.node)
  return endLoss(isFresh ? clearLoss(member) : member, around)
}

/** A sign of life clears `lostAt`. One within `probeTimeoutMs` does not, because it may have been sent before the connection was lost. */
function endLoss(member: Member, { limits }: Surroundings): Member {
  const isOver = member.lastBeat.heardAt > (member.proof.lostAt ?? Infinity) + limits.probeTimeoutMs
  return isOver ? withProof(member, { lostAt: undefined }) : member
}

/**
 * A firewall may refuse all dials to a neighbour that has dialled this node. When their connection closes, that would look like a kill.
 * So this node tries the addresses of each new neighbour.
 */
export const checkFirewall = ({ node, status, proof }: Member, around: Surroundings): Effect[] =>
  status === 'up' && around.isNeighbour(node) && !proof.ignoredFindings.includes('refused')
    ? [{ do: 'dial', mode: 'port', purpose: 'firewall' }]
    : []

/** After a refusal, this node dials the neighbour again once in each down period, because the firewall may be gone. */
export function recheckFirewall(member: Member, now: number, { limits }: Surroundings): Step {
  if (now - (member.proof.firewallCheckedAt ?? now) < limits.downPeriodMs) return to(member)
  return to(withProof(member, { firewallCheckedAt: now }), {
    do: 'dial',
    mode: 'accepted',
    purpose: 'firewall',
  })
}

function weighFirewallCheck(member: Member, found: Finding, now: number): Member {
  const { absence, firewallCheckedAt, ignoredFindings } = member.proof
  if (found === 'refused')
    return withProof(member, {
      absence: ignoredFindings.includes(found) ? absence : { found, since: now },
      firewallCheckedAt: now,
    })
  // A time-out (`unknown`) does not show that the firewall is gone. A dial can time out before its refusal is read, and a firewall may drop
  // some packets instead of rejecting them.
  if (firewallCheckedAt === undefined || found === 'unknown') return member
  return withProof(member, {
    firewallCheckedAt: undefined,
    ignoredFindings: ignoredFindings.filter((each) => each !== 'refused'),
  })
}
