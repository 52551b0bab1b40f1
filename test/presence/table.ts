import type { StatusEvent } from '../../src/presence/index.ts'

/** What two databases have: one takes each write as it comes, and one ignores those with a lower `at`. */
export class Table {
  /** Such as `ada online`. */
  readonly writes: string[] = []
  readonly statuses: StatusEvent[] = []
  readonly #byOrder = new Map<string, StatusEvent>()
  readonly #byTime = new Map<string, StatusEvent>()

  get size(): number {
    return this.#byOrder.size
  }

  readonly write = (status: StatusEvent): void => {
    const { key, online, at } = status
    this.writes.push(`${key} ${online ? 'online' : 'offline'}`)
    this.statuses.push(status)
    this.#byOrder.set(key, status)
    if (at >= (this.#byTime.get(key)?.at ?? 0)) this.#byTime.set(key, status)
  }

  /** The keys for which one of them differs from the truth. */
  wrong(online: Iterable<string>): string[] {
    const truth = new Set(online)
    return [...new Set([...truth, ...this.#byOrder.keys()])].filter((key) =>
      [this.#byOrder, this.#byTime].some((rows) => (rows.get(key)?.online ?? false) !== truth.has(key)),
    )
  }
}
