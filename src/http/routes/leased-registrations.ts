import { RollcallError } from '../../base/errors.ts'
import type { Registry } from '../../registry/registry.ts'
import type { DrainOptions } from '../../registry/registration/drain-options.ts'
import type { RegistrationHandle } from '../../registry/registration/handle.ts'
import { defineService, PATCH_FIELDS } from '../../registry/definition/definition.ts'
import type { Instance, ServicePatch, ServiceSpec } from '../../registry/api/types.ts'
import { argumentError, checkKeys } from '../../base/validation.ts'
import { Monitor } from '../../tracker/monitors/monitor.ts'
import type { Lease } from '../../tracker/monitors/monitor.ts'
import type { Clock } from '../../base/time/clock.ts'
import { AddressLimit } from '../requests/address-limit.ts'
import { HttpError } from '../responses/problem.ts'

export interface LeasedRegistrationsOptions {
  readonly maxRegistrations: number
  /** Number of registrations that one remote address may have made. */
  readonly maxRegistrationsPerAddress: number
  readonly clock: Clock
}

/** A registration as clients see it. */
export interface RegistrationView {
  readonly id: string
  readonly leaseMs: number
  readonly instance: Instance
}

interface LeasedRegistration {
  readonly lease: Lease
  readonly handle: RegistrationHandle
  leaseMs: number
  /** JSON of the service in the last PUT. '' when the service has changed since. */
  lastPut: string
}

/** A lease below 1 s would expire because of one slow request. The longest is one day. */
const LEASE_MS = { min: 1_000, max: 86_400_000 } as const

/** Registrations made by clients. Each exists until its lease expires, and has an id chosen by its client. */
export class LeasedRegistrations {
  readonly #registry: Registry
  readonly #options: LeasedRegistrationsOptions
  readonly #byId = new Map<string, LeasedRegistration>()
  readonly #perAddress: AddressLimit
  #closed = false

  constructor(registry: Registry, options: LeasedRegistrationsOptions) {
    this.#registry = registry
    this.#options = options
    this.#perAddress = new AddressLimit(options.maxRegistrationsPerAddress)
  }

  /**
   * Creates a registration, or replaces all fields of an existing one and renews its lease.
   *
   * Throws as `registry.register`, and:
   * - `ROLLCALL_HTTP_CONFLICT`: the id belongs to a service with another name or version
   * - `ROLLCALL_HTTP_BUSY`: too many registrations
   *
   * After an error nothing has changed.
   *
   * @param address - remote address of the client
   */
  put(
    id: string,
    body: unknown,
    address: string | undefined,
  ): { readonly created: boolean; readonly view: RegistrationView } {
    checkId(id)
    const { leaseMs, spec } = readPut(body)
    const { name, version } = defineService(spec)
    const existing = this.#current(id)
    if (existing === undefined) return { created: true, view: this.#add(id, spec, leaseMs, address) }

    if (existing.handle.isDraining)
      throw new HttpError('ROLLCALL_HTTP_CONFLICT', 409, `The id ${id} is draining: use another id`)
    const { instance } = existing.handle
    if (name !== instance.name || version !== instance.version) {
      const detail = `The id ${id} belongs to ${instance.name} ${instance.version}: use another id`
      throw new HttpError('ROLLCALL_HTTP_CONFLICT', 409, detail)
    }
    const json = JSON.stringify(spec)
    if (json !== existing.lastPut) {
      existing.handle.update(patchOf(spec))
      existing.lastPut = json
    }
    existing.leaseMs = leaseMs
    existing.lease.renew(leaseMs)
    return { created: false, view: viewOf(id, existing) }
  }

  list(): readonly RegistrationView[] {
    return [...this.#byId].flatMap(([id, registration]) =>
      registration.handle.active ? [viewOf(id, registration)] : [],
    )
  }

  /** Throws `ROLLCALL_HTTP_NOT_FOUND` for an unknown id, as do the methods below. */
  get(id: string): RegistrationView {
    return viewOf(id, this.#find(id))
  }

  /** Renews the lease. The body may change `state` and `reason`. Throws as `registration.update`. */
  renew(id: string, body: unknown = {}): RegistrationView {
    const registration = this.#find(id)
    checkKeys('The body', body, ['state', 'reason'])
    const patch = body as Pick<ServicePatch, 'state' | 'reason'>
    if (Object.keys(patch).length > 0) {
      registration.handle.update(patch)
      registration.lastPut = ''
    }
    registration.lease.renew(registration.leaseMs)
    return viewOf(id, registration)
  }

  /** Starts to drain the service, and removes the registration afterwards. Throws as `registration.drain`. */
  drain(id: string, body: unknown = {}): RegistrationView {
    const registration = this.#find(id)
    checkKeys('The body', body, ['settleMs', 'graceMs'])
    void registration.handle.drain(body as DrainOptions).then(() => registration.lease.close())
    return viewOf(id, registration)
  }

  remove(id: string): void {
    const { handle, lease } = this.#find(id)
    handle.unregister()
    lease.close()
  }

  /** Ends all registrations and accepts no new ones. */
  close(): void {
    this.#closed = true
    for (const { lease } of this.#byId.values()) lease.close()
  }

  #add(id: string, spec: ServiceSpec, leaseMs: number, address: string | undefined): RegistrationView {
    if (this.#closed) throw new RollcallError('ROLLCALL_CLOSED')
    const { maxRegistrations, maxRegistrationsPerAddress, clock } = this.#options
    if (this.#byId.size >= maxRegistrations || this.#perAddress.isReached(address)) this.#dropEnded()
    if (this.#byId.size >= maxRegistrations) {
      throw new HttpError(
        'ROLLCALL_HTTP_BUSY',
        503,
        `${maxRegistrations} registrations exist, which is the limit (see the option maxRegistrations)`,
      )
    }
    if (this.#perAddress.isReached(address)) {
      throw new HttpError(
        'ROLLCALL_HTTP_BUSY',
        503,
        `This address has ${maxRegistrationsPerAddress} registrations, which is the limit (see the option maxRegistrationsPerAddress)`,
      )
    }
    const lease = Monitor.lease(leaseMs, { clock })
    try {
      const handle = this.#registry.register(spec, { monitor: lease })
      const registration = { lease, handle, leaseMs, lastPut: JSON.stringify(spec) }
      this.#byId.set(id, registration)
      lease.onClose(() => this.#byId.delete(id))
      lease.onClose(this.#perAddress.open(address))
      return viewOf(id, registration)
    } catch (error) {
      lease.close()
      throw error
    }
  }

  /** A registration can end before its lease, for example by `rollcall drain`. */
  #current(id: string): LeasedRegistration | undefined {
    const registration = this.#byId.get(id)
    if (registration?.handle.active !== false) return registration
    registration.lease.close()
    return undefined
  }

  /** Registrations that ended before their leases do not count. */
  #dropEnded(): void {
    for (const { handle, lease } of this.#byId.values()) if (!handle.active) lease.close()
  }

  #find(id: string): LeasedRegistration {
    const registration = this.#current(id)
    if (registration !== undefined) return registration
    throw new HttpError(
      'ROLLCALL_HTTP_NOT_FOUND',
      404,
      'No registration has this id: it was never made, has ended, or its lease has expired',
    )
  }
}

/** A patch that sets every field. A field missing in `spec` returns to its default. */
const patchOf = (spec: ServiceSpec): ServicePatch =>
  Object.fromEntries(PATCH_FIELDS.map((field) => [field, spec[field]]))

const viewOf = (id: string, { leaseMs, handle }: LeasedRegistration): RegistrationView => ({
  id,
  leaseMs,
  instance: handle.instance,
})

function checkId(id: string): void {
  if (/^[\w.~-]{1,128}$/.test(id)) return
  throw argumentError('The id', id, 'must be 1 to 128 characters of A-Z a-z 0-9 . _ ~ -')
}

function readPut(body: unknown): { readonly leaseMs: number; readonly spec: ServiceSpec } {
  checkKeys('The body', body, ['name', 'version', ...PATCH_FIELDS, 'leaseMs'])
  const { leaseMs, ...spec } = body as ServiceSpec & { readonly leaseMs: unknown }
  if (typeof leaseMs === 'number' && leaseMs >= LEASE_MS.min && leaseMs <= LEASE_MS.max)
    return { leaseMs, spec }
  throw argumentError(
    'leaseMs',
    leaseMs,
    `must be a number of milliseconds from ${LEASE_MS.min} to ${LEASE_MS.max}`,
  )
}
