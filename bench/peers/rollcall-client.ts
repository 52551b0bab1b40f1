import { createRegistry, Monitor, type TrackerOptions } from '../../src/index.ts'
import type { OpenClient } from './client.ts'
import { addressOf } from './system.ts'

/** Opens a node of rollcall. All options that are not given here have their defaults. */
export const openRollcall =
  (options: Pick<TrackerOptions, 'flush'>): OpenClient =>
  async (name, seeds, changed) => {
    const registry = await createRegistry({ name, join: seeds, ...options })
    registry.on('service_up', changed)
    registry.on('service_down', changed)
    // A monitor can have only one instance of a service.
    const monitors: Monitor[] = []
    const register = (service: string, instance?: number): void => {
      const monitor = new Monitor()
      monitors.push(monitor)
      registry.register(
        { name: service, version: '1.0.0', address: addressOf(service, instance) },
        { monitor },
      )
    }
    return {
      address: registry.addresses[0] ?? '',
      client: {
        register,
        lookup(service) {
          const found = registry.lookup(service)
          return found.ok ? found.service.address : undefined
        },
        fill(service, instances) {
          for (let instance = 0; instance < instances; instance++) register(service, instance)
          return Promise.resolve(() => registry.lookupAll(service).map(({ address }) => address ?? ''))
        },
        close: () => registry.close(),
      },
    }
  }
