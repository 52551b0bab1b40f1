import { argumentError } from '../../base/validation.ts'
import type { Clock, Random, Timer } from '../../base/time/clock.ts'
import { throwUncaught } from '../../base/uncaught.ts'
import { INITIAL_LIFECYCLE, transition, visibleState } from './lifecycle.ts'
import type { Lifecycle, LifecycleEvent, Phase } from './lifecycle.ts'
import { resolveHealthOptions } from './options.ts'
import type { ResolvedHealthOptions, ResolvedProbe } from './options.ts'
import { Probe } from './probe.ts'
import { MANUAL_STATES } from './types.ts'
import type {
  CapabilityState,
  FailureReason,
  HealthOptions,
  HealthReport,
  ManualState,
  ProbeRun,
} from './types.ts'

/** Time, chance and callbacks. An error thrown by a callback surfaces as `uncaughtException`. */
export interface HealthPorts {
  readonly clock: Clock
  readonly random: Random
  /** The report changed, except to `gone`. Not called for the report that the constructor creates. */
  readonly onChange: (report: HealthReport) => void
  /** The startup or the liveness probe failed `fall` times in a row. `run` is the last failure. */
  readonly onGone: (run: ProbeRun) => void
  /** Whether a failing verdict of this probe counts as passing. Call `reviewIgnored` when the answer changes. */
  readonly isIgnored?: ((probe: string) => boolean) | undefined
  /** A probe has failed `fall` times in a row (`isVerdict`), or else its very first run has failed. */
  readonly onFailure?: ((run: ProbeRun, isVerdict: boolean) => void) | undefined
  /** A probe has run. Called before `onChange` and `onGone`. */
  readonly onProbeRun?: ((run: ProbeRun) => void) | undefined
}

/** Called when the verdict of a probe changes: with the reason of the failure, or undefined when the probe passes. */
type VerdictHandler = (failure: FailureReason | undefined) => void

/** A running probe. */
interface RunningProbe {
  readonly probe: Probe
  readonly onVerdict: VerdictHandler
  /** The run that gave the present verdict. Undefined until there is one. */
  decidingRun: ProbeRun | undefined
  isIgnored: boolean
}

/**
 * Runs the probes of one instance and reports its health.
 *
 * - The startup probe runs first, and the others start when it has passed.
 * - A failing startup or liveness probe ends the instance, and everything else on its monitor.
 * - The readiness probe switches between `ready` and `unready`. The change back to `ready` is randomly delayed.
 * - A state set by hand is shown instead of the state of the probes. A failing liveness probe still ends the instance.
 * - `drain` overrides all of these and stops the probes.
 */
export class Health {
  readonly #options: ResolvedHealthOptions
  readonly #ports: HealthPorts
  /** By name. */
  readonly #probes = new Map<string, RunningProbe>()
  readonly #capabilities: Map<string, CapabilityState>
  #lifecycle: Lifecycle = INITIAL_LIFECYCLE
  #report: HealthReport
  /** The report that listeners know. */
  #published: HealthReport
  #started = false
  #stopped = false
  #recoveryTimer: Timer | undefined

  /** Does not start the probes. Takes `isAwaited` and throws as `resolveHealthOptions`. */
  constructor(options: HealthOptions, ports: HealthPorts, isAwaited = false) {
    this.#options = resolveHealthOptions(options, isAwaited)
    this.#ports = ports
    this.#capabilities = new Map([...this.#options.capabilities.keys()].map((name) => [name, 'unready']))
    if (this.#options.startup === undefined) this.#apply({ kind: 'startup-passed' })
    this.#report = this.#published = createReport(this.#lifecycle, this.#capabilities)
  }

  /** The current health. Without a startup and a readiness probe it is `ready` from the beginning. */
  get report(): HealthReport {
    return this.#report
  }

  /** The state set by hand, if there is one. */
  get manualState(): ManualState | undefined {
    return this.#lifecycle.manual
  }

  /** Starts the probes. Does nothing on a second call, and after `drain` or `stop`. */
  start(): void {
    if (this.#started) return
    this.#started = true
    if (this.#lifecycle.phase === 'starting') this.#startStartupProbe()
    else this.#startOtherProbes()
  }

  /** Ends the instance: aborts the probes and cancels all timers. The report says `gone`. Calls no listener. */
  stop(): void {
    this.#stopped = true
    this.#handle({ kind: 'end' })
  }

  /**
   * Sets the state by hand until `clearManual`. A second call replaces the first. Has no effect while `draining` or `gone`.
   *
   * The probes go on, and a failing liveness probe still ends the instance.
   *
   * Throws `ROLLCALL_INVALID_ARGUMENT` unless the state is `ready` or `unready` and the reason a string.
   */
  setManual(state: ManualState['state'], reason = ''): void {
    if (!MANUAL_STATES.includes(state)) {
      throw argumentError('The state', state, `must be one of ${MANUAL_STATES.join(', ')}`)
    }
    if (typeof reason !== 'string') throw argumentError('The reason', reason, 'must be a string')
    this.#handle({ kind: 'manual-set', manual: Object.freeze({ state, reason }) })
  }

  /** Removes the state set by hand. The state of the probes shows at once. */
  clearManual(): void {
    this.#handle({ kind: 'manual-cleared' })
  }

  /** Changes the state to `draining` and stops the probes. Only `stop` ends this state. */
  drain(): void {
    this.#handle({ kind: 'drain' })
  }

  /** Asks the port `isIgnored` again. A probe that fails and is no longer ignored counts at once. */
  reviewIgnored(): void {
    // A verdict may stop the other probes. The loop then skips them.
    for (const [name, running] of this.#probes) {
      const isIgnored = this.#ports.isIgnored?.(name) === true
      if (isIgnored === running.isIgnored) continue
      running.isIgnored = isIgnored
      countVerdict(running)
      this.#publish(running.decidingRun)
    }
  }

  #handle(event: LifecycleEvent): void {
    const before = this.#lifecycle
    this.#apply(event)
    if (this.#lifecycle !== before) this.#publish()
  }

  #apply(event: LifecycleEvent): void {
    const { phase } = this.#lifecycle
    this.#lifecycle = transition(this.#lifecycle, event)
    if (this.#lifecycle.phase !== phase) this.#enter(this.#lifecycle.phase)
  }

  /** Starts and stops the probes and timers of a phase. */
  #enter(phase: Phase): void {
    this.#recoveryTimer?.cancel()
    switch (phase) {
      case 'started':
        this.#stopProbes()
        if (this.#started) this.#startOtherProbes()
        if (this.#options.readiness === undefined) this.#apply({ kind: 'readiness-passed' })
        break
      case 'recovering':
        this.#startRecovery()
        break
      case 'draining':
      case 'gone':
        this.#started = true
        this.#stopProbes()
        break
      case 'starting':
      case 'ready':
      case 'unready':
        break
    }
  }

  #startRecovery(): void {
    const { clock, random } = this.#ports
    const delayMs = random.next() * this.#options.maxRecoveryDelayMs
    if (delayMs === 0) this.#apply({ kind: 'recovery-delay-over' })
    else this.#recoveryTimer = clock.setTimer(() => this.#handle({ kind: 'recovery-delay-over' }), delayMs)
  }

  #startStartupProbe(): void {
    this.#startProbe('startup', this.#options.startup, (failure) =>
      this.#apply(failure ? { kind: 'startup-failed', reason: failure } : { kind: 'startup-passed' }),
    )
  }

  #startOtherProbes(): void {
    const { liveness, readiness, capabilities } = this.#options
    this.#startProbe('liveness', liveness, (failure) => {
      if (failure !== undefined) this.#apply({ kind: 'liveness-failed', reason: failure })
    })
    this.#startProbe('readiness', readiness, (failure) =>
      this.#apply(failure ? { kind: 'readiness-failed', reason: failure } : { kind: 'readiness-passed' }),
    )
    for (const [name, options] of capabilities) {
      this.#startProbe(`capabilities.${name}`, options, (failure) =>
        this.#capabilities.set(name, failure === undefined ? 'ready' : 'unready'),
      )
    }
  }

  #startProbe(name: string, options: ResolvedProbe | undefined, onVerdict: VerdictHandler): void {
    if (options === undefined) return
    const { clock, random, onFailure } = this.#ports
    let isFirstRun = true
    const probe = new Probe(name, options, {
      clock,
      random,
      onRun: (run, isNewVerdict) => {
        if (isNewVerdict) {
          running.decidingRun = run
          countVerdict(running)
        }
        this.#refresh()
        if (run.result !== 'passed' && (isNewVerdict || isFirstRun)) onFailure?.(run, isNewVerdict)
        isFirstRun = false
        this.#notify(this.#ports.onProbeRun, run)
        this.#publish(run)
      },
    })
    const isIgnored = this.#ports.isIgnored?.(name) === true
    const running: RunningProbe = { probe, onVerdict, decidingRun: undefined, isIgnored }
    this.#probes.set(name, running)
    probe.start()
  }

  #stopProbes(): void {
    for (const { probe } of this.#probes.values()) probe.stop()
    this.#probes.clear()
  }

  #refresh(): void {
    this.#report = createReport(this.#lifecycle, this.#capabilities, this.#report)
  }

  /** Calls the listener for a changed report. `run` is the probe run that changed it. */
  #publish(run?: ProbeRun): void {
    this.#refresh()
    if (this.#report === this.#published) return
    this.#published = this.#report
    if (this.#report.state !== 'gone') this.#notify(this.#ports.onChange, this.#report)
    else if (run !== undefined) this.#notify(this.#ports.onGone, run)
  }

  #notify<T>(listener: ((payload: T) => void) | undefined, payload: T): void {
    if (this.#stopped) return
    try {
      listener?.(payload)
    } catch (error) {
      throwUncaught(error)
    }
  }
}

function countVerdict({ decidingRun, isIgnored, onVerdict }: RunningProbe): void {
  if (decidingRun === undefined) return
  onVerdict(isIgnored || decidingRun.result === 'passed' ? undefined : decidingRun.result)
}

/** Returns `previous` when nothing has changed. */
function createReport(
  lifecycle: Lifecycle,
  capabilities: ReadonlyMap<string, CapabilityState>,
  previous?: HealthReport,
): HealthReport {
  const { state, reason } = visibleState(lifecycle)
  const isUnchanged =
    previous?.state === state &&
    previous.reason === reason &&
    [...capabilities].every(([name, each]) => previous.capabilities[name] === each)
  if (isUnchanged) return previous
  return Object.freeze({ state, reason, capabilities: Object.freeze(Object.fromEntries(capabilities)) })
}
