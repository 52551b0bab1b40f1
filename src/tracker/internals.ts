import { keyOfVersion } from '../base/copies.ts'
import type { Clock } from '../base/time/clock.ts'
import type { SharedTicks } from '../base/time/ticker.ts'
import type { NodeId } from '../core/frame.ts'
import type { Progress } from './engine.ts'
import type { Deliveries } from './knowledge/deliveries.ts'
import type { NodeKnowledge } from './knowledge/knowledge.ts'
import type { Waits } from './knowledge/waits.ts'
import type { MonitoredEntries } from './monitors/monitored-entries.ts'
import type { ResolvedTrackerOptions } from './options.ts'
import type { AccessControl, NetworkFacts, Transport } from './ports.ts'
import type { PubSubPort } from './pubsub-port.ts'
import type { SeedSearch } from './sync/seed-search.ts'
import type { StalledOwners } from './sync/stalled-owners.ts'
import type { CloseHook, NodeInfo } from './types.ts'
import type { Views } from './views/views.ts'

/** What the registry, presence and pubsub may use of a tracker, beyond its public members. They get it as a `LocalNode`. */
export interface TrackerInternals {
  readonly clock: Clock
  readonly ticks: SharedTicks
  readonly options: Pick<
    ResolvedTrackerOptions,
    'broadcastPeriodMs' | 'downPeriodMs' | 'permdownPeriodMs' | 'maxMetaBytes' | 'maxKeyBytes'
  >
  readonly transport: NetworkFacts & Pick<AccessControl, 'accessFingerprints'> & Pick<Transport, 'allows'>
  readonly progress: Progress
  /** Asks other nodes what they believe, and answers them. */
  readonly views: Views
  readonly knowledge: NodeKnowledge
  readonly waits: Waits
  readonly deliveries: Deliveries
  readonly seedSearch: SeedSearch
  readonly pubsub: PubSubPort
  /** Writes a warning to the log of the node. */
  readonly warn: (line: string) => void
  /** Tells whether the entries of an owner that is up are out of date here, because its writes do not arrive. */
  readonly stalled: StalledOwners
  /** What each monitor tracks. */
  readonly monitored: Pick<MonitoredEntries, 'get' | 'topicsOf'>
  readonly closeHooks: Set<CloseHook>
  /** A node as `nodes` returns it. Undefined for an unknown id. Cost: O(1). */
  readonly nodeInfo: (node: NodeId) => NodeInfo | undefined
  /** Whether `getByKey` has a result. Cost: O(1). */
  readonly has: (topic: string, key: string) => boolean
  /** Number of different keys in `list`. Cost: O(1). */
  readonly countKeys: (topic: string) => number
  /** Calls back now, or after the events that are being dispatched. The callback must not throw. */
  readonly afterEvents: (callback: () => void) => void
}

/** The same in all copies of this version, because a tracker of one copy may be passed to another. */
export const INTERNALS: unique symbol = keyOfVersion('internals of a tracker') as never

/** The only way to the internals. `.dependency-cruiser.cjs` says who may import it. */
export const internalsOf = (tracker: { readonly [INTERNALS]: TrackerInternals }): TrackerInternals =>
  tracker[INTERNALS]
