import { isDeepStrictEqual } from 'node:util'
import { httpProbe } from '../registry/health/probes/http.ts'
import { tcpProbe } from '../registry/health/probes/tcp.ts'
import type { HealthOptions } from '../registry/health/types.ts'
import { endpointOf, httpOriginOf } from '../registry/definition/address.ts'
import type { RegistrationHandle } from '../registry/registration/handle.ts'
import type { Registry } from '../registry/registry.ts'
import type { Timer } from '../base/time/clock.ts'
import { setDeadline } from '../base/time/deadline.ts'
import { backgroundClock } from '../base/time/system.ts'
import { queueMicrotask } from '../base/timers.ts'
import type { ContainerService } from './labels.ts'

/** Shorter than the default, because the first probe often comes before the program listens. */
const PROBE_PERIOD_MS = 2_000

/** One service of one container, and its registration. Of several registrars at one engine, only one registers it. */
export class Offer {
  service: ContainerService
  readonly #registry: Registry
  readonly #leaseMs: number
  #registered: { readonly handle: RegistrationHandle; readonly service: ContainerService } | undefined
  /** Runs from the moment when nobody offers the service. Undefined while somebody does. */
  #standby: Timer | undefined
  #isStandbyOver = false

  constructor(registry: Registry, service: ContainerService, leaseMs: number) {
    this.#registry = registry
    this.service = service
    this.#leaseMs = leaseMs
  }

  /**
   * Registers, updates or withdraws the service. Throws as `registry.register`.
   *
   * @param standbyMs - how long nobody must offer it before this registrar does
   */
  reconcile(standbyMs: number): void {
    const { definition, probe } = this.service
    const others = this.#otherNodes()
    if (this.#registered?.handle.active !== true) this.#registered = undefined
    // If two have registered it at the same moment, the one with the higher id withdraws.
    if (others.some((node) => this.#registered === undefined || node < this.#registry.tracker.id)) {
      this.end()
    } else if (this.#registered === undefined) {
      if (standbyMs === 0 || this.#isStandbyOver) this.#register()
      else this.#standby ??= setDeadline(backgroundClock, () => (this.#isStandbyOver = true), standbyMs)
    } else if (!isDeepStrictEqual(this.#registered.service, this.service)) {
      const { handle, service } = this.#registered
      // The probe belongs to the registration. Labels never change, so name and version stay.
      if (probe !== undefined && service.definition.address !== definition.address) this.#register()
      else {
        const { address, state, reason, metadata } = definition
        handle.update({ address, state, reason, metadata })
        this.#registered = { handle, service: this.service }
        this.#flush()
      }
    }
  }

  renew(): void {
    if (this.#registered?.handle.active === true) this.#registered.handle.renew()
  }

  end(): void {
    this.#standby?.cancel()
    this.#standby = undefined
    this.#isStandbyOver = false
    if (this.#registered === undefined) return
    this.#registered.handle.unregister()
    this.#registered = undefined
    this.#flush()
  }

  #register(): void {
    this.end()
    const { service } = this
    const handle = this.#registry.register(service.definition, {
      lease: this.#leaseMs,
      health: healthOf(service),
    })
    this.#registered = { handle, service }
    this.#flush()
  }

  /** In a microtask, so that the containers of a whole host make one message. */
  #flush(): void {
    queueMicrotask(() => this.#registry.tracker.flush())
  }

  /** The other nodes that offer this service of this container. The id of a container is unique in the world. */
  #otherNodes(): string[] {
    const { name, metadata } = this.service.definition
    return this.#registry
      .services(name)
      .filter(
        (instance) =>
          instance.metadata['containerId'] === metadata['containerId'] &&
          instance.node !== this.#registry.tracker.id,
      )
      .map(({ node }) => node)
  }
}

function healthOf({ definition: { address }, probe }: ContainerService): HealthOptions | undefined {
  const endpoint = endpointOf(address)
  if (probe === undefined || endpoint === undefined) return undefined
  const { host, port, authority } = endpoint
  const origin = httpOriginOf(endpoint) ?? `http://${authority}`
  return {
    readiness: {
      check: probe === 'tcp' ? tcpProbe({ host, port }) : httpProbe(origin + probe),
      periodMs: PROBE_PERIOD_MS,
    },
  }
}
