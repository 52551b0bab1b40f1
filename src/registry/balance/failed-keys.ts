import { BoundedMap } from '../../base/bounded-map.ts'
import { OUTDATED_MS, type Result } from './version-calls.ts'

const MAX_KEYS = 1_024
/** A key that fails on so many instances, or on all, is at fault itself. */
const ENOUGH_INSTANCES = 5

interface FailedKey {
  readonly first: Result
  readonly versions: Set<string>
  readonly instances: Set<string>
}

/** Where each hash key has failed since its last success. A key stays with one instance, so only a move shows which is at fault. */
export class FailedKeys {
  readonly #keys = new BoundedMap<string, FailedKey>(MAX_KEYS)
  /** Keys that have worked after a failure. Some instance can serve them, so they must keep moving. */
  readonly #recovered = new BoundedMap<string, true>(MAX_KEYS)

  succeeded(service: string, key: string): void {
    if (this.#keys.size === 0) return
    const name = `${service} ${key}`
    if (this.#keys.delete(name)) this.#recovered.set(name, true)
  }

  /** Returns the versions on which the key has failed, once it has done so on enough of the matching instances. */
  failed(
    service: string,
    version: string,
    result: Result,
    matching: number,
  ): ReadonlySet<string> | undefined {
    if (result.key === undefined) return undefined
    const name = `${service} ${result.key}`
    if (this.#recovered.has(name)) return undefined
    let known = this.#keys.get(name)
    if (known === undefined || result.at - known.first.at > OUTDATED_MS)
      this.#keys.set(name, (known = { first: result, versions: new Set(), instances: new Set() }))
    known.versions.add(version)
    known.instances.add(result.instance)
    return known.instances.size >= Math.max(2, Math.min(matching, ENOUGH_INSTANCES))
      ? known.versions
      : undefined
  }
}
