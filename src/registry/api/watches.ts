import type { Instance } from './types.ts'
import type { Subscription } from '../../base/subscription.ts'
import type { FilterOptions, StaleOptions } from './lookups.ts'

/** The instances of a service at one moment. Frozen: keep it as long as you like. */
export interface Snapshot<Service = string> {
  /** The name of the service. */
  readonly service: string
  /** Identifies one life of one registry. After a restart it is a different one. */
  readonly epoch: string
  /**
   * A whole number that rises with every change of the service. Within an epoch it never falls. All services share one counter,
   * so numbers can be skipped. It does not change when only `degraded`, or the set of stale instances, changes.
   */
  readonly revision: number
  /** The result of `lookupAll`, the highest version first. The same array as before when no matching instance has changed. */
  readonly instances: readonly Instance<Service>[]
  /** True when nothing matches and `instances` are stale. See `StaleOptions`. */
  readonly stale: boolean
  /** Everything this node knows may be old. See `registry.degraded`. */
  readonly degraded: boolean
  /** True when this snapshot does not continue from the given `since`: discard state that you derived from earlier snapshots. */
  readonly reset: boolean
}

/**
 * The position at which an earlier watch stopped. A snapshot fits. Without `degraded`, a change of only `degraded` since then is
 * not delivered.
 */
export type Since = Pick<Snapshot, 'epoch' | 'revision'> & { readonly degraded?: boolean | undefined }

export interface WatchOptions<Service = string> extends FilterOptions<Service>, StaleOptions {
  /** Aborting it makes every loop throw its reason, and ends every listener. */
  readonly signal?: AbortSignal | undefined
  /**
   * Continue from this position. When nothing has changed since, the first snapshot arrives with the next change. When the epoch
   * differs, or the revision is no longer known, the first snapshot has `reset: true`. With `keep-last` there is always a first snapshot.
   */
  readonly since?: Since | undefined
}

/**
 * Follows a service. Read it with `for await` or `subscribe`; both can be used more than once.
 *
 * The first snapshot arrives at once, then one after each change. A slow reader skips intermediate snapshots, but never the last
 * one. A snapshot arrives after the events of the same change. All changes of one turn of the event loop make one snapshot.
 *
 * A change that does not affect the list makes no snapshot. A watch without readers costs nothing.
 */
export interface ServiceWatch<Service = string> extends AsyncIterable<Snapshot<Service>, undefined> {
  /** The name of the service. */
  readonly service: string
  /**
   * Age of the oldest information in the present snapshot, ms: the longest time since any of the owning nodes was heard.
   * 0 for instances of this node. Cost: proportional to the number of instances.
   *
   * While nothing happens, it can reach 15 s. In a cluster of more than 8 nodes, it counts from when any node last heard the
   * owner.
   */
  readonly silentMs: number
  /** Whether the present snapshot contains stale instances. */
  readonly stale: boolean
  /**
   * `for await (const snapshot of watch)`. When the registry closes, the loop ends after the newest snapshot. When the signal
   * aborts, it throws the reason (by default an `AbortError`).
   */
  [Symbol.asyncIterator](): AsyncIterator<Snapshot<Service>, undefined>
  /**
   * Calls the listener with each snapshot. Ends when the returned function is called, the signal aborts, or the registry closes.
   * An error of the listener becomes an `uncaughtException`; other listeners still run.
   *
   * Throws `ROLLCALL_INVALID_ARGUMENT` unless `listener` is a function.
   */
  subscribe(listener: (snapshot: Snapshot<Service>) => void): Subscription
}
