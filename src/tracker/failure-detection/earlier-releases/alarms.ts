import type { Timer } from '../../../base/time/clock.ts'
import type { Ticker } from '../../../base/time/ticker.ts'
import type { NodeId } from '../../../core/frame.ts'
import type { Membership } from '../../../core/membership.ts'
import type { ResolvedTrackerOptions } from '../../options.ts'
import { MIN_PERIOD_MS } from '../age-exchange.ts'
import { CALL } from './calls.ts'

interface AlarmPorts {
  readonly ticker: Ticker
  readonly areNeeded: () => boolean
  readonly raise: (peer: NodeId, heardAt: number) => void
}

interface Link {
  heardAt: number
  isClosed: boolean
  timer?: Timer | undefined
}

/** Each link raises an alarm when it has been silent for a fixed time, whatever the probes say, and also if it has closed. */
export class Alarms {
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #ports: AlarmPorts
  readonly #links = new Map<NodeId, Link>()

  constructor(options: ResolvedTrackerOptions, membership: Membership, ports: AlarmPorts) {
    this.#options = options
    this.#membership = membership
    this.#ports = ports
  }

  /** The shorter down period of both nodes, because third nodes may have it too. Infinity if nobody relies on alarms. */
  periodOf(peer: NodeId): number {
    const itsMs = Math.max(MIN_PERIOD_MS, this.#membership.get(peer)?.downPeriodMs ?? Infinity)
    return this.#ports.areNeeded() ? Math.min(this.#options.downPeriodMs, itsMs) : Infinity
  }

  /** How long ago the peer may have last sent something over its link. Undefined if there is none. */
  silenceOf(peer: NodeId): number | undefined {
    const link = this.#links.get(peer)
    return link && this.#options.clock.now() - this.#ports.ticker.arrivalOf(link.heardAt)
  }

  connected(peer: NodeId): void {
    this.forget(peer)
    this.#links.set(peer, { heardAt: this.#options.clock.now(), isClosed: false })
    this.heard(peer)
  }

  heard(peer: NodeId): void {
    const link = this.#links.get(peer)
    if (link === undefined) return
    link.heardAt = this.#options.clock.now()
    if (link.timer === undefined && this.#ports.areNeeded()) this.#check(peer, link)
  }

  disconnected(peer: NodeId): void {
    const link = this.#links.get(peer)
    if (link?.timer === undefined) this.forget(peer)
    else link.isClosed = true
  }

  /** The period of the peer may have become shorter. */
  update(peer: NodeId): void {
    const link = this.#links.get(peer)
    if (link !== undefined) this.#check(peer, link)
  }

  forget(peer: NodeId): void {
    this.#links.get(peer)?.timer?.cancel()
    this.#links.delete(peer)
  }

  close(): void {
    for (const peer of this.#links.keys()) this.forget(peer)
  }

  #check(peer: NodeId, link: Link): void {
    const { clock } = this.#options
    const { runTime } = this.#ports.ticker
    const leftMs = runTime(link.heardAt) + CALL.alarm * this.periodOf(peer) - runTime(clock.now())
    link.timer?.cancel()
    const check = (): void => this.#check(peer, link)
    // Most links are heard again before the last tick, and so never need a timer.
    link.timer =
      leftMs >= 1 && leftMs < Infinity
        ? (this.#ports.ticker.within(0, leftMs, check) ?? clock.setTimer(check, leftMs))
        : undefined
    if (leftMs < 1) this.#ports.raise(peer, this.#ports.ticker.arrivalOf(link.heardAt))
    if (link.timer === undefined && link.isClosed) this.forget(peer)
  }
}
