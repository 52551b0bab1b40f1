import { BoundedMap } from '../../base/bounded-map.ts'
import { OUTDATED_MS, type Result } from './version-calls.ts'

const MAX_KEYS = 1_024

interface FailedKey {
  readonly first: Result
  readonly versions: Set<string>
  hasMoved: boolean
}

/** Where each hash key has failed since its last success. A key stays with one instance, so only a move shows which is at fault. */
export class FailedKeys {
  readonly #keys = new BoundedMap<string, FailedKey>(MAX_KEYS)

  succeeded(service: string, key: string): void {
    if (this.#keys.size > 0) this.#keys.delete(`${service} ${key}`)
  }

  /** Returns the versions on which the key has failed, once it has done so on two instances. */
  failed(service: string, version: string, result: Result): ReadonlySet<string> | undefined {
    if (result.key === undefined) return undefined
    const name = `${service} ${result.key}`
    let known = this.#keys.get(name)
    if (known === undefined || result.at - known.first.at > OUTDATED_MS)
      this.#keys.set(name, (known = { first: result, versions: new Set(), hasMoved: false }))
    known.versions.add(version)
    known.hasMoved ||= result.instance !== known.first.instance
    return known.hasMoved ? known.versions : undefined
  }
}
