import type { Timer } from '../../base/time/clock.ts'
import type { MeasuredLoad } from '../../base/time/load.ts'
import type { NodeId } from '../../core/frame.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

/** A silent neighbour is dialled after this part of the down period. The rest is left for connecting anew. */
const REDIAL_AFTER = 1 / 2

export interface RedialPorts {
  readonly load: MeasuredLoad
  /** The shortest silence after which the peer can go down here. */
  readonly downPeriodOf: (peer: NodeId) => number
  /** When the peer last sent something. Undefined if it is no neighbour. */
  readonly heardAt: (peer: NodeId) => number | undefined
  /** The peer answers on a new connection, and not on the old one. */
  readonly broken: (peer: NodeId) => void
}

/**
 * Tries a second connection to a silent neighbour before it goes down. A NAT that has restarted drops the packets of old
 * connections, and lets new ones pass. A process that hangs answers on neither, so its old connection stays open, and it can
 * continue without a handshake.
 */
export class Redials {
  readonly #options: ResolvedTrackerOptions
  readonly #ports: RedialPorts
  readonly #running = new Set<NodeId>()

  constructor(options: ResolvedTrackerOptions, ports: RedialPorts) {
    this.#options = options
    this.#ports = ports
  }

  /** A probe begins. Returns a timer if the dial is due before the time-out of the probe. Cancel it when the probe ends. */
  plan(peer: NodeId, timeoutMs: number): Timer | undefined {
    const { clock, probeTimeoutMs } = this.#options
    const heardAt = this.#ports.heardAt(peer) ?? Infinity
    // After a pause of this node, an answer may be waiting to be read. So the probe always gets some time.
    const ms = Math.max(
      probeTimeoutMs / 2,
      heardAt + REDIAL_AFTER * this.#ports.downPeriodOf(peer) - clock.now(),
    )
    return ms < timeoutMs ? clock.setTimer(() => void this.#dial(peer, heardAt), ms) : undefined
  }

  async #dial(peer: NodeId, heardAt: number): Promise<void> {
    const isSilent = (): boolean => this.#ports.heardAt(peer) === heardAt
    // If this node is overloaded, the silence is probably not a broken connection, and a handshake would add to the load.
    if (!isSilent() || this.#running.has(peer) || this.#ports.load.hasLongDelays) return
    this.#running.add(peer)
    const hasAnswered = await this.#options.transport.dialAgain?.(peer)
    this.#running.delete(peer)
    if (hasAnswered === true && isSilent()) this.#ports.broken(peer)
  }
}
