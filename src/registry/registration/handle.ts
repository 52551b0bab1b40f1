import { once } from 'node:events'
import type { Server as HttpServer } from 'node:http'
import { readAll } from '../../base/option-table.ts'
import { RollcallError } from '../../base/errors.ts'
import { hidePasswords } from '../../base/passwords.ts'
import type { FirstNodeRule } from '../../core/knowledge/needs.ts'
import { monitorState } from '../../tracker/monitors/monitor.ts'
import { argumentError, checkOptions } from '../../base/validation.ts'
import { DRAIN_OPTIONS, type DrainOptions } from './drain-options.ts'
import { untilDrained } from './drain.ts'
import { isGrpcServer } from './grpc-server.ts'
import type { RegistrationParts } from './host.ts'
import { untilProven, type WhenReadyOptions } from './observation.ts'
import { OwnEntry } from './own-entry.ts'
import { SERVICE_TOPIC, stateOf } from '../definition/instance.ts'
import { patchService } from '../definition/definition.ts'
import { FIELD_FAULTS, stateFault } from '../definition/validation.ts'
import { REMOVAL_REASONS } from '../api/events.ts'
import type { Instance, InstanceState, ServiceDefinition, ServicePatch } from '../api/types.ts'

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
  readonly #parts: RegistrationParts<RegistrationHandle>
  readonly #entry: OwnEntry
  readonly #removeCloseListener: () => void
  /** Aborts when the registration ends. It is made on demand, because that takes 10 µs. */
  #ended: AbortController | undefined
  #draining: Promise<void> | undefined
  #gettingReady: Promise<boolean> | undefined

  /** @internal Use `registry.register`. Throws as `tracker.track`. */
  constructor(parts: RegistrationParts<RegistrationHandle>) {
    this.#parts = parts
    this.#entry = new OwnEntry(parts, () => this.end())
    this.#removeCloseListener = parts.monitor.onClose(() => this.end())
    this.#entry.health?.start()
  }

  /** The instance as other nodes see it, or saw it last. */
  get instance(): Instance {
    return this.#entry.instance
  }

  /** The HTTP or HTTPS server that `serve` has started, or that was given to it or to `register`. Otherwise undefined. */
  get server(): HttpServer | undefined {
    const { server } = this.#parts
    return server !== undefined && 'closeIdleConnections' in server ? (server as HttpServer) : undefined
  }

  /** A program may keep a value of its own under this name. */
  set server(value: HttpServer | undefined) {
    Object.defineProperty(this, 'server', { value, writable: true, enumerable: true, configurable: true })
  }

  /** @internal Of any kind. */
  get hasServer(): boolean {
    return this.#parts.server !== undefined
  }

  /** False after `unregister`, and when the monitor or the registry has closed. */
  get active(): boolean {
    return this.#entry.isActive
  }

  /** Whether the registration is active, and its state is `ready`. False while a probe fails, and from the start of a drain. */
  get ready(): boolean {
    return this.#entry.isActive && stateOf(this.#entry.published) === 'ready'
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
    if (options === undefined) return this.#untilServing()
    return this.#untilProven(options, () => this.#untilServing())
  }

  /** @internal Like `whenReady`, but also on the first node of a cluster. Only this wait lets an instance that began as `joining` become ready. */
  whenServing(options: WhenReadyOptions, rule: FirstNodeRule): Promise<boolean> {
    const { knowledge } = this.#parts.host
    const isReady = (): boolean => {
      if (this.#entry.isJoining && knowledge.has('handler', rule)) this.#entry.endJoining()
      return this.ready && knowledge.has('serving', rule)
    }
    return this.#untilProven(options, () => this.#untilDelivered(isReady))
  }

  #untilProven(options: WhenReadyOptions, serving: () => Promise<boolean>): Promise<boolean> {
    const { host, server } = this.#parts
    const { clock, log } = host
    return untilProven(
      {
        clock,
        server: isGrpcServer(server) ? undefined : server,
        timeoutMs: this.instance.timeoutMs,
        ended: this.endSignal,
        isDraining: () => this.isDraining,
        untilServing: serving,
        takeSample: () => host.takeSample(this.#entry.definition.name, this.#entry.ref),
        areKeysPinned: () => host.areKeysPinned(this.#entry.definition.name),
        log: (level, text, code) => log.observed(this.instance, level, text, code),
      },
      options,
    )
  }

  #untilServing(): Promise<boolean> {
    const isReady = (): boolean => this.ready && this.#parts.host.knowledge.has('ready')
    return (this.#gettingReady ??= this.#untilDelivered(isReady).finally(() => {
      this.#gettingReady = undefined
    }))
  }

  /** Resolves with true when `isReady` holds and other nodes know it, or with false when the registration ends. */
  async #untilDelivered(isReady: () => boolean): Promise<boolean> {
    const { waits, deliveries } = this.#parts.host
    const isLost = (): boolean => !this.active || !isReady()
    while (this.active && !waits.isClosed) {
      await waits.until(() => (isReady() ? 'proven' : undefined), Infinity, this.endSignal)
      if (await deliveries.delivered(isLost)) return true
    }
    return false
  }

  /** @internal Aborts when the registration ends. */
  get endSignal(): AbortSignal {
    this.#ended ??= new AbortController()
    if (!this.#entry.isActive) this.#ended.abort()
    return this.#ended.signal
  }

  /**
   * Resolves when the other nodes can be expected to have this instance. It waits until the node has joined and the probes
   * have passed once, and then sends at once.
   *
   * It resolves soon if the node finds no other one, and after 5 s at the latest. Never rejects. So it does not prove that
   * the instance works: use `whenReady` for a supervisor.
   */
  async announced(): Promise<void> {
    await this.#parts.host.deliveries.announced(() => this.#entry.health?.report.reason !== 'starting')
  }

  /**
   * Changes some fields in one write; readers never see the instance missing. Name and version cannot change: register another
   * service instead. A state that probes, `setState` or `drain` have set takes precedence over `state`.
   *
   * @param patch - the new fields, or a function that returns them for the present definition
   * @throws as `defineService`; `ROLLCALL_NOT_TRACKED` or `ROLLCALL_MONITOR_CLOSED` after the end. Then nothing has changed.
   */
  update(patch: ServicePatch | ((current: ServiceDefinition) => ServicePatch)): void {
    const current = this.#entry.definition
    const fields = typeof patch === 'function' ? patch(current) : patch
    this.#entry.publish(patchService(current, fields, this.#parts.host.maxMetaBytes), false)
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
        `${JSON.stringify(this.#entry.definition.name)} has no lease to renew: register it with the option lease`,
      )
    }
    const { state = this.#entry.definition.state } = options
    // The present reason explains the present state only.
    const { reason = state === this.#entry.definition.state ? this.#entry.definition.reason : undefined } =
      options
    const fault = stateFault(state)
    if (fault !== undefined) throw argumentError('The option state', state, fault)
    checkReason(reason)
    if (lease.closed) {
      if (this.#parts.host.tracker.closed) throw new RollcallError('ROLLCALL_CLOSED')
      const name = JSON.stringify(this.#entry.definition.name)
      throw new RollcallError('ROLLCALL_MONITOR_CLOSED', `the lease of ${name} has ended: register it again`)
    }
    lease.renew()
    if (state !== this.#entry.definition.state || reason !== this.#entry.definition.reason)
      this.update({ state, reason })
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
    const health = this.#entry.needHealth()
    health.setManual(state, reason)
    // A new reason alone does not change the health, so `onChange` was not called.
    if (health.report.reason === 'manual' && this.#entry.published.reason !== reason) this.#entry.publish()
  }

  /** Ends `setState`: the probes, or the last `update`, decide the state again. Idempotent. */
  clearState(): void {
    this.#entry.health?.clearManual()
  }

  /**
   * Ends the registration without a lost call. It announces `draining` at once, so that callers choose other instances. It waits
   * until `until` resolves or `graceMs` have passed, and then unregisters with reason `drained`. Keep serving until it resolves.
   *
   * Idempotent. Resolves early when the registration ends in another way. Rejects with the error of `until`, but unregisters then too.
   * Throws `ROLLCALL_INVALID_ARGUMENT`.
   */
  drain(options: DrainOptions = {}): Promise<void> {
    readAll(DRAIN_OPTIONS, options)
    return this.#drainOnce(() => untilDrained(this.#parts.host.clock, options, this.endSignal))
  }

  /** @internal Like `drain`, as a part of a shutdown, which keeps the time. */
  drainUntil(over: Promise<void>): Promise<void> {
    return this.#drainOnce(() => Promise.race([over, once(this.endSignal, 'abort')]))
  }

  #drainOnce(wait: () => Promise<unknown>): Promise<void> {
    if (this.#draining !== undefined) return this.#draining
    // Set before it begins, because a listener may call this method again.
    const { promise, resolve }: PromiseWithResolvers<void> = Promise.withResolvers()
    this.#draining = promise
    resolve(this.#drain(wait))
    return promise
  }

  /** @internal Corrects the address. Unlike `update`, it is never refused because of the rate of writes. */
  moveTo(address: string): void {
    this.#entry.publish(patchService(this.#entry.definition, { address }))
  }

  /** @internal The levers that ignore probes have changed. */
  reviewIgnoredProbes(): void {
    this.#entry.health?.reviewIgnored()
  }

  /** @internal */
  get isDraining(): boolean {
    return this.#draining !== undefined
  }

  async #drain(wait: () => Promise<unknown>): Promise<void> {
    const { host } = this.#parts
    if (this.active) this.#entry.needHealth().drain()
    const stop = this.#reportDrained()
    try {
      await wait()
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
    else host.tracker.untrack(monitor, SERVICE_TOPIC, this.#entry.definition.name, reason)
    this.end()
  }

  /** @internal The monitor or the registry has ended. */
  end(): void {
    if (!this.active) return
    this.#entry.isActive = false
    this.#ended?.abort()
    this.#removeCloseListener()
    this.#entry.health?.stop()
    this.#parts.host.ended(this, this.#entry.definition.name)
    // Its timer would keep the process running after the registry has closed.
    this.#parts.lease?.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.unregister()
    return Promise.resolve()
  }

  /** @internal What `console.log` and the console print. All fields are private, so they would print nothing. */
  [Symbol.for('nodejs.util.inspect.custom')](
    depth: number | null,
    options: object,
    inspect: (value: unknown, options: object) => string,
  ): string {
    // Node also calls this on a proxy of the object.
    if ((depth !== null && depth < 0) || !(#entry in this)) return '[RegistrationHandle]'
    const { name, version, address, state, reason } = this.instance
    const fields = Object.entries({ name, version, address, state, reason, active: this.active })
    const shown = fields
      .filter(([, value]) => value !== undefined)
      .map(([key, value]) => [key, typeof value === 'string' ? hidePasswords(value) : value])
    return `RegistrationHandle ${inspect(Object.fromEntries(shown), options)}`
  }

  #checkActive(): void {
    if (this.active) return
    const name = JSON.stringify(this.#entry.definition.name)
    throw new RollcallError('ROLLCALL_MONITOR_CLOSED', `the registration of ${name} has ended`)
  }
}

function checkReason(reason: unknown): void {
  const fault = reason === undefined ? undefined : FIELD_FAULTS.reason(reason)
  if (fault !== undefined) throw argumentError('The option reason', reason, fault)
}
