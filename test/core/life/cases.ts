import type { Evidence, Surroundings } from '../../../src/core/life/evidence.ts'
import { newMember, type Doubt, type Life, type Member, type Proof } from '../../../src/core/life/member.ts'
import { step } from '../../../src/core/life/step.ts'

export const NOW = 100_000
export const [PROBE_MS, TIMEOUT_MS, DOWN_MS, PURGE_MS] = [1_000, 500, 12_000, 60_000]
export const HEARD_AT = NOW - 2_000
export const DOWN_AT = NOW - 1_000

export const AROUND: Surroundings = {
  limits: {
    broadcastPeriodMs: 600,
    probePeriodMs: PROBE_MS,
    probeTimeoutMs: TIMEOUT_MS,
    downPeriodMs: DOWN_MS,
    permdownPeriodMs: PURGE_MS,
  },
  counts: { all: 4, up: 4, rare: 0, silent: 0, searched: 0 },
  isNeighbour: () => false,
  haveManyDied: () => false,
  held: () => ({ incarnation: 1, version: 0 }),
  heldBeat: () => 1,
  ages: {
    cover: () => false,
    livedAt: () => -Infinity,
    silentSince: () => Infinity,
    areManyOverdue: () => false,
  },
  hints: { answerMs: 700, areAsksFrequent: false, lastAt: () => -Infinity },
  requests: { isOpen: false },
  load: { stretch: 1 },
  challenges: { extraWaitMs: 0 },
  runTime: (at) => at,
}
export const CONNECTED = { isNeighbour: () => true }
export const counts = (some: Partial<Surroundings['counts']>) => ({ counts: { ...AROUND.counts, ...some } })

/** A large cluster, in which the member was last known to live at this time. */
export const aged = (livedAt: number, areManyOverdue = false) => ({
  ...counts({ all: 40, up: 40 }),
  ages: {
    cover: () => true,
    livedAt: () => livedAt,
    usualMs: () => 0,
    silentSince: ({ lastBeat }: Member) => Math.max(lastBeat.heardAt, livedAt),
    areManyOverdue: () => areManyOverdue,
  },
})

const inState = (status: Member['status'], life: Life): Member => ({
  ...newMember('b', { incarnation: 1, beat: 1, promiseMs: 1_000, heardAt: HEARD_AT }),
  status,
  life,
})
export const JOINING = inState('joining', { is: 'joining' })
export const UP = inState('up', { is: 'up', upAt: 0 })
export const SUSPECTED = inState('up', { is: 'suspected', upAt: 0, since: HEARD_AT, why: 'unanswered' })
export const FLOODING = inState('up', { is: 'suspected', upAt: 0, since: HEARD_AT, why: 'flooding' })
export const DOWN = inState('down', { is: 'down', reason: 'silent', since: DOWN_AT })
export const RETURNING = inState('down', { is: 'returning', reason: 'silent', since: DOWN_AT })
export const DEAD = inState('down', { is: 'dead', reason: 'refused', since: DOWN_AT })

/** Replaces all that is collected about the member. */
export function doubted(member: Member, fields: Doubt & Partial<Proof>): Member {
  const { askedAt, portCheckedAt, checkedAt, search, questions, ...proof } = fields
  return {
    ...member,
    doubt: { askedAt, portCheckedAt, checkedAt, search, questions },
    proof: { ignoredFindings: member.proof.ignoredFindings, ...proof },
  }
}

/** All that is collected about the member, but for the findings that it has outlived. */
export const doubtOf = ({ doubt, proof }: Member) => ({ ...doubt, ...proof, ignoredFindings: undefined })
export const heard = (member: Member, heardAt: number): Member => ({
  ...member,
  lastBeat: { ...member.lastBeat, heardAt },
})

/** One step at `NOW`. Its `outcome` is the next state and the names of the effects, as in `up: dial hint`. */
export function tell(was: Member, evidence: Evidence, around: Partial<Surroundings> = {}) {
  const { member, effects } = step(was, evidence, NOW, { ...AROUND, ...around })
  const names = effects.map((effect) => (effect.do === 'emit' ? effect.event : effect.do))
  return { member, doubt: doubtOf(member), effects, outcome: `${member.life.is}: ${names.join(' ')}`.trim() }
}
