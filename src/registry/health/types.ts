/**
 * Checks once whether something is healthy.
 *
 * The check fails when it throws or rejects, or when its result is `false` or a `Response` that is not `ok`. Every other value
 * passes. The body of a `Response` is cancelled, unless the check has begun to read it.
 *
 * `signal` aborts at the deadline and when the probe stops. A later result is ignored. Stop your work when it aborts: until
 * it has settled, every run fails, and the check is called again only after pauses that grow from 5 s to a minute.
 *
 * @example
 * const check: Check = (signal) => database.query('select 1', { signal })
 */
export interface Check {
  (signal: AbortSignal): unknown
  /** Called when the probe stops. Closes what the check keeps open between two calls; a later call may open it again. */
  [Symbol.dispose]?(): void
}

/** When a check runs, and how its results count. */
export interface ProbeOptions {
  readonly check: Check
  /** Time between the starts of two runs, ms. A lower value detects changes sooner, but runs the check more often. Default 10,000. */
  readonly periodMs?: number | undefined
  /**
   * Deadline of a run, ms. A slower run fails. Choose more than the slowest healthy run takes, or a busy instance fails.
   * A run that takes longer than `periodMs` delays the next one. Default 1,000.
   */
  readonly timeoutMs?: number | undefined
  /** Number of passes in a row after which the probe passes. Default 1. */
  readonly rise?: number | undefined
  /**
   * Number of failures in a row after which the probe fails. A higher value tolerates more, but detects failures later.
   * Default 3, or 30 for the startup probe.
   */
  readonly fall?: number | undefined
  /** Delay of the first run, ms. The startup probe counts it from the registration, the others from the end of startup. Default 0. */
  readonly initialDelayMs?: number | undefined
  /** Random variation of the period, as a share of it. It keeps instances that started together from probing together. Default 0.1. */
  readonly jitter?: number | undefined
}

/**
 * The probes of an instance. A check alone gets the default options. An absent probe counts as passed.
 *
 * When a probe has failed `fall` times in a row, the logger of its own node gets a warning with the error. `history` shows
 * the change to `unready`, or a record `probe_failed` if the instance is still starting. The error is in no record and on no
 * other node, because it may hold a password.
 */
export interface HealthOptions {
  /**
   * Has the instance started? The other probes wait until it passes. If it fails, the instance ends, and everything else on its
   * monitor. So choose a high `fall`.
   */
  readonly startup?: ProbeOptions | Check | undefined
  /**
   * Can the instance still recover by itself? If this probe fails, the instance ends, and everything else on its monitor. A
   * supervisor should restart it.
   */
  readonly liveness?: ProbeOptions | Check | undefined
  /** Can the instance serve requests now? Switches it between `ready` and `unready`. */
  readonly readiness?: ProbeOptions | Check | undefined
  /** Probes by capability, for instances that can lose some of their functions while others work. */
  readonly capabilities?: Readonly<Record<string, ProbeOptions | Check>> | undefined
  /**
   * Longest random delay before an unready instance becomes ready again, ms. It spreads replicas that recover at the same
   * time, so that they are not all hit by traffic at once. Default 1,000.
   */
  readonly maxRecoveryDelayMs?: number | undefined
}

export type HealthState = 'starting' | 'ready' | 'unready' | 'draining' | 'gone'

/** Why a run failed: the check itself failed, or it did not settle before its deadline. */
export type FailureReason = 'probe-failed' | 'probe-timeout'

/**
 * Why an instance is in its state. Other nodes see this reason. For `manual` they see the text of `ManualState.reason`.
 *
 * - `starting`: the startup probe or the readiness probe has not passed yet
 * - `passing`: the startup probe and the readiness probe pass
 * - `probe-failed`, `probe-timeout`: a probe fails, and this is how its last run failed
 * - `recovering`: the readiness probe passes again, and the recovery delay is running
 * - `manual`: the state was set by hand
 * - `draining`: the instance is shutting down
 * - `ended`: the instance was unregistered
 */
export type HealthReason =
  | 'starting'
  | 'passing'
  | FailureReason
  | 'recovering'
  | 'manual'
  | 'draining'
  | 'ended'

export type CapabilityState = 'ready' | 'unready'

/** Health of an instance at one moment. A deep-frozen plain object. */
export interface HealthReport {
  readonly state: HealthState
  readonly reason: HealthReason
  /** State by capability. `unready` until the probe has passed. */
  readonly capabilities: Readonly<Record<string, CapabilityState>>
}

/** The states that can be set by hand. */
export const MANUAL_STATES = ['ready', 'unready'] as const

/** A state set by hand. */
export interface ManualState {
  readonly state: (typeof MANUAL_STATES)[number]
  /** Free text. Other nodes see it. */
  readonly reason: string
}

/** One run of a probe. Other nodes do not see it. */
export interface ProbeRun {
  /** `startup`, `liveness`, `readiness`, or `capabilities.<name>`. */
  readonly probe: string
  readonly result: 'passed' | FailureReason
  /** The error of the check, or a `TimeoutError` for `probe-timeout`. Otherwise undefined. */
  readonly error: unknown
  /** Duration of the run, ms. */
  readonly tookMs: number
}
