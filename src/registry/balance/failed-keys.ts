import { BoundedMap } from '../../base/bounded-map.ts'
import { OUTDATED_MS, type Result } from './version-calls.ts'

const MAX_KEYS = 1_024
/** A key that fails on so many instances, or on all, is at fault itself. */
const ENOUGH_INSTANCES = 5
const MIN_RETRY_MS = 2_000

interface FailedKey {
  readonly since: number
  /** When both sets are emptied. */
  retryAt: number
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

  /**
   * Returns the versions on which the key has failed, once it has done so on enough of the matching instances. The cause may have
   * been an outage, so the key tries them anew when it has failed for twice as long, or after `OUTDATED_MS`.
   */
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
    const { at } = result
    if (known === undefined || at > known.retryAt) {
      known = {
        since: known?.since ?? at,
        retryAt: at + OUTDATED_MS,
        versions: new Set(),
        instances: new Set(),
      }
      this.#keys.set(name, known)
    }
    known.versions.add(version)
    known.instances.add(result.instance)
    if (known.instances.size < Math.max(2, Math.min(matching, ENOUGH_INSTANCES))) return undefined
    known.retryAt = Math.min(known.retryAt, at + Math.max(MIN_RETRY_MS, at - known.since))
    return known.versions
  }
}
