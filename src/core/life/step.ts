import { chain, to, type Evidence, type Step, type Surroundings } from './evidence.ts'
import type { Member } from './member.ts'
import { checkFirewall, checkPort, weighProof } from './proof.ts'
import { weighReturn } from './return.ts'
import { weighSearch } from './search.ts'
import { weighSilence } from './silence.ts'
import { suspect, trust } from './suspicion.ts'

/**
 * The only place in which the life of a member changes. It has no clock, socket or promise. Each piece of evidence belongs to one rule:
 *
 * - silence: a node that nobody hears is suspected, then down, then purged
 * - proof: a node is dead at once if it says so, or if a dial shows it
 * - search: a node that may have failed is probed, or sought through others
 * - return: a node that is new or down comes up when it has shown that it lives
 */
export function step(member: Member, evidence: Evidence, now: number, around: Surroundings): Step {
  switch (evidence.is) {
    case 'time':
      return chain(weighSilence(member, evidence, now, around), (next) => checkPort(next, now, around))
    case 'connected':
      return chain(weighSilence(member, evidence, now, around), (next) =>
        to(next, ...checkFirewall(member, around)),
      )
    case 'beat':
    case 'heardDirectly':
    case 'reached':
      return weighSilence(member, evidence, now, around)
    case 'lived':
      return (member.status === 'up' ? weighSilence : weighReturn)(member, evidence, now, around)
    case 'hangingUp':
    case 'disconnected':
    case 'addressTaken':
    case 'addressAnnounced':
    case 'atOurAddress':
    case 'contradicted':
    case 'dialled':
    case 'left':
    case 'removed':
      return weighProof(member, evidence, now, around)
    case 'hinted':
    case 'markedDead':
    case 'answersLate':
    case 'checkDue':
    case 'lastProbe':
    case 'unanswered':
    case 'pinged':
    case 'waited':
      return weighSearch(member, evidence, now, around)
    case 'delivered':
    case 'offered':
    case 'notReached':
    case 'answered':
      return weighReturn(member, evidence, now, around)
    case 'admitted':
      return chain(weighReturn(member, evidence, now, around), (next) =>
        next === member ? to(next) : to(next, ...checkFirewall(next, around)),
      )
    // A node that exceeds a limit has not failed. It is suspected all the same, so that lookups avoid it.
    case 'flooding':
      return suspect(member, 'flooding', now)
    case 'withinLimits':
      return trust(member, true)
  }
}
