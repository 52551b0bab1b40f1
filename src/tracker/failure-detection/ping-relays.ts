import { BoundedMap } from '../../base/bounded-map.ts'
import type { Clock } from '../../base/time/clock.ts'
import type { NodeId } from '../../core/frame.ts'

/** More nodes return together only after a network split, and then one beat request asks them all. */
const REMEMBERED = 16

interface Way {
  readonly via: NodeId
  readonly until: number
  running?: Promise<boolean> | undefined
  next?: Promise<boolean> | undefined
}

/**
 * When a node that was down is heard again, each observer needs its own proof. Most are too far from it for a ping through one neighbour,
 * and a challenge by each would flood the cluster once for each node. So a request for a ping travels back along the way on which the beat
 * of the node came. Requests that wait at the same node share one.
 */
export class PingRelays {
  readonly #clock: Clock
  readonly #ways = new BoundedMap<NodeId, Way>(REMEMBERED)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** `via` has delivered a beat of a node that is not up here. Requests take that way for so long. */
  heard(node: NodeId, via: NodeId, forMs: number): void {
    // Ways of two beats could form a circle.
    if (this.#wayTo(node) === undefined) this.#ways.set(node, { via, until: this.#clock.now() + forMs })
  }

  /** Resolves with true if the node has answered a ping that was sent after this call. Never rejects. */
  async ask(node: NodeId, asker: NodeId, request: (via: NodeId) => Promise<boolean>): Promise<boolean> {
    const way = this.#wayTo(node)
    if (way === undefined || way.via === asker) return false
    const send = (): Promise<boolean> => {
      way.next = undefined
      way.running = request(way.via).finally(() => (way.running = undefined))
      return way.running
    }
    return way.next ?? (way.running === undefined ? send() : (way.next = way.running.then(send)))
  }

  #wayTo(node: NodeId): Way | undefined {
    const way = this.#ways.get(node)
    return way !== undefined && this.#clock.now() < way.until ? way : undefined
  }
}
