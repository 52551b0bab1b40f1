import { clearInterval, setInterval } from '../base/timers.ts'
import { RollcallError } from '../base/errors.ts'
import { checkRegistry } from '../base/checks.ts'
import { argumentError } from '../base/validation.ts'
import type { Registry } from '../registry/registry.ts'
import type { Instance } from '../registry/api/types.ts'
import { Emitter } from '../base/emitter.ts'
import { Monitor } from '../tracker/monitors/monitor.ts'
import { Containers } from './containers.ts'
import { readEngineAddress } from './engine-address.ts'
import { Engine, type Container } from './engine.ts'
import { containerName, readServices } from './labels.ts'
import { Offer } from './offer.ts'
import { resolveRegistrarOptions, type RegistrarOptions, type ResolvedRegistrarOptions } from './options.ts'

export interface RegistrarProblem {
  /** `ROLLCALL_DOCKER_ENGINE` or `ROLLCALL_DOCKER_LABEL`. Its message names the engine or the container. */
  readonly error: RollcallError
  /** The id of the container. Undefined for a problem with the engine. */
  readonly container: string | undefined
}

export interface RegistrarEvents {
  /** The registrar has reached the engine, and knows its labelled containers. Fires again after each reconnect. */
  connected: [event: { readonly engine: string; readonly containers: number }]
  /** Each problem fires once while it lasts. Without a listener, it becomes a warning of the process. */
  problem: [problem: RegistrarProblem]
}

/** Each registrar has an entry here. Its key is the host name of its engine. */
const TOPIC = 'rollcall/docker'
/** If another registrar may follow the same engine, the one with the higher id gives it this much time for each service, ms. */
const STANDBY_MS = 2_000
/** Leases are renewed, and waiting services are looked at, at least so often, ms. */
const TICK_MS = 1_000

/** The open registrars of each registry. */
const registrars = new WeakMap<Registry, Set<Registrar>>()

/** What the registrar knows of a container. */
interface Known {
  name: string
  /** By the number in their labels. */
  readonly offers: Map<string, Offer>
  /** The problems that were reported. */
  readonly reported: Set<string>
}

/**
 * Registers the containers of Docker or Podman that have `rollcall.*` labels, for as long as they run. It only reads from the
 * engine. If the engine is out of reach, it reports a `problem` and keeps trying. It closes with the registry.
 *
 * The names of labels may have any letter case. Spaces and quotes around a value are removed, except in the metadata. `v2.1.0`
 * and `8080/tcp` are read too. An empty label counts as not set.
 *
 * A container in the network `host` has the address `publishedHost` and its own port, also with `rollcall.address=published`.
 *
 * A container that still runs when its drain should be over has ignored its stop signal. The registrar ends the drain when it
 * next lists the containers. A container with a stop time-out of -1 drains until it ends, and so does a task of Swarm.
 *
 * A container with a private address on a bridge gets the metadata `containerBridge`, and lookups on other machines skip it. That
 * needs an engine on the same Linux machine as the registrar, and access to `/networks/<id>`. Callers on that machine are known by
 * their kernel. A container of gVisor or Kata has a kernel of its own, so set the label `rollcall.routed=true` for such callers.
 *
 * If two registrars follow one engine, only one registers each container. Each needs a registry of its own. A registrar that
 * has not joined the cluster yet may register a container a second time, until it has joined. `joinTimeoutMs` prevents that.
 *
 * Throws `ROLLCALL_INVALID_ARGUMENT`, `ROLLCALL_INVALID_ADDRESS` (the engine), `ROLLCALL_CONFIG_FILE` (TLS) or `ROLLCALL_CLOSED`.
 *
 * @example
 * const registrar = createRegistrar(registry)
 * registrar.on('problem', ({ error }) => console.warn(error.message))
 */
export function createRegistrar(registry: Registry, options: RegistrarOptions = {}): Registrar {
  checkRegistry(registry)
  const resolved = resolveRegistrarOptions(options)
  if (registry.closed) throw new RollcallError('ROLLCALL_CLOSED')
  return new Registrar(registry, resolved)
}

/** See `createRegistrar`. */
export class Registrar extends Emitter<RegistrarEvents> implements Disposable {
  /** The address of the engine. */
  readonly engine: string
  readonly #registry: Registry
  readonly #options: ResolvedRegistrarOptions
  readonly #containers: Containers
  readonly #known = new Map<string, Known>()
  readonly #timer: NodeJS.Timeout
  /** Resolves when the connection to the engine has ended for good. */
  readonly #ended: Promise<void>
  /** Ties this registrar's entry in `TOPIC` to its connection. Undefined while the engine is out of reach. */
  #presence: { readonly monitor: Monitor; readonly key: string } | undefined
  #hasReportedLoss = false

  /** @internal Use `createRegistrar`. */
  constructor(registry: Registry, options: ResolvedRegistrarOptions) {
    super(['connected', 'problem'])
    const address = readEngineAddress(options)
    this.engine = address.text
    const siblings = registrars.get(registry) ?? new Set()
    if ([...siblings].some(({ engine }) => engine === this.engine))
      throw argumentError('The engine', this.engine, 'another registrar of this registry follows it already')
    registrars.set(registry, siblings.add(this))
    this.#registry = registry
    this.#options = options
    this.#containers = new Containers(new Engine(address), options.listPeriodMs, {
      changed: (container, isStopping) => this.#update(container, isStopping),
      gone: (id) => this.#remove(id),
      listed: (engineName, count) => this.#listed(engineName, count),
      lost: (error) => this.#lost(error),
      inspectionFailed: (id, error) =>
        this.#report('ROLLCALL_DOCKER_ENGINE', id, `The engine did not describe it: ${error.message}`),
    })
    this.#timer = setInterval(() => this.#tick(), Math.min(TICK_MS, options.leaseMs / 4))
    registry.on('service_down', this.#onServiceDown)
    const end = (): Promise<void> => {
      this.close()
      return this.#ended
    }
    this.#ended = this.#containers.run().then(registry.attach({ close: end }))
  }

  /** Ends all its registrations, and stops following the engine. The containers are not touched. Idempotent. */
  readonly close = (): void => {
    registrars.get(this.#registry)?.delete(this)
    this.#containers.close()
    clearInterval(this.#timer)
    this.#registry.off('service_down', this.#onServiceDown)
    this.#disconnect()
    for (const id of this.#known.keys()) this.#remove(id)
  };

  [Symbol.dispose](): void {
    this.close()
  }

  #update(container: Container, isStopping: boolean): void {
    const { Id: id } = container
    const known = this.#known.getOrInsert(id, { name: '', offers: new Map(), reported: new Set() })
    known.name = containerName(container)
    const { services, faults } = readServices(container, isStopping, this.#options)
    const ended = new Map(known.offers)
    for (const service of services) {
      const create = (): Offer => new Offer(this.#registry, service, this.#options.leaseMs)
      known.offers.getOrInsertComputed(service.number, create).service = service
      ended.delete(service.number)
    }
    for (const [number, offer] of ended) {
      offer.end()
      known.offers.delete(number)
    }
    // A container that stops loses its address first. That is no mistake.
    if (!isStopping) for (const fault of faults) this.#report('ROLLCALL_DOCKER_LABEL', id, fault)
    this.#reconcile(id)
  }

  #remove(id: string): void {
    const offers = this.#known.get(id)?.offers.values() ?? []
    this.#known.delete(id)
    for (const offer of offers) offer.end()
  }

  #reconcile(id: string): void {
    const { tracker, closed } = this.#registry
    if (this.#presence === undefined || closed || this.#registry.internals.lifecycle.state === 'draining')
      return
    const isSecond = tracker.getByKey(TOPIC, this.#presence.key).some(({ node }) => node < tracker.id)
    for (const offer of this.#known.get(id)?.offers.values() ?? []) {
      try {
        offer.reconcile(isSecond ? STANDBY_MS : 0)
      } catch (error) {
        this.#report('ROLLCALL_DOCKER_LABEL', id, (error as Error).message)
      }
    }
  }

  #tick(): void {
    if (this.#presence === undefined || this.#registry.closed) return
    for (const [id, { offers }] of this.#known) {
      for (const offer of offers.values()) offer.renew()
      this.#reconcile(id)
    }
  }

  /** Takes over from another registrar that is gone. */
  readonly #onServiceDown = ({ instance: { node, metadata } }: { readonly instance: Instance }): void => {
    const id = metadata['containerId']
    if (typeof id === 'string' && node !== this.#registry.tracker.id) this.#reconcile(id)
  }

  #listed(engineName: string, containers: number): void {
    if (this.#presence !== undefined || this.#registry.closed) return
    // Only a hint: two machines may have the same name. Then one of them registers its containers a little later.
    this.#presence = {
      monitor: new Monitor(),
      key: `on ${engineName.replaceAll(/[^\w.-]/g, '').slice(0, 200)}`,
    }
    this.#hasReportedLoss = false
    try {
      this.#registry.tracker.track(this.#presence.monitor, TOPIC, this.#presence.key, {})
    } catch (cause) {
      const message = `Other registrars of the engine at ${this.engine} cannot learn of this one: ${(cause as Error).message}`
      this.#emitProblem(new RollcallError('ROLLCALL_DOCKER_ENGINE', message, { cause }), undefined)
    }
    this.#tick()
    this.#registry.tracker.flush()
    this.dispatch('connected', { engine: this.engine, containers })
  }

  #lost(cause: Error): void {
    this.#disconnect()
    if (this.#hasReportedLoss) return
    this.#hasReportedLoss = true
    const message = `The engine at ${this.engine} is out of reach: ${cause.message}. The registrar keeps trying`
    this.#emitProblem(new RollcallError('ROLLCALL_DOCKER_ENGINE', message, { cause }), undefined)
  }

  #disconnect(): void {
    this.#presence?.monitor.close()
    this.#presence = undefined
  }

  #report(code: 'ROLLCALL_DOCKER_ENGINE' | 'ROLLCALL_DOCKER_LABEL', id: string, fault: string): void {
    const known = this.#known.get(id)
    if (known?.reported.has(fault) === true) return
    known?.reported.add(fault)
    this.#emitProblem(new RollcallError(code, `Container ${known?.name ?? id.slice(0, 12)}: ${fault}`), id)
  }

  #emitProblem(error: RollcallError, container: string | undefined): void {
    if (!this.dispatch('problem', { error, container }))
      process.emitWarning(error.message, { code: error.code })
  }
}
