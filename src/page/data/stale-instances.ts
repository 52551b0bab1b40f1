import type { Instance } from '../../registry/api/types.ts'
import type { Explanation } from '../../registry/api/lookups.ts'

/** Services remembered. Further ones are ignored, because each costs one request per refresh. */
const MAX_SERVICES = 100

/** Finds stale instances. `/v1/services` does not list them, so it asks for an explanation of each service that had a `service_stale` event. */
export class StaleInstances {
  readonly #services = new Set<string>()
  readonly #explain: (service: string) => Promise<readonly Explanation[]>

  constructor(explain: (service: string) => Promise<readonly Explanation[]>) {
    this.#explain = explain
  }

  /** Call it after a `service_stale` event. */
  add(service: string): void {
    if (this.#services.size < MAX_SERVICES) this.#services.add(service)
  }

  /** Returns all instances that are stale now. Forgets the services that have none. */
  async read(): Promise<Instance[]> {
    const found = await Promise.all([...this.#services].map((service) => this.#readOne(service)))
    return found.flat()
  }

  async #readOne(service: string): Promise<Instance[]> {
    // Removed before the request: an event during the request then adds the service again, because the response may be older.
    this.#services.delete(service)
    const explanations = await this.#explain(service).catch((error: unknown) => {
      this.add(service)
      throw error
    })
    const staleInstances = explanations.flatMap(({ reason, instance }) =>
      reason === 'stale' && instance !== undefined ? [instance] : [],
    )
    if (staleInstances.length > 0) this.add(service)
    return staleInstances
  }
}
