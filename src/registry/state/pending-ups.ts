import type { NodeId } from '../../core/frame.ts'
import type { Clock, Timer } from '../../tracker/ports.ts'
import type { ServiceEntry } from '../definition/instance.ts'

/** An event takes up to 10 µs with the listeners of the metrics and of the HTTP API. So a turn stays below 10 ms. */
export const UPS_PER_TURN = 1_000

export interface PendingUpsPorts {
  readonly clock: Clock
  /** Calls back while no other event is being dispatched. */
  readonly betweenDiffs: (callback: () => void) => void
  readonly emit: (entry: ServiceEntry) => void
}

/**
 * The events `service_up` of nodes that have come with many instances. It emits them in steps, over several turns of the event
 * loop. Call `finish` before such an instance changes, so that its events keep their order and agree with lookups.
 */
export class PendingUps {
  readonly #ports: PendingUpsPorts
  /** The next entry of a node is the last of its list. */
  readonly #byNode = new Map<NodeId, ServiceEntry[]>()
  #timer: Timer | undefined

  constructor(ports: PendingUpsPorts) {
    this.#ports = ports
  }

  /** The node must have no pending events. */
  add(node: NodeId, entries: readonly ServiceEntry[]): void {
    this.#byNode.set(node, entries.toReversed())
    this.#schedule()
  }

  /** Emits the pending events of a node now. Default: of all nodes. Call it between two diffs. */
  finish(node?: NodeId): void {
    if (node !== undefined) this.#emit(node, Infinity)
    else for (const each of this.#byNode.keys()) this.#emit(each, Infinity)
  }

  /** Drops the pending events. */
  stop(): void {
    this.#timer?.cancel()
    this.#byNode.clear()
  }

  #schedule(): void {
    if (this.#byNode.size === 0) return
    this.#timer ??= this.#ports.clock.setTimer(() => {
      this.#timer = undefined
      this.#ports.betweenDiffs(() => {
        const [oldest] = this.#byNode.keys()
        if (oldest !== undefined) this.#emit(oldest, UPS_PER_TURN)
        this.#schedule()
      })
    }, 0)
  }

  #emit(node: NodeId, count: number): void {
    const entries = this.#byNode.get(node)
    if (entries === undefined) return
    for (let left = count; left > 0 && entries.length > 0; left--)
      this.#ports.emit(entries.pop() as ServiceEntry)
    if (entries.length === 0) this.#byNode.delete(node)
  }
}
