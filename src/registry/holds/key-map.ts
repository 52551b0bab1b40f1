import type { NodeId } from '../../core/frame.ts'
import type { Random } from '../../base/time/clock.ts'
import type { CallTracker } from '../balance/call-tracker.ts'
import { Shifted } from '../balance/shifted.ts'
import { instanceId, isReady, type ServiceEntry } from '../definition/instance.ts'
import { NO_OUTLIERS } from '../lookup/answer.ts'
import { Choice } from '../lookup/choice.ts'
import { narrow, traitsOf } from '../lookup/groups.ts'
import { readQuery, type QueryContext } from '../lookup/query.ts'
import type { ServiceIndex } from '../state/service-index.ts'

export interface KeyMapParts {
  readonly queries: QueryContext
  readonly index: ServiceIndex
  readonly random: Random
  readonly calls: CallTracker
}

/** Where the hash sends each key, for fixed instances of one service. It agrees with a lookup that excludes none of them. */
export class KeyMap {
  /** By id. */
  readonly ready: ReadonlyMap<string, ServiceEntry>
  readonly byNode: ReadonlyMap<NodeId, readonly ServiceEntry[]>
  readonly #balancer: Shifted

  constructor(
    { queries, index, random, calls }: KeyMapParts,
    name: string,
    entries: readonly ServiceEntry[],
  ) {
    const ready = entries.filter(isReady)
    this.ready = new Map(ready.map((entry) => [instanceId(entry), entry]))
    this.byNode = Map.groupBy(ready, ({ node }) => node)
    const query = readQuery(queries, name, undefined, { balance: 'owner', prerelease: 'include' })
    const { parts } = new Choice(
      {
        traitsOf: ({ entry }) => traitsOf(query, entry, index.nodes, NO_OUTLIERS),
        narrow: (groups) => narrow(query, groups),
        hitOf: (slot) => index.hitOf(slot),
      },
      ready.map((entry, rank) => ({ entry, rank, hit: undefined })),
    )
    this.#balancer = new Shifted('owner', random, calls).over(parts)
  }

  /** Undefined if no instance is ready. */
  ownerOf(key: string): ServiceEntry | undefined {
    return this.ready.get(this.#balancer.pick(key)?.service.id ?? '')
  }
}
