import type { Absence } from '../../../src/core/dial-verdict.ts'
import type { Head } from '../../../src/core/frame.ts'
import type { Evidence, Surroundings } from '../../../src/core/life/evidence.ts'
import type { SignOfLife } from '../../../src/core/liveness.ts'
import { Membership, type MembershipLimits, type Transition } from '../../../src/core/membership.ts'
import { AROUND } from './cases.ts'

export const eventsOf = (step: Transition | undefined): string[] =>
  step?.effects.flatMap((effect) => (effect.do === 'emit' ? effect.event : [])) ?? []

/** A membership without a driver and without neighbours. No effect runs. */
export class Table extends Membership {
  readonly around: Surroundings
  pause = { from: 0, to: 0 }

  constructor(limits: MembershipLimits) {
    super(limits)
    this.around = {
      limits: { ...limits, probePeriodMs: 1, probeTimeoutMs: 1 },
      counts: this.counts,
      isNeighbour: () => false,
      haveManyDied: () => false,
      held: () => undefined,
      heldBeat: () => 1,
      ages: AROUND.ages,
      hints: { answerMs: 1, areAsksFrequent: false, lastAt: () => -Infinity },
      requests: { isOpen: false },
      load: { stretch: 1 },
      challenges: { extraWaitMs: 0 },
      runTime: (at) => at - Math.max(0, Math.min(at, this.pause.to) - this.pause.from),
    }
  }

  tell(node: string, evidence: Evidence, now: number, around: Partial<Surroundings> = {}) {
    return this.apply(node, evidence, now, { ...this.around, ...around })
  }

  receiveSign(node: string, sign: SignOfLife, now: number) {
    const kind = this.accept(node, sign, now)
    if (kind !== 'known') return { kind }
    const step = this.tell(node, { is: 'beat', sign }, now)!
    if (eventsOf(step).includes('restarted')) return { kind: 'restarted', was: step.was }
    return { kind: step.member === step.was ? 'unchanged' : 'newer' }
  }

  answer(node: string, now: number) {
    this.tell(node, { is: 'answered', askedAt: now, syncWith: undefined }, now)
  }

  /** Returns true if it came up. */
  markUp(node: string, head: Head | undefined, now: number): boolean {
    return eventsOf(
      this.tell(node, { is: 'admitted', downPeriodMs: this.around.limits.downPeriodMs }, now, {
        held: () => head,
      }),
    ).includes('up')
  }

  /** Returns true if it went down. */
  markDead(node: string, found: Absence, now: number): boolean {
    this.tell(node, { is: 'disconnected', hasTimedOut: false }, now)
    return eventsOf(this.tell(node, { is: 'dialled', found, purpose: 'transport' }, now)).includes('down')
  }

  markLeft(node: string, incarnation: number) {
    const was = this.get(node)
    return eventsOf(this.tell(node, { is: 'left', incarnation }, 0)).includes('purged') ? was : undefined
  }

  verdicts(now: number, limit?: number) {
    const steps: Transition[] = []
    for (let more; (more = this.judge(now, this.around, limit)).length > 0;) steps.push(...more)
    const having = (event: string) =>
      steps.filter((step) => eventsOf(step).includes(event)).map(({ was }) => was)
    return { down: having('down').map(({ node }) => node), purged: having('purged') }
  }
}
