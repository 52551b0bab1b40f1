import type { FailureReason, HealthReason, HealthState, ManualState } from './types.ts'

/**
 * Phase of an instance, as decided by its probes and its owner.
 *
 * - `starting`: the startup probe has not passed yet
 * - `started`: the startup probe has passed, the readiness probe has not
 * - `ready`, `unready`: the verdict of the readiness probe
 * - `recovering`: the readiness probe passes again, and the recovery delay is running
 * - `draining`: the owner is shutting the instance down
 * - `gone`: final
 */
export type Phase = 'starting' | 'started' | 'ready' | 'unready' | 'recovering' | 'draining' | 'gone'

/** What can happen to an instance. An event of a probe is a new verdict, not a single run. */
export type LifecycleEvent =
  | {
      readonly kind:
        | 'startup-passed'
        | 'readiness-passed'
        | 'recovery-delay-over'
        | 'manual-cleared'
        | 'drain'
        | 'end'
    }
  | {
      readonly kind: 'startup-failed' | 'liveness-failed' | 'readiness-failed'
      readonly reason: FailureReason
    }
  | { readonly kind: 'manual-set'; readonly manual: ManualState }

export interface Lifecycle {
  readonly phase: Phase
  /** Why the instance is in this phase. */
  readonly reason: HealthReason
  /** A state set by hand. It is shown instead of the phase. Never set while `draining` or `gone`. */
  readonly manual: ManualState | undefined
}

export const INITIAL_LIFECYCLE: Lifecycle = { phase: 'starting', reason: 'starting', manual: undefined }

/** The next phase, or `set-manual` to take over (or clear) the manual state of the event, or `ignore`. */
type Step = Phase | 'set-manual' | 'ignore'

const TRANSITIONS = {
  starting: {
    'startup-passed': 'started',
    'startup-failed': 'gone',
    'liveness-failed': 'ignore',
    'readiness-passed': 'ignore',
    'readiness-failed': 'ignore',
    'recovery-delay-over': 'ignore',
    'manual-set': 'set-manual',
    'manual-cleared': 'set-manual',
    drain: 'draining',
    end: 'gone',
  },
  started: {
    'startup-passed': 'ignore',
    'startup-failed': 'ignore',
    'liveness-failed': 'gone',
    'readiness-passed': 'ready',
    'readiness-failed': 'ignore',
    'recovery-delay-over': 'ignore',
    'manual-set': 'set-manual',
    'manual-cleared': 'set-manual',
    drain: 'draining',
    end: 'gone',
  },
  ready: {
    'startup-passed': 'ignore',
    'startup-failed': 'ignore',
    'liveness-failed': 'gone',
    'readiness-passed': 'ignore',
    'readiness-failed': 'unready',
    'recovery-delay-over': 'ignore',
    'manual-set': 'set-manual',
    'manual-cleared': 'set-manual',
    drain: 'draining',
    end: 'gone',
  },
  unready: {
    'startup-passed': 'ignore',
    'startup-failed': 'ignore',
    'liveness-failed': 'gone',
    'readiness-passed': 'recovering',
    'readiness-failed': 'ignore',
    'recovery-delay-over': 'ignore',
    'manual-set': 'set-manual',
    'manual-cleared': 'set-manual',
    drain: 'draining',
    end: 'gone',
  },
  recovering: {
    'startup-passed': 'ignore',
    'startup-failed': 'ignore',
    'liveness-failed': 'gone',
    'readiness-passed': 'ignore',
    'readiness-failed': 'unready',
    'recovery-delay-over': 'ready',
    'manual-set': 'set-manual',
    'manual-cleared': 'set-manual',
    drain: 'draining',
    end: 'gone',
  },
  draining: {
    'startup-passed': 'ignore',
    'startup-failed': 'ignore',
    'liveness-failed': 'ignore',
    'readiness-passed': 'ignore',
    'readiness-failed': 'ignore',
    'recovery-delay-over': 'ignore',
    'manual-set': 'ignore',
    'manual-cleared': 'ignore',
    drain: 'ignore',
    end: 'gone',
  },
  gone: {
    'startup-passed': 'ignore',
    'startup-failed': 'ignore',
    'liveness-failed': 'ignore',
    'readiness-passed': 'ignore',
    'readiness-failed': 'ignore',
    'recovery-delay-over': 'ignore',
    'manual-set': 'ignore',
    'manual-cleared': 'ignore',
    drain: 'ignore',
    end: 'ignore',
  },
} as const satisfies Record<Phase, Record<LifecycleEvent['kind'], Step>>

/** Reason of a phase when the event has none. */
const DEFAULT_REASONS = {
  starting: 'starting',
  started: 'starting',
  ready: 'passing',
  unready: 'probe-failed',
  recovering: 'recovering',
  draining: 'draining',
  gone: 'ended',
} as const satisfies Record<Phase, HealthReason>

/** The lifecycle after an event. Pure: the caller starts and stops the probes and timers of a phase. */
export function transition(current: Lifecycle, event: LifecycleEvent): Lifecycle {
  const step: Step = TRANSITIONS[current.phase][event.kind]
  if (step === 'ignore') return current
  if (step === 'set-manual') return { ...current, manual: 'manual' in event ? event.manual : undefined }
  const reason = 'reason' in event ? event.reason : DEFAULT_REASONS[step]
  const isEnding = step === 'draining' || step === 'gone'
  return { phase: step, reason, manual: isEnding ? undefined : current.manual }
}

/** The state that other nodes see in each phase. */
const STATES = {
  starting: 'starting',
  started: 'starting',
  ready: 'ready',
  unready: 'unready',
  recovering: 'unready',
  draining: 'draining',
  gone: 'gone',
} as const satisfies Record<Phase, HealthState>

/** The state and reason that other nodes see. */
export function visibleState({ phase, reason, manual }: Lifecycle): {
  readonly state: HealthState
  readonly reason: HealthReason
} {
  return manual === undefined ? { state: STATES[phase], reason } : { state: manual.state, reason: 'manual' }
}
