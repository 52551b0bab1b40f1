import type { Server } from 'node:net'
import type { JsonObject } from '../../core/json.ts'
import { RollcallError, type RollcallErrorCode } from '../../base/errors.ts'
import { Health } from '../../health/health.ts'
import type { HealthOptions, ProbeRun } from '../../health/types.ts'
import { monitorState, type Lease, type Monitor } from '../../tracker/monitors/monitor.ts'
import type { Clock, Random } from '../../base/time/clock.ts'
import { internalsOf } from '../../tracker/internals.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import { argumentError, checkOptions, isRecord } from '../api/check.ts'
import { checkDrain, untilDrained, type DrainOptions } from './drain.ts'
import type { RegistryLog } from '../observers/registry-log.ts'
import { untilProven, WHEN_READY_FIELDS, type WhenReadyOptions } from './observation.ts'
import { untilServing } from './serving.ts'
import { SERVICE_TOPIC, stateOf, toInstance } from '../definition/instance.ts'
import type { ServiceMeta } from '../definition/instance.ts'
import { checkMetadata, patchService, toMeta } from '../definition/definition.ts'
import { FIELD_FAULTS, stateFault } from '../definition/validation.ts'
import { REMOVAL_REASONS } from '../api/events.ts'
import type { Instance, InstanceState, ServiceDefinition, ServicePatch } from '../api/types.ts'

/** What a registration needs from its registry. */
export interface RegistrationHost {
  readonly tracker: Tracker
  readonly clock: Clock
  readonly random: Random
  readonly maxMetaBytes: number
  readonly log: Pick<RegistryLog, 'observed' | 'uselessOption'>
  /** The option `server` of a registration. */
  readonly serverOf: (registration: RegistrationHandle) => Server | undefined
  /** See `registry.whenReady`. */
  readonly isNodeReady: () => boolean
  /** Zone of the node, for services without one. */
  readonly zone: string | undefined
  /** Current incarnation of this node. */
  readonly incarnation: () => number
  /** Sends pending writes now. */
  readonly flush: () => void
  /** Sends them when this turn of the event loop ends. */
  readonly flushAfterTurn: () => void
  /** Whether a lever ignores this probe of this service. */
  readonly isIgnored: (service: string, probe: string) => boolean
  /** See `HealthPorts.onFailure`. */
  readonly probeFailed: (instance: Instance, run: ProbeRun, isVerdict: boolean) => void
  readonly probed: (instance: Instance, run: ProbeRun) => void
  /** The liveness or startup probe failed, and the instance was removed. */
  readonly failed: (instance: Instance, run: ProbeRun) => void
  /** The registration has ended. */
  readonly ended: (registration: RegistrationHandle) => void
}

export interface RegistrationParts {
  readonly host: RegistrationHost
  /** It must not keep a monitor of the caller alive: use `secondHandle`. */
  readonly monitor: Monitor
  /** The registration created the monitor, and closes it. */
  readonly owned: boolean
  /** The monitor, when it is a lease. */
  readonly lease: Lease | undefined
  readonly definition: ServiceDefinition
  readonly health: HealthOptions | undefined
  /** Ms since the epoch. */
  readonly registeredAt: number
  /** Creates a registration that has ended already, and is never published. */
  readonly isEnded?: true
}

export interface RenewOptions {
  /** New state. Default: unchanged. */
  readonly state?: InstanceState | undefined
  /** Reason for the state, at most 64 bytes. Default: unchanged, or none for a new state. */
  readonly reason?: string | undefined
}

export interface SetStateOptions {
  /** Reason for the state, at most 64 bytes. Default `manual`. */
  readonly reason?: string | undefined
}

/** One registration of this process. It ends with `unregister`, with its monitor, or with its registry. */
export class RegistrationHandle implements AsyncDisposable {
  readonly #parts: RegistrationParts
  readonly #ref: number
  readonly #removeCloseListener: () => void
  /** Undefined without probes, until `setState` or `drain` needs it. */
  #health: Health | undefined
  #active: boolean
  /** Aborts when the registration ends. It is made on demand, because that takes 10 µs. */
  #ended: AbortController | undefined
  #definition: ServiceDefinition
  /** The description as other nodes see it. */
  #published: ServiceMeta
  #draining: Promise<void> | undefined
  #gettingReady: Promise<boolean> | undefined

  /** @internal Use `registry.register`. Throws as `tracker.track`. */
  constructor(parts: RegistrationParts) {
    const { host, monitor, definition } = parts
    this.#parts = parts
    this.#definition = definition
    this.#health = parts.health === undefined ? undefined : this.#createHealth(parts.health)
    const meta = this.#describe(definition)
    this.#active = parts.isEnded !== true
    this.#ref = this.#active
      ? inServiceTerms(definition.name, () =>
          host.tracker.track(monitor, SERVICE_TOPIC, definition.name, meta),
        )
      : 0
    this.#published = meta as ServiceMeta
    this.#removeCloseListener = monitor.onClose(() => this.end())
    this.#health?.start()
  }

  #createHealth(options: HealthOptions = {}): Health {
    const { host, monitor } = this.#parts
    const health = new Health(options, {
      clock: host.clock,
      random: host.random,
      onChange: () => {
        // Probes run until the registry has closed. By then it accepts no changes.
        if (!host.tracker.closed) this.#publishHealth()
      },
      onGone: (run) => {
        monitor.close('unhealthy')
        host.failed(this.instance, run)
      },
      isIgnored: (probe) => host.isIgnored(this.#definition.name, probe),
      onFailure: (run, isVerdict) => host.probeFailed(this.instance, run, isVerdict),
      onProbeRun: (run) => host.probed(this.instance, run),
    })
    const fault = FIELD_FAULTS.capabilities(health.report.capabilities)
    if (fault !== undefined)
      throw argumentError('The option health.capabilities', options.capabilities, fault)
    return health
  }

  /** The instance as other nodes see it, or saw it last. */
  get instance(): Instance {
    const { id: node, name } = this.#parts.host.tracker
    const incarnation = this.#parts.host.incarnation()
    return toInstance(
      { node, incarnation, ref: this.#ref, key: this.#definition.name, meta: this.#published },
      name,
    )
  }

  /** False after `unregister`, and when the monitor or the registry has closed. */
  get active(): boolean {
    return this.#active
  }

  /** Whether the registration is active, and its state is `ready`. False while a probe fails, and from the start of a drain. */
  get ready(): boolean {
    return this.#active && stateOf(this.#published) === 'ready'
  }

  /**
   * Resolves with true when this instance can get calls: its node is ready, its state is `ready`, and it has been announced
   * to the other nodes. Await it before you tell a supervisor that this process is ready.
   *
   * It has no time limit, so a rollout stalls at a process that cannot join, or whose probe fails. Resolves with false if
   * the registration ends first.
   *
   * With `observeMs`, it then waits for that time, and until few enough of the latest requests to its `server` have failed.
   * It rejects only with `ROLLCALL_INVALID_ARGUMENT`: for a wrong option, or if there is no HTTP server to observe.
   *
   * The announcement waits until each neighbour has confirmed the instance. Other nodes get 0.5 s, or 2.5 s just after the
   * join. After 5 s, the confirmation of one neighbour is enough, and if no other node is up, none is needed. A neighbour
   * that has confirmed the instance may still hide it, by `authorize` or a lever.
   */
  whenReady(options?: WhenReadyOptions): Promise<boolean> {
    const { log } = this.#parts.host
    const given = isRecord(options) ? Object.keys(options).filter((name) => options[name] !== undefined) : []
    if (options === undefined || !WHEN_READY_FIELDS.some((name) => given.includes(name))) {
      // No error, because this method ignored its arguments until 0.7.0.
      if (given.length > 0)
        log.uselessOption(
          `whenReady ignores ${given.join(', ')}: its options are ${WHEN_READY_FIELDS.join(', ')}`,
        )
      return this.#untilServing()
    }
    return this.#untilProven(options, () => this.#untilServing())
  }

  /** @internal Like `whenReady`, but the node need not have joined while `isFirstNode` returns true. */
  whenReadyOrFirst(options: WhenReadyOptions, isFirstNode: () => boolean): Promise<boolean> {
    const { tracker, isNodeReady } = this.#parts.host
    const isReady = (): boolean => this.ready && (isNodeReady() || isFirstNode())
    return this.#untilProven(options, () => untilServing(tracker, isReady, this.endSignal))
  }

  #untilProven(options: WhenReadyOptions, serving: () => Promise<boolean>): Promise<boolean> {
    const { clock, log, serverOf } = this.#parts.host
    return untilProven(
      {
        clock,
        server: serverOf(this),
        timeoutMs: this.instance.timeoutMs,
        ended: this.endSignal,
        isDraining: () => this.isDraining,
        untilServing: serving,
        log: (level, text, code) => log.observed(this.instance, level, text, code),
      },
      options,
    )
  }

  #untilServing(): Promise<boolean> {
    const { tracker, isNodeReady } = this.#parts.host
    const isReady = (): boolean => this.ready && isNodeReady()
    return (this.#gettingReady ??= untilServing(tracker, isReady, this.endSignal).finally(() => {
      this.#gettingReady = undefined
    }))
  }

  /** @internal Aborts when the registration ends. */
  get endSignal(): AbortSignal {
    this.#ended ??= new AbortController()
    if (!this.#active) this.#ended.abort()
    return this.#ended.signal
  }

  /**
   * Resolves when the other nodes can be expected to have this instance. It waits until the node has joined and the probes
   * have passed once, and then sends at once.
   *
   * It resolves soon if the node finds no other one, and after 5 s at the latest. Never rejects. So it does not prove that
   * the instance works: use `whenReady` for a supervisor.
   */
  announced(): Promise<void> {
    return internalsOf(this.#parts.host.tracker).catchingUp.announced(
      () => this.#health?.report.reason !== 'starting',
    )
  }

  /**
   * Changes some fields in one write; readers never see the instance missing. Name and version cannot change: register another
   * service instead. A state that probes, `setState` or `drain` have set takes precedence over `state`.
   *
   * @param patch - the new fields, or a function that returns them for the present definition
   * @throws as `defineService`; `ROLLCALL_NOT_TRACKED` or `ROLLCALL_MONITOR_CLOSED` after the end. Then nothing has changed.
   */
  update(patch: ServicePatch | ((current: ServiceDefinition) => ServicePatch)): void {
    const current = this.#definition
    const fields = typeof patch === 'function' ? patch(current) : patch
    this.#publish(patchService(current, fields, this.#parts.host.maxMetaBytes), false)
  }

  /**
   * Renews the lease of a registration that has one. Can change the state in the same step.
   *
   * Throws `ROLLCALL_INVALID_ARGUMENT` without a lease, `ROLLCALL_MONITOR_CLOSED` when it has expired, and as `update`.
   */
  renew(options: RenewOptions = {}): void {
    checkOptions(options, ['state', 'reason'])
    const { lease } = this.#parts
    if (lease === undefined) {
      throw new RollcallError(
        'ROLLCALL_INVALID_ARGUMENT',
        `${JSON.stringify(this.#definition.name)} has no lease to renew: register it with the option lease`,
      )
    }
    const { state = this.#definition.state } = options
    // The present reason explains the present state only.
    const { reason = state === this.#definition.state ? this.#definition.reason : undefined } = options
    const fault = stateFault(state)
    if (fault !== undefined) throw argumentError('The option state', state, fault)
    checkReason(reason)
    if (lease.closed) {
      if (this.#parts.host.tracker.closed) throw new RollcallError('ROLLCALL_CLOSED')
      const name = JSON.stringify(this.#definition.name)
      throw new RollcallError('ROLLCALL_MONITOR_CLOSED', `the lease of ${name} has ended: register it again`)
    }
    lease.renew()
    if (state !== this.#definition.state || reason !== this.#definition.reason) this.update({ state, reason })
  }

  /**
   * Sets the state by hand, for maintenance. It overrides the probes until `clearState`.
   * Throws `ROLLCALL_INVALID_ARGUMENT`; `ROLLCALL_MONITOR_CLOSED` after the end.
   */
  setState(state: 'ready' | 'unready', options: SetStateOptions = {}): void {
    checkOptions(options, ['reason'])
    const { reason = 'manual' } = options
    checkReason(reason)
    this.#checkActive()
    this.#health ??= this.#createHealth()
    this.#health.setManual(state, reason)
    // A new reason alone does not change the health, so `onChange` was not called.
    if (this.#health.report.reason === 'manual' && this.#published.reason !== reason) this.#publish()
  }

  /** Ends `setState`: the probes, or the last `update`, decide the state again. Idempotent. */
  clearState(): void {
    this.#health?.clearManual()
  }

  /**
   * Ends the registration without a lost call. It announces `draining` at once, so that callers choose other instances. It waits
   * until `until` resolves or `graceMs` have passed, and then unregisters with reason `drained`. Keep serving until it resolves.
   *
   * Idempotent. Resolves early when the registration ends in another way. Rejects with the error of `until`, but unregisters then too.
   * Throws `ROLLCALL_INVALID_ARGUMENT`.
   */
  drain(options: DrainOptions = {}): Promise<void> {
    checkDrain(options)
    if (this.#draining !== undefined) return this.#draining
    // Set before it begins, because a listener may call this method again.
    let begin = (): void => undefined
    this.#draining = new Promise((resolve) => (begin = () => resolve(this.#drain(options))))
    begin()
    return this.#draining
  }

  /** @internal Corrects the address. Unlike `update`, it is never refused because of the rate of writes. */
  moveTo(address: string): void {
    this.#publish(patchService(this.#definition, { address }))
  }

  /** @internal The levers that ignore probes have changed. */
  reviewIgnoredProbes(): void {
    this.#health?.reviewIgnored()
  }

  /** @internal */
  get isDraining(): boolean {
    return this.#draining !== undefined
  }

  async #drain(options: DrainOptions): Promise<void> {
    const { host } = this.#parts
    if (this.#active) this.#health ??= this.#createHealth()
    this.#health?.drain()
    const stop = this.#reportDrained()
    try {
      await untilDrained(host.clock, options, this.endSignal)
    } finally {
      stop()
      this.#unregister('drained')
      // Each drain ends in a timer of its own, and microtasks run between any two timers.
      host.flushAfterTurn()
    }
  }

  /**
   * The monitor may close before `until` resolves, as with `Monitor.of(server)` and `server.close`. Other nodes must still
   * receive the reason `drained`, unless the monitor closes with another reason that they know. Returns a function that
   * ends this.
   */
  #reportDrained(): () => void {
    const { monitor, owned } = this.#parts
    if (owned) return () => undefined
    return monitorState(monitor).beforeClose((reason) => {
      if (!REMOVAL_REASONS.some((known) => known === reason)) this.#unregister('drained')
    })
  }

  /** Removes the instance on all nodes. Idempotent. */
  unregister(): void {
    this.#unregister(undefined)
  }

  #unregister(reason: string | undefined): void {
    if (!this.active) return
    const { host, monitor, owned } = this.#parts
    if (owned) monitor.close(reason)
    else host.tracker.untrack(monitor, SERVICE_TOPIC, this.#definition.name, reason)
    this.end()
  }

  /** @internal The monitor or the registry has ended. */
  end(): void {
    if (!this.active) return
    this.#active = false
    this.#ended?.abort()
    this.#removeCloseListener()
    this.#health?.stop()
    this.#parts.host.ended(this)
    // Its timer would keep the process running after the registry has closed.
    this.#parts.lease?.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.unregister()
    return Promise.resolve()
  }

  #checkActive(): void {
    if (this.active) return
    const name = JSON.stringify(this.#definition.name)
    throw new RollcallError('ROLLCALL_MONITOR_CLOSED', `the registration of ${name} has ended`)
  }

  #publishHealth(): void {
    try {
      this.#publish()
    } catch (error) {
      if (!(error instanceof RollcallError) || error.code !== 'ROLLCALL_NOT_TRACKED') throw error
      // `tracker.untrack` has removed the entry.
      this.end()
    }
  }

  /** @param urgent - a change of the state is never refused because of the rate of writes */
  #publish(definition = this.#definition, urgent = true): void {
    const { host, monitor } = this.#parts
    const meta = this.#describe(definition)
    const before = [this.#definition, this.#published] as const
    // Before the write, because its listeners may change the registration again.
    this.#definition = definition
    this.#published = meta as ServiceMeta
    try {
      inServiceTerms(definition.name, () => {
        // The monitor may have a later registration of this service, which must not change.
        if (!this.active && !host.tracker.closed) throw new RollcallError('ROLLCALL_NOT_TRACKED')
        host.tracker.update(monitor, SERVICE_TOPIC, definition.name, meta, { urgent })
      })
    } catch (error) {
      ;[this.#definition, this.#published] = before
      throw error
    }
    // Waiting for the next broadcast would send more calls to an instance that is about to end.
    if (meta['state'] === 'draining') host.flush()
  }

  /** The description for other nodes. A state set by probes, by hand or by a drain overrides that of the definition. */
  #describe(definition: ServiceDefinition): JsonObject {
    const { host, registeredAt } = this.#parts
    checkMetadata(definition)
    if (this.#health === undefined) return toMeta(definition, host.zone, registeredAt)
    const { report, manualState } = this.#health
    const isManual = report.reason === 'manual'
    const state =
      report.state === 'ready' && !isManual
        ? definition
        : { state: report.state, reason: isManual ? manualState?.reason : report.reason }
    const capabilities = { ...definition.capabilities, ...report.capabilities }
    return toMeta({ ...definition, ...state, capabilities }, host.zone, registeredAt)
  }
}

function checkReason(reason: unknown): void {
  const fault = reason === undefined ? undefined : FIELD_FAULTS.reason(reason)
  if (fault !== undefined) throw argumentError('The option reason', reason, fault)
}

/** Messages for errors of the tracker, which has no services, only topics and keys. */
const MESSAGES: Partial<Record<RollcallErrorCode, (name: string, message: string) => string>> = {
  ROLLCALL_ALREADY_TRACKED: (name) =>
    `this monitor already offers ${name}: create a second monitor, or update the registration`,
  ROLLCALL_LIMIT_EXCEEDED: (name, message) => `cannot offer ${name}: ${message}`,
  ROLLCALL_NOT_TRACKED: (name) => `the registration of ${name} has ended: register it again`,
  ROLLCALL_MONITOR_CLOSED: (name) =>
    `the monitor of ${name} has closed: create a new one, and register again`,
}

/** Calls the tracker. Its errors keep their codes, but speak of the service. */
function inServiceTerms<Result>(name: string, call: () => Result): Result {
  try {
    return call()
  } catch (error) {
    const message = error instanceof RollcallError ? MESSAGES[error.code] : undefined
    if (!(error instanceof RollcallError) || message === undefined) throw error
    throw new RollcallError(error.code, message(JSON.stringify(name), error.message), { cause: error })
  }
}
