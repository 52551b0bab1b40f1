import { BoundedMap } from '../../base/bounded-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import { printValue } from '../../base/validation.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import { SERVICE_TOPIC } from '../definition/instance.ts'
import type { Authorizer } from '../stages/authorizer.ts'
import type { ServiceIndex } from '../state/service-index.ts'
import { describeMiss } from './miss.ts'
import type { Query } from './query.ts'

const MAX_NAMES = 4_096
/** In an outage, changes come in floods. A search is not repeated for each of them. */
const MIN_AGE_MS = 1_000

export interface MissReasonsParts {
  readonly tracker: Tracker
  readonly index: ServiceIndex
  readonly authorizer: Pick<Authorizer, 'isRefused' | 'isUsed'>
  readonly clock: Clock
}

/** Keeps the result of a costly search for each name, until the state that it depends on changes. */
class Search {
  readonly #known = new BoundedMap<string, { checkAt: number; state: unknown; text: string | undefined }>(
    MAX_NAMES,
  )
  readonly #stateOf: () => unknown
  readonly #find: (name: string) => string | undefined

  constructor(stateOf: () => unknown, find: (name: string) => string | undefined) {
    this.#stateOf = stateOf
    this.#find = find
  }

  textOf(name: string, now: number): string | undefined {
    const known = this.#known.get(name)
    if (known !== undefined && now < known.checkAt) return known.text
    const state = this.#stateOf()
    const text = known !== undefined && known.state === state ? known.text : this.#find(name)
    this.#known.set(name, { checkAt: now + MIN_AGE_MS, state, text })
    return text
  }
}

/** Why a lookup finds nothing. In an outage every call asks, so each reason is worked out once for each change. */
export class MissReasons {
  readonly #parts: MissReasonsParts
  readonly #visible = new WeakMap<Query, { readonly edition: number; readonly texts: readonly string[] }>()
  readonly #down: Search
  readonly #refused: Search
  readonly #similar: Search

  constructor(parts: MissReasonsParts) {
    const { tracker, index, authorizer } = parts
    this.#parts = parts
    // It reads all entries of the nodes that are down, also their presences.
    this.#down = new Search(
      () => downNodesOf(tracker),
      (name) =>
        tracker.hidden(SERVICE_TOPIC, name).length > 0
          ? 'It has instances on nodes that are down'
          : undefined,
    )
    this.#refused = new Search(
      () => index.edition,
      (name) =>
        tracker.getByKey(SERVICE_TOPIC, name).some((entry) => authorizer.isRefused(entry))
          ? 'It has instances that the option authorize refuses'
          : undefined,
    )
    this.#similar = new Search(
      () => index.revision,
      (name) => describeSimilar(name, index),
    )
  }

  /** Sentences for an error. Pass the same object for the same query. */
  of(query: Query): string[] {
    const { index, authorizer, clock } = this.#parts
    const [{ name }, now] = [query, clock.now()]
    const hidden = [
      this.#down.textOf(name, now),
      authorizer.isUsed ? this.#refused.textOf(name, now) : undefined,
    ].filter((text) => text !== undefined)
    if (index.get(name) !== undefined) return [...this.#describeVisible(query), ...hidden]
    const similar = hidden.length === 0 ? this.#similar.textOf(name, now) : undefined
    return similar === undefined ? hidden : [similar]
  }

  #describeVisible(query: Query): readonly string[] {
    const { index } = this.#parts
    const edition = index.editionOf(query.name)
    let known = this.#visible.get(query)
    if (known?.edition !== edition)
      this.#visible.set(query, (known = { edition, texts: describeMiss(query, index) }))
    return known.texts
  }
}

const downNodesOf = (tracker: Tracker): string =>
  tracker
    .nodes()
    .flatMap(({ id, status, incarnation, entries }) =>
      status === 'down' ? `${id} ${incarnation} ${entries}` : [],
    )
    .join()

function describeSimilar(name: string, index: ServiceIndex): string | undefined {
  const lower = name.toLowerCase()
  for (const other of index.names()) {
    if (other.length === name.length && other.toLowerCase() === lower)
      return `Names are case-sensitive, and there is a service ${printValue(other)}`
  }
  return undefined
}
