import { RollcallError } from '../../base/errors.ts'
import type { Registry } from '../../registry/registry.ts'
import type { Instance } from '../../registry/api/types.ts'
import { GenerationCache } from '../../registry/versions/generation-cache.ts'

/** Names that are remembered after their last instance is gone. */
const MAX_REMEMBERED = 1_024

const ANY_INSTANCE = { state: 'any', prerelease: 'include' } as const

const ofRegistry = new WeakMap<Registry, HostNames>()

/** Finds the service for a host name. A URL turns its host into lower case, but names of services keep their case. */
export class HostNames {
  readonly #registry: Registry
  /** The names that have an instance, by their lower case. */
  readonly #names = new Map<string, readonly string[]>()
  /** A lookup may still return stale instances of these. */
  readonly #gone = new GenerationCache<string, string>(MAX_REMEMBERED)

  /** One for each registry. The first call costs one pass over all instances. */
  static of(registry: Registry): HostNames {
    return ofRegistry.getOrInsertComputed(registry, () => new HostNames(registry))
  }

  private constructor(registry: Registry) {
    this.#registry = registry
    for (const instance of registry.services()) this.#add(instance)
    registry.on('service_up', ({ instance }) => this.#add(instance))
    registry.on('service_down', ({ instance }) => this.#remove(instance))
  }

  /** Returns `label` itself for an unknown service. Throws `ROLLCALL_INVALID_ARGUMENT` if two services fit. */
  serviceOf(label: string): string {
    const names = this.#names.get(label)
    if (names === undefined) return this.#gone.get(label) ?? label
    if (names.length === 1) return names[0] as string
    const both = `${JSON.stringify(names[0])} and ${JSON.stringify(names[1])}`
    throw new RollcallError(
      'ROLLCALL_INVALID_ARGUMENT',
      `The services ${both} have the same host name: call one of them by a service:// URL`,
    )
  }

  #add({ name }: Instance): void {
    const label = name.toLowerCase()
    const names = this.#names.get(label) ?? []
    if (!names.includes(name)) this.#names.set(label, [...names, name])
  }

  #remove({ name }: Instance): void {
    const label = name.toLowerCase()
    const names = this.#names.get(label)
    if (names === undefined || this.#registry.lookupAll(name, undefined, ANY_INSTANCE).length > 0) return
    const others = names.filter((other) => other !== name)
    if (others.length > 0) this.#names.set(label, others)
    else this.#names.delete(label)
    this.#gone.set(label, name)
  }
}
