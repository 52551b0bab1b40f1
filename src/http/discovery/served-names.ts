import { BoundedMap } from '../../base/bounded-map.ts'

/** A Traefik always sends the same query. */
const MAX_QUERIES = 16
/** For each query. */
const MAX_FORMER_NAMES = 1_024

/** Remembers the services that each query has found. When it is full, it forgets what was found longest ago. */
export class ServedNames {
  /** Both are in the order of their last use. */
  readonly #byQuery = new BoundedMap<string, Set<string>>(MAX_QUERIES)

  /** Returns the names that the query finds now, and those that it found before. */
  add(query: string, found: ReadonlySet<string>): ReadonlySet<string> {
    const former = [...(this.#byQuery.get(query) ?? [])].filter((name) => !found.has(name))
    const names = new Set([...former.slice(-MAX_FORMER_NAMES), ...found])
    this.#byQuery.set(query, names)
    return names
  }
}
