/** A Traefik always sends the same query. */
const MAX_QUERIES = 16
/** For each query. */
const MAX_FORMER_NAMES = 1_024

/** Remembers the services that each query has found. When it is full, it forgets what was found longest ago. */
export class ServedNames {
  /** Both are in the order of their last use. */
  readonly #byQuery = new Map<string, Set<string>>()

  /** Returns the names that the query finds now, and those that it found before. */
  add(query: string, found: ReadonlySet<string>): ReadonlySet<string> {
    const former = [...(this.#byQuery.get(query) ?? [])].filter((name) => !found.has(name))
    const names = new Set([...former.slice(-MAX_FORMER_NAMES), ...found])
    this.#byQuery.delete(query)
    this.#byQuery.set(query, names)
    const [oldest = query] = this.#byQuery.keys()
    if (this.#byQuery.size > MAX_QUERIES) this.#byQuery.delete(oldest)
    return names
  }
}
