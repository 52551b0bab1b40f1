import { RollcallError, type RollcallErrorCode } from '../../base/errors.ts'
import type { JsonObject } from '../../core/json.ts'
import { Health } from '../health/health.ts'
import type { HealthOptions } from '../health/types.ts'
import { argumentError } from '../../base/validation.ts'
import type { Instance, ServiceDefinition } from '../api/types.ts'
import { checkMetadata, toMeta } from '../definition/definition.ts'
import { SERVICE_TOPIC, toInstance, type ServiceMeta } from '../definition/instance.ts'
import { FIELD_FAULTS } from '../definition/validation.ts'
import type { RegistrationParts } from './host.ts'

/** For an instance of `serve` whose node lacks the entries of the cluster. Its handler would read an empty replica. See `ownView`. */
const JOINING = { state: 'starting', reason: 'joining', isHeld: true } as const

/** The entry of one registration in the tracker. It writes the definition, with the state that the health decides. */
export class OwnEntry {
  /** False once the registration has ended. */
  isActive: boolean
  readonly #parts: RegistrationParts
  readonly #onLost: () => void
  /** 0 until the first write. */
  readonly ref: number = 0
  #health: Health | undefined
  #definition: ServiceDefinition
  #published: ServiceMeta
  #isJoining: boolean

  /**
   * Throws as `tracker.track`.
   *
   * @param onLost - called if other code has removed the entry
   */
  constructor(parts: RegistrationParts, onLost: () => void) {
    const { host, monitor, definition, begins } = parts
    this.#parts = parts
    this.#onLost = onLost
    this.#definition = definition
    this.#health = parts.health === undefined ? undefined : this.#createHealth(parts.health)
    this.#isJoining = begins === 'joining'
    if (begins === 'draining' || begins === 'ended') this.needHealth().drain()
    const meta = this.#describe(definition)
    this.isActive = begins !== 'ended'
    if (this.isActive) {
      this.ref = inServiceTerms(definition.name, () =>
        host.tracker.track(monitor, SERVICE_TOPIC, definition.name, meta),
      )
    }
    this.#published = meta as ServiceMeta
  }

  get definition(): ServiceDefinition {
    return this.#definition
  }

  /** The description as other nodes see it. */
  get published(): ServiceMeta {
    return this.#published
  }

  get instance(): Instance {
    const { id: node, name } = this.#parts.host.tracker
    const incarnation = this.#parts.host.incarnation()
    return toInstance(
      { node, incarnation, ref: this.ref, key: this.#definition.name, meta: this.#published },
      name,
    )
  }

  /** Undefined without probes, until `needHealth` is called. */
  get health(): Health | undefined {
    return this.#health
  }

  get isJoining(): boolean {
    return this.#isJoining
  }

  /** Lets the instance show the state `ready`. */
  endJoining(): void {
    this.#isJoining = false
    this.#publishState()
  }

  /** For a state that is set by hand, or by a drain. */
  needHealth(): Health {
    return (this.#health ??= this.#createHealth())
  }

  #createHealth(options: HealthOptions = {}): Health {
    const { host, monitor } = this.#parts
    const health = new Health(
      options,
      {
        clock: host.clock,
        random: host.random,
        onChange: () => this.#publishState(),
        onGone: (run) => {
          monitor.close('unhealthy')
          host.failed(this.instance, run)
        },
        isIgnored: (probe) => host.isIgnored(this.#definition.name, probe),
        onFailure: (run, isVerdict) => host.probeFailed(this.instance, run, isVerdict),
        onProbeRun: (run) => host.probed(this.instance, run),
      },
      this.#parts.isAwaited,
    )
    const fault = FIELD_FAULTS.capabilities(health.report.capabilities)
    if (fault !== undefined)
      throw argumentError('The option health.capabilities', options.capabilities, fault)
    return health
  }

  #publishState(): void {
    // Probes run until the registry has closed. By then it accepts no changes. Nor does an entry before its first write.
    if (this.#parts.host.tracker.closed || this.ref === 0) return
    try {
      this.publish()
    } catch (error) {
      if (!(error instanceof RollcallError) || error.code !== 'ROLLCALL_NOT_TRACKED') throw error
      // `tracker.untrack` has removed the entry.
      this.#onLost()
    }
  }

  /** @param urgent - a change of the state is never refused because of the rate of writes */
  publish(definition = this.#definition, urgent = true): void {
    const { host, monitor } = this.#parts
    const meta = this.#describe(definition)
    const before = [this.#definition, this.#published] as const
    // Before the write, because its listeners may change the registration again.
    this.#definition = definition
    this.#published = meta as ServiceMeta
    try {
      inServiceTerms(definition.name, () => {
        // The monitor may have a later registration of this service, which must not change.
        if (!this.isActive && !host.tracker.closed) throw new RollcallError('ROLLCALL_NOT_TRACKED')
        host.tracker.update(monitor, SERVICE_TOPIC, definition.name, meta, { urgent })
      })
    } catch (error) {
      ;[this.#definition, this.#published] = before
      throw error
    }
    // Waiting for the next broadcast would send more calls to an instance that is about to end.
    if (meta['state'] === 'draining') host.flush()
  }

  /** The description for other nodes. */
  #describe(definition: ServiceDefinition): JsonObject {
    const { host, registeredAt } = this.#parts
    checkMetadata(definition)
    const shown = this.#withHealth(definition)
    const meta = toMeta(shown, host.zone, registeredAt)
    return this.#isJoining && shown.state === 'ready' ? { ...meta, ...JOINING } : meta
  }

  /** A state set by probes, by hand or by a drain overrides that of the definition. */
  #withHealth(definition: ServiceDefinition): Parameters<typeof toMeta>[0] {
    if (this.#health === undefined) return definition
    const { report, manualState } = this.#health
    const isManual = report.reason === 'manual'
    const state =
      report.state === 'ready' && !isManual
        ? definition
        : { state: report.state, reason: isManual ? manualState?.reason : report.reason }
    const capabilities = { ...definition.capabilities, ...report.capabilities }
    return { ...definition, ...state, capabilities }
  }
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
