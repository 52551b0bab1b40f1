import {
  allowedSilenceMs,
  callDueAt,
  judge,
  type Call,
  type LivenessLimits,
  type Verdict,
} from '../liveness.ts'
import type { Timing } from './evidence.ts'
import { withDoubt, type Member } from './member.ts'

/** The call that the member has not answered. */
const openCall = ({ call, lastBeat }: Member): Call | undefined =>
  call !== undefined && call.at > lastBeat.heardAt ? call : undefined

export function judgeSilence(member: Member, now: number, limits: LivenessLimits): Verdict {
  const { heardAt, promiseMs } = member.lastBeat
  const verdict = judge(now - heardAt, promiseMs, limits)
  return verdict === 'up' && now > callDueAt(openCall(member), heardAt, limits) ? 'down' : verdict
}

/** Until then, time alone does not change the member. */
export function dueAt(member: Member, limits: LivenessLimits): number {
  const { life, status, lastBeat } = member
  const purgeAt = lastBeat.heardAt + limits.permdownPeriodMs
  if (life.is === 'returning') return lastBeat.heardAt + limits.downPeriodMs
  if (life.is === 'dead') return Math.min(purgeAt, life.askAt ?? purgeAt)
  if (status !== 'up') return purgeAt
  const silentAt = lastBeat.heardAt + allowedSilenceMs(lastBeat.promiseMs, limits)
  return Math.min(purgeAt, silentAt, callDueAt(openCall(member), lastBeat.heardAt, limits))
}

export function moveDeadline(member: Member, timing: Timing, now: number): Member {
  const call = openCall(member)
  switch (timing.is) {
    case 'called':
      return call === undefined ? { ...member, call: { at: now } } : member
    case 'cutOff':
      return { ...member, call: { at: now, backdating: { byMs: Infinity, graceMs: -Infinity } } }
    case 'backdated': {
      const { silentSince, least } = timing
      const [isNamed, wasNamed] = [least.isNamed === true, call?.backdating?.isNamed === true]
      if (call === undefined || silentSince > call.at || (wasNamed && !isNamed)) return member
      // The latest beginning of the silence counts.
      const earlierMs = wasNamed === isNamed ? call.backdating?.byMs : undefined
      const byMs = Math.min(earlierMs ?? Infinity, Math.max(least.byMs, call.at - silentSince))
      const graceMs = Math.min(call.backdating?.graceMs ?? Infinity, least.graceMs)
      return { ...member, call: { at: call.at, backdating: { byMs, graceMs, isNamed } } }
    }
    case 'stalled': {
      if (member.status === 'down') return member
      const later = (at: number): number => Math.min(now, at + timing.lateMs)
      const { lastBeat, doubt } = member
      return {
        ...(doubt.lostAt === undefined ? member : withDoubt(member, { lostAt: later(doubt.lostAt) })),
        lastBeat: { ...lastBeat, heardAt: later(lastBeat.heardAt) },
        call: call && { ...call, at: later(call.at) },
      }
    }
  }
}
