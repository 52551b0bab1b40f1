import type { Diff } from '../../tracker/types.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import type { AuditTrail } from './audit-trail.ts'
import type { ServiceChange } from '../state/service-changes.ts'
import type { RegistryLog } from './registry-log.ts'
import { REMOVAL_REASONS } from '../api/events.ts'
import type { Instance } from '../api/types.ts'
import type { RegistryEvents, RejectedService, ServiceDownReason } from '../api/events.ts'

/** What caused a change: a diff, the option `authorize`, or a lever. */
export interface Cause extends Pick<Diff, 'reason' | 'reasons'> {
  readonly isRule?: boolean
  readonly isLever?: boolean
}

export interface AnnouncerPorts {
  readonly isClosed: () => boolean
  readonly log: RegistryLog
  readonly audit: AuditTrail
  readonly instanceOf: (entry: ServiceEntry) => Instance
  /** Name of a node; '' while it is not known yet. */
  readonly nodeName: (node: string) => string
  /** Whether a node still publishes an invalid or unauthorized service under this name. */
  readonly isRejected: (node: string, name: string) => boolean
  readonly isHeard: (event: keyof RegistryEvents) => boolean
  readonly dispatch: <Event extends keyof RegistryEvents>(
    event: Event,
    ...payload: RegistryEvents[Event]
  ) => void
}

/** Emits events and writes log lines about changes of services. */
export class Announcer {
  readonly #ports: AnnouncerPorts
  readonly #rejected = { ROLLCALL_SERVICE_INVALID: 0, ROLLCALL_SERVICE_UNAUTHORIZED: 0 }

  constructor(ports: AnnouncerPorts) {
    this.#ports = ports
  }

  /** Number of entries of peers that were not a valid service. */
  get rejected(): number {
    return this.#rejected.ROLLCALL_SERVICE_INVALID
  }

  /** Number of entries of peers that the option `authorize` refused. */
  get unauthorized(): number {
    return this.#rejected.ROLLCALL_SERVICE_UNAUTHORIZED
  }

  announce(changes: readonly ServiceChange[], cause: Cause): void {
    for (const change of changes) {
      // A listener may have closed the registry.
      if (this.#ports.isClosed()) return
      this.#announce(change, cause)
    }
  }

  #announce(change: ServiceChange, cause: Cause): void {
    const { log, audit, instanceOf, isHeard, dispatch } = this.#ports
    if (change.kind === 'rejected') {
      if (isHeard('audit')) audit.change(change, change.fault, false)
      this.#reject(change)
      return
    }
    if (isHeard('audit')) {
      const reason = change.kind === 'down' ? downReason(change, cause) : undefined
      audit.change(change, cause.isLever === true ? 'lever' : reason, cause.isRule === true)
    }
    // Up to 100,000 instances can appear at once: make no objects that nobody will read.
    const isEmitted = isHeard(EVENTS[change.kind])
    if (!isEmitted && (log.silent || change.kind === 'changed')) return
    const instance = instanceOf(change.entry)
    switch (change.kind) {
      case 'up':
        log.up(instance)
        dispatch('service_up', { instance })
        return
      case 'changed':
        dispatch('service_changed', { instance, previous: instanceOf(change.previous) })
        return
      case 'down': {
        const reason = downReason(change, cause)
        log.down(instance, reason)
        dispatch('service_down', { instance, reason })
      }
    }
  }

  #reject({ entry: { node, key }, code, fault }: RejectedChange): void {
    const { log, nodeName, isRejected, dispatch } = this.#ports
    this.#rejected[code]++
    const message = `${nodeName(node) || node} published ${JSON.stringify(key)}, which is not ${RULES[code]}: ${fault}`
    const event: RejectedService = { node, name: key, code, message }
    log.rejected(event, () => isRejected(node, key))
    dispatch('service_rejected', event)
  }
}

type RejectedChange = Extract<ServiceChange, { readonly kind: 'rejected' }>
type DownChange = Extract<ServiceChange, { readonly kind: 'down' }>

const RULES = {
  ROLLCALL_SERVICE_INVALID: 'a valid service',
  ROLLCALL_SERVICE_UNAUTHORIZED: 'authorized',
} as const satisfies Record<RejectedChange['code'], string>

const EVENTS = { up: 'service_up', changed: 'service_changed', down: 'service_down' } as const

/** Why an instance is gone. */
export function downReason({ why, entry }: DownChange, { reason, reasons }: Cause): ServiceDownReason {
  const own = reasons?.get(entry.ref)
  return why ?? reason ?? REMOVAL_REASONS.find((each) => each === own) ?? 'unregistered'
}
