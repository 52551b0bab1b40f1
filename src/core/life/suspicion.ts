import { to, type Step } from './evidence.ts'
import { become, type Member, type SuspicionReason } from './member.ts'

export function suspect(member: Member, why: SuspicionReason, since: number): Step {
  if (member.life.is !== 'up') return to(member)
  const suspected = become(member, { is: 'suspected', upAt: member.life.upAt, since, why })
  return to(suspected, { do: 'emit', event: 'suspected', reason: why })
}

/** Ends a suspicion. An answer does not end one for `flooding`: only a call with `ofFlooding` does, and that ends no other. */
export function trust(member: Member, ofFlooding = false): Step {
  const { life } = member
  if (life.is !== 'suspected' || (life.why === 'flooding') !== ofFlooding) return to(member)
  return to(become(member, { is: 'up', upAt: life.upAt }), { do: 'emit', event: 'recovered' })
}
