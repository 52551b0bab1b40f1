import type { NodeId } from '../../core/frame.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { Suspicion } from '../../tracker/types.ts'
import type { DegradedReason } from '../api/events.ts'

/** What lookups need to know about nodes. */
export type NodeView = Pick<NodeStates, 'nameOf' | 'suspicionOf' | 'isOnOtherHost'>

/** The nodes as readers see them, which can be behind the tracker. Change them through `ServiceIndex`. */
export class NodeStates {
  readonly names = new Map<NodeId, string>()
  readonly suspicions = new Map<NodeId, Suspicion>()
  /** Has only the nodes that are plainly on another host. */
  readonly onOtherHosts = new Map<NodeId, true>()
  /** Since when each reason applies, ms on the clock. */
  readonly degraded = new Map<DegradedReason, number>()
  readonly #clock: Pick<Clock, 'now'>

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock
  }

  /** The clock by which stale instances and the windows of levers age, ms. It stands still during a freeze. */
  get now(): number {
    return this.degraded.get('frozen') ?? this.#clock.now()
  }

  /** See `registry.degraded`. */
  get isDegraded(): boolean {
    return this.degraded.size > 0
  }

  /** Name of a node; '' while it is not known yet. */
  nameOf(node: NodeId): string {
    return this.names.get(node) ?? ''
  }

  isOnOtherHost(node: NodeId): boolean {
    return this.onOtherHosts.has(node)
  }

  /** Why lookups prefer other nodes. */
  suspicionOf(node: NodeId): Suspicion | undefined {
    return this.suspicions.get(node)
  }
}

/** Sets a value, or deletes the key if there is none. */
export function put<Key, Value>(map: Map<Key, Value>, key: Key, value: Value | undefined): void {
  if (value === undefined) map.delete(key)
  else map.set(key, value)
}
