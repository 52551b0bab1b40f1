import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { SERVICE_TOPIC } from '../definition/instance.ts'
import type { ServiceEntry } from '../definition/instance.ts'
import { classifyJoin, classifyJoins } from './service-changes.ts'
import type { ServiceChange } from './service-changes.ts'

/** The valid services of one snapshot. Most names have one entry, and a list for each would take 40 bytes. */
export type EntriesByName = Map<string, ServiceEntry | ServiceEntry[]>

/**
 * Prepares the services of a snapshot while its parts arrive. Readers see them when the diff shows the whole
 * snapshot, in one turn of the event loop. For 30,000 services this takes a tenth of the time that reading them
 * takes.
 */
export class IncomingServices {
  readonly byName: EntriesByName = new Map()
  readonly #changes: ServiceChange[] = []

  add(part: readonly Entry<Json>[]): void {
    for (const change of classifyJoins(part)) this.#append(change)
  }

  /**
   * Adjusts `byName` to the entries that finally join, because the owner may have written more in the meantime.
   * Returns the changes for readers. Cost: one comparison per entry, plus the differences.
   */
  settle(joins: readonly Entry<Json>[]): readonly ServiceChange[] {
    const arrived = this.#changes
    let same = 0
    let at = 0
    for (; at < joins.length; at++) {
      const join = joins[at]
      if (join !== undefined && join === arrived[same]?.entry) same++
      else if (join?.topic === SERVICE_TOPIC) break
    }
    if (at < joins.length || same < arrived.length) this.#rewrite(same, joins.slice(at))
    return this.#changes
  }

  /** Replaces the entries from `start` on by those of `joins`. */
  #rewrite(start: number, joins: readonly Entry<Json>[]): void {
    const known = new Map<Entry<Json>, ServiceChange>()
    for (const change of this.#changes.splice(start)) {
      known.set(change.entry, change)
      if (change.kind === 'up') this.#dropLast(change.entry.key)
    }
    for (const join of joins)
      if (join.topic === SERVICE_TOPIC) this.#append(known.get(join) ?? classifyJoin(join))
  }

  #append(change: ServiceChange): void {
    this.#changes.push(change)
    if (change.kind !== 'up') return
    const { entry } = change
    const known = this.byName.get(entry.key)
    if (Array.isArray(known)) known.push(entry)
    else this.byName.set(entry.key, known === undefined ? entry : [known, entry])
  }

  #dropLast(name: string): void {
    const known = this.byName.get(name)
    if (Array.isArray(known) && known.length > 1) known.pop()
    else this.byName.delete(name)
  }
}
