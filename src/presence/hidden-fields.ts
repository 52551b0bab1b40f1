import type { Fetched } from './messages.ts'
import { withFields, type Row } from './metas.ts'
import type { PresenceMeta } from './types.ts'

/** Clients may choose the names of fields. From so many on, all fields count as hidden. */
const MAX_NAMES = 1_000

/** The fields of metas that the option `fetch` has ever removed or changed, in any topic. */
export class HiddenFields {
  readonly #names = new Set<string>()

  get isEmpty(): boolean {
    return this.#names.size === 0
  }

  /** Returns whether the two differ. */
  learn(given: PresenceMeta, returned: PresenceMeta): boolean {
    if (isSame(given, returned)) return false
    for (const [name, value] of Object.entries(given)) {
      if (this.#names.size < MAX_NAMES && !isSame(value, returned[name])) this.#names.add(name)
    }
    return true
  }

  /** What subscribers get after a failure. */
  fallback(rows: readonly Row[]): Fetched {
    const isShown = ([name]: [string, unknown]): boolean =>
      this.#names.size < MAX_NAMES && !this.#names.has(name)
    const metasByRef = new Map<string, PresenceMeta>()
    for (const { meta } of this.isEmpty ? [] : rows) {
      metasByRef.set(meta.phx_ref, withFields(meta, Object.fromEntries(Object.entries(meta).filter(isShown))))
    }
    return { outcome: 'failed', fieldsByKey: new Map(), metasByRef }
  }
}

const isSame = (a: unknown, b: unknown): boolean => a === b || JSON.stringify(a) === JSON.stringify(b)
