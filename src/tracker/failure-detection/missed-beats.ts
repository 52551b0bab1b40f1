import type { Timer } from '../../base/time/clock.ts'
import type { Load } from '../../base/time/load.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Age } from '../../core/life/age-table.ts'
import { DEAD_MARK, isLaterMark, NO_MARK } from '../../wire/ages.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

interface MissedBeatPorts {
  readonly load: Load
  readonly sync: (peer: NodeId) => void
}

const lacks = ({ member, beat }: Age, mark: number): boolean =>
  member === undefined || isLaterMark(mark, beat)

/**
 * A split loses beats, and with them writes and new nodes. The next heartbeats would show that, but may be minutes away. So each age
 * comes with the number of the node's last beat. For a down period after an outage, this node syncs with a neighbour that has a later one.
 */
export class MissedBeats {
  readonly #options: ResolvedTrackerOptions
  readonly #ports: MissedBeatPorts
  readonly #wanted = new Map<Age, { readonly mark: number; readonly peer: NodeId }>()
  /** Unknown nodes for which a sync was tried. Each gets only one, because no sync brings a node that has left or is not allowed here. */
  readonly #tried = new WeakSet<Age>()
  #outageAt = -Infinity
  #waitsSince = -Infinity
  #timer: Timer | undefined

  constructor(options: ResolvedTrackerOptions, ports: MissedBeatPorts) {
    this.#options = options
    this.#ports = ports
  }

  /** Whether a neighbour has just shown a later beat of the node. */
  has(row: Age): boolean {
    const wanted = this.#wanted.size === 0 ? undefined : this.#wanted.get(row)
    return wanted !== undefined && lacks(row, wanted.mark)
  }

  /** Returns true if the node is up at the peer, and this node has all beats that the peer has. */
  compare(row: Age, mark: number, peer: NodeId, wasOverdue: boolean, now: number): boolean {
    // While many nodes start, ages are overdue because the seed is busy. That counts as no outage, since more syncs would keep it busy.
    const isUrgent = (wasOverdue && this.#ports.load.untilCalmMs === 0) || row.life === 'down'
    if (isUrgent) this.#outageAt = now
    if (mark === NO_MARK || mark === DEAD_MARK) return false
    if (!lacks(row, mark)) return true
    const { clock, downPeriodMs, probeTimeoutMs } = this.#options
    if (now > this.#outageAt + downPeriodMs || this.#tried.has(row) || this.has(row)) return false
    // Unless it is urgent, the sync waits for a probe time-out, because the missing beat may still be on its way by gossip.
    if (isUrgent) this.#ports.sync(peer)
    else if (this.#timer !== undefined && now > this.#waitsSince) return false
    if (this.#timer === undefined) this.#waitsSince = now
    this.#wanted.set(row, { mark, peer })
    this.#timer ??= clock.setTimer(() => this.#fetch(), probeTimeoutMs * this.#ports.load.stretch)
    return false
  }

  close(): void {
    this.#timer?.cancel()
  }

  #fetch(): void {
    const missing = [...this.#wanted].filter(([row]) => this.has(row))
    this.#timer = undefined
    this.#wanted.clear()
    for (const [row] of missing) if (row.member === undefined) this.#tried.add(row)
    if (missing[0] !== undefined) this.#ports.sync(missing[0][1].peer)
  }
}
