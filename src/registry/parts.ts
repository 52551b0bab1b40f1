import type { RollcallError } from '../errors.ts'
import type { Tracker } from '../tracker/tracker.ts'
import { LeverDesk } from './operations/levers/lever-desk.ts'
import { Doctor } from './operations/doctor/doctor.ts'
import { Lookups } from './lookup/lookups.ts'
import type { ResolvedRegistryBehaviour } from './options.ts'
import { Dependents } from './registration/dependents.ts'
import { Registrations } from './registration/registrations.ts'
import { ServiceState, type ServiceStatePorts } from './state/service-state.ts'
import { Watches } from './watch/watches.ts'

/** The parts that do the work of a registry. */
export interface RegistryParts {
  readonly services: ServiceState
  readonly lookups: Lookups
  readonly watches: Watches
  readonly registrations: Registrations
  readonly dependents: Dependents
  readonly levers: LeverDesk
  readonly doctor: Doctor
}

/** Creates the parts, and connects them with each other. `services.start()` starts them. */
export function createParts(
  tracker: Tracker,
  options: ResolvedRegistryBehaviour,
  ports: Pick<ServiceStatePorts, 'trackerClosed' | 'isHeard' | 'dispatch'>,
): RegistryParts {
  const services: ServiceState = new ServiceState({
    ...options,
    ...ports,
    tracker,
    changed: (changes) => {
      lookups.changed(changes)
      watches.wake(changes)
    },
    degradedChanged: () => watches.wakeAll(),
  })
  const lookups = new Lookups({ ...options, services })
  const watches = new Watches({ ...options, tracker, services })
  const registrations = new Registrations({
    ...options,
    tracker,
    incarnation: () => services.incarnation,
    probed: (instance, run) => ports.dispatch('service_probed', { instance, run }),
    failed: (instance, run) => ports.dispatch('service_unhealthy', { instance, run }),
  })
  const levers = new LeverDesk({ ...options, ...ports, tracker, services, registrations })
  const doctor = new Doctor(tracker, options.clock, services, levers)
  return { services, lookups, watches, registrations, dependents: new Dependents(tracker), levers, doctor }
}

/** Closes the tracker and all parts. Those who still wait for an instance get `reason`. */
export async function closeParts(
  tracker: Tracker,
  { services, lookups, watches, registrations, levers }: RegistryParts,
  reason: RollcallError,
): Promise<void> {
  services.endAudit()
  lookups.rejectWaiters(reason)
  watches.close()
  await tracker.close()
  levers.stop()
  services.stop()
  registrations.end()
  services.index.clear()
  lookups.clear()
}
