import type { RegistryEvents } from '../api/events.ts'

/** Where the events of a registry leave it. */
export interface Outlet {
  isHeard(event: keyof RegistryEvents): boolean
  dispatch<Event extends keyof RegistryEvents>(event: Event, ...payload: RegistryEvents[Event]): void
}
