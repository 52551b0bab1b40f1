import type { Diff } from '../../tracker/types.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import type { AuditTrail } from './audit-trail.ts'
import { PendingUps, UPS_PER_TURN, type PendingUpsPorts } from './pending-ups.ts'
import type { ServiceChange } from './service-changes.ts'
import type { RegistryLog } from './registry-log.ts'
import { REMOVAL_REASONS } from '../events.ts'
import type { Instance } from '../types.ts'
import type { RegistryEvents, RejectedService, ServiceDownReason } from '../events.ts'

/** What caused a change: a diff, the option `authorize`, or a lever. */
export interface Cause extends Pick<Diff, 'reason' | 'reasons'> {
  readonly isRule?: boolean
  readonly isLever?: boolean
}

export interface AnnouncerPorts extends Omit<PendingUpsPorts, 'emit'> {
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
  readonly pendingUps: PendingUps
  readonly #ports: AnnouncerPorts
  readonly #rejected = { ROLLCALL_SERVICE_INVALID: 0, ROLLCALL_SERVICE_UNAUTHORIZED: 0 }

  constructor(ports: AnnouncerPorts) {
    const { isClosed, dispatch, instanceOf } = ports
    this.#ports = ports
    this.pendingUps = new PendingUps({
      ...ports,
      emit: (entry) => {
        if (!isClosed()) dispatch('service_up', { instance: instanceOf(entry) })
      },
    })
  }

  /** Number of entries of peers that were not a valid service. */
  get rejected(): number {
    return this.#rejected.ROLLCALL_SERVICE_INVALID
  }

  /** Number of entries of peers that the option `authorize` refused. */
  get unauthorized(): number {
    return this.#rejected.ROLLCALL_SERVICE_UNAUTHORIZED
  }

  /** @param node - the owner of all changes. With it, the events come later if many instances appear. */
  announce(changes: readonly ServiceChange[], cause: Cause, node?: string): void {
    const { isClosed, isHeard } = this.#ports
    const isLater =
      node !== undefined && changes.length > UPS_PER_TURN && isHeard('service_up') && changes.every(isUp)
    for (const change of changes) {
      // A listener may have closed the registry.
      if (isClosed()) return
      this.#announce(change, cause, isLater)
    }
    if (isLater)
      this.pendingUps.add(
        node,
        changes.map(({ entry }) => entry),
      )
  }

  /** The log and the audit never wait, because their lines have the revision of the change. */
  #announce(change: ServiceChange, cause: Cause, isLater: boolean): void {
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
    const isEmitted = !isLater && isHeard(EVENTS[change.kind])
    if (!isEmitted && (log.silent || change.kind === 'changed')) return
    const instance = instanceOf(change.entry)
    switch (change.kind) {
      case 'up':
        log.up(instance)
        if (!isLater) dispatch('service_up', { instance })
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
type UpChange = Extract<ServiceChange, { readonly kind: 'up' }>
type DownChange = Extract<ServiceChange, { readonly kind: 'down' }>

const isUp = (change: ServiceChange): change is UpChange => change.kind === 'up'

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
