import type { MeasuredLoad } from '../../../base/time/load.ts'
import type { Ticker } from '../../../base/time/ticker.ts'
import type { NodeId } from '../../../core/frame.ts'
import type { Member } from '../../../core/life/member.ts'
import { downPeriodOf, OF_DOWN_PERIOD } from '../../../core/life/deadlines.ts'
import type { Membership } from '../../../core/membership.ts'
import type { ResolvedTrackerOptions } from '../../options.ts'

/** The times of reports and roll calls, as parts of the down period. */
export const CALL = {
  /** The neighbours of a node report it after this silence. */
  alarm: 2 / 5,
  /** A called node has at least this time, however long a hint says that it is silent. */
  grace: 1 / 2,
  /** An earlier beat is no answer, because it may be from before the call. */
  answer: 1 / 4,
} as const

/** `own silence`: the member was not heard for this time when the first node of an earlier release came up. */
type Cause = 'roll call' | 'report' | 'own silence'

/** Times are run times of this node. */
interface Call {
  /** When the first unanswered call came. */
  readonly at: number
  /** The silence of the node counts from here at the latest. */
  since: number
  /** A sign of life after this time is an answer. */
  readonly until: number
  /** The call is about this node alone. Then the silence of another node says nothing about it. */
  readonly isNamed: boolean
  /** A roll call has included the node. A neighbour that connects later has missed that call, and may need another. */
  readonly isInRollCall: boolean
  /** When a report or a suspicious silence first named the node. Otherwise Infinity. */
  readonly reportedAt: number
}

/** The reports and roll calls that each member has yet to answer. */
export class Calls {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #runTime: Ticker['runTime']
  readonly #calls = new Map<NodeId, Call>()

  constructor(options: ResolvedTrackerOptions, membership: Membership, { runTime }: Pick<Ticker, 'runTime'>) {
    this.#options = options
    this.#membership = membership
    this.#runTime = runTime
  }

  of(member: Member): Call | undefined {
    const call = this.#calls.get(member.node)
    return call !== undefined && this.#heardAt(member) < call.until ? call : undefined
  }

  /** Whether the member is up, and has not been heard at all since it was called. */
  isUnheard(member: Member): boolean {
    return member.status === 'up' && this.#heardAt(member) < (this.of(member)?.at ?? -Infinity)
  }

  /** Whether the member was reported, and has not been heard since it was called. */
  isReported(member: Member): boolean {
    return (this.of(member)?.reportedAt ?? Infinity) < Infinity && this.isUnheard(member)
  }

  /** The earliest silence that a roll call tells counts for all. For a node that reports name, the latest one counts. */
  add(member: Member, silentMs: number | undefined, cause: Cause): void {
    const [isNamed, grace] = [cause !== 'roll call', cause === 'own silence' ? 0 : CALL.grace]
    const periodMs = downPeriodOf(member, { limits: this.#options, counts: this.#membership.counts })
    const [ranTo, open] = [this.#runTime(this.#options.clock.now()), this.of(member)]
    const at = open?.at ?? ranTo
    const until = ranTo + CALL.answer * (member.downPeriodMs ?? periodMs)
    // A report of a death does not tell when that was, and may come from a node that was paused.
    const assumed = Math.min(open?.since ?? Infinity, ranTo - CALL.alarm * periodMs)
    const told = Math.max(at - (1 - grace) * periodMs, silentMs === undefined ? assumed : ranTo - silentMs)
    // From now on, ages may not arrive. So only a silence that is suspicious already shows that the node has failed.
    const isSuspicious = cause === 'own silence' && ranTo - told >= OF_DOWN_PERIOD.suspect * periodMs
    const reportedAt = Math.min(
      open?.reportedAt ?? Infinity,
      cause === 'report' || isSuspicious ? ranTo : Infinity,
    )
    const renewed = { until, reportedAt, isInRollCall: !isNamed || open?.isInRollCall === true }
    this.#calls.set(
      member.node,
      open?.isNamed === true
        ? { ...open, ...renewed, since: isNamed ? Math.max(open.since, told) : open.since }
        : { ...renewed, at, isNamed, since: isNamed ? told : Math.min(told, open?.since ?? told) },
    )
    this.#membership.reconsider()
  }

  /** Forgets answered calls. The answers to a roll call come late to a slow node, so that gives them a whole down period. */
  tick({ longDelayAt }: Pick<MeasuredLoad, 'longDelayAt'>): void {
    for (const [node, call] of this.#calls) {
      const member = this.#membership.get(node)
      if (member?.status !== 'up' || this.of(member) === undefined) this.#calls.delete(node)
      else if (!call.isNamed && longDelayAt !== undefined && this.#runTime(longDelayAt) > call.since)
        call.since = call.at
    }
  }

  #heardAt(member: Member): number {
    return this.#runTime(this.#membership.heardAt(member))
  }
}
