import type { Timer } from '../../base/time/clock.ts'
import type { Load } from '../../base/time/load.ts'
import type { SharedTicks } from '../../base/time/ticker.ts'
import type { NodeId } from '../../core/frame.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import { Watchers } from './watchers.ts'

/**
 * A neighbour is probed when it was silent for this part of its period. The part is random, so that one of two
 * neighbours probes first. Its probe also shows the other one that it is alive.
 */
const PROBE_AFTER = { min: 0.7, max: 0.9 }
/** The same for a neighbour that has asked this node to watch it. If it is healthy, its own probe arrives first, at `PROBE_AFTER.max`. */
const ASKED_PROBE_AFTER = 0.95
/**
 * A watched neighbour has a period of `probePeriodMs`. The period of the others is this part of
 * `downPeriodMs`. So a node that is blocked for half of `downPeriodMs` does not go down on any node.
 */
const OTHERS_PERIOD = 1 / 4

/** What decides when a neighbour is probed. */
export interface Scheduled {
  heardAt: number
  /** When this node last sent it a ping or a pong, or tried to. */
  toldAt: number
  /** Unanswered probes in a row. */
  failures: number
  /** It did not answer another node, and was not heard since then. */
  isHinted: boolean
  /** Undefined while a probe runs. */
  timer: Timer | undefined
  /** If the neighbour is heard after this time, its timer is set anew. The old one would wake the process when no probe is due. */
  staleAt: number
}

export interface SchedulePorts {
  readonly load: Load
  readonly ticks: SharedTicks
  /** Each link must carry a ping within this time, even if its peer is heard, ms. */
  readonly exchangeMs: () => number
}

/**
 * Decides when each neighbour is probed. Only the links that `Watchers` names are probed in every period, so the cost of a node
 * does not grow with the cluster. Under load, the periods are longer.
 */
export class ProbeSchedule<Peer extends Scheduled> {
  readonly watchers: Watchers
  readonly #options: ResolvedTrackerOptions
  readonly #ports: SchedulePorts
  readonly #probe: (peer: NodeId, neighbour: Peer) => void

  constructor(
    options: ResolvedTrackerOptions,
    ports: SchedulePorts,
    probe: (peer: NodeId, neighbour: Peer) => void,
  ) {
    this.watchers = new Watchers(options.transport.id)
    this.#options = options
    this.#ports = ports
    this.#probe = probe
  }

  get #now(): number {
    return this.#options.clock.now()
  }

  /** No load makes a period longer than this, because the probes keep a quiet neighbour up. */
  get longestPeriodMs(): number {
    return Math.max(this.#options.probePeriodMs, OTHERS_PERIOD * this.#options.downPeriodMs)
  }

  /** Silence after which a neighbour is probed, ms. */
  periodOf(peer: NodeId, neighbour: Peer): number {
    const shortMs = this.#options.probePeriodMs * this.#ports.load.stretchFor(peer)
    const periodMs = this.#isProbedOften(peer, neighbour)
      ? shortMs
      : Math.max(shortMs, this.watchers.periodOf(peer))
    return Math.min(periodMs, this.longestPeriodMs, this.#ports.exchangeMs())
  }

  /** Whether this node has a reason of its own to probe the neighbour often. */
  #isProbedOften(peer: NodeId, { failures, isHinted }: Peer): boolean {
    return peer === this.watchers.chosen || failures > 0 || isHinted
  }

  /** The watcher is probed even if it is heard: once, to tell it of its task, and while there is load, to measure that. */
  #isMeasured(peer: NodeId, { failures }: Peer): boolean {
    return (
      peer === this.watchers.chosen &&
      failures === 0 &&
      (!this.watchers.isTold || this.#ports.load.stretch > 1)
    )
  }

  plan(peer: NodeId, neighbour: Peer): void {
    const { clock, random } = this.#options
    const drawn = PROBE_AFTER.min + (PROBE_AFTER.max - PROBE_AFTER.min) * random.next()
    const hasAsked = this.watchers.periodOf(peer) < Infinity
    const isFirst = peer === this.watchers.chosen && !hasAsked
    const isSecond = hasAsked && !this.#isProbedOften(peer, neighbour)
    const part = isSecond ? ASKED_PROBE_AFTER : isFirst ? PROBE_AFTER.max : drawn
    const least = isSecond ? PROBE_AFTER.max : PROBE_AFTER.min
    const [isMeasured, periodMs] = [this.#isMeasured(peer, neighbour), this.periodOf(peer, neighbour)]
    const since = isMeasured ? this.#now : neighbour.heardAt
    const exchangeAt = (share: number): number => neighbour.toldAt + share * this.#ports.exchangeMs()
    const msUntil = (share: number): number =>
      Math.max(0, Math.min(since + share * periodMs, exchangeAt(share)) - this.#now)
    const probeIfSilent = (): void => {
      const isHeard = this.#now - neighbour.heardAt < least * this.periodOf(peer, neighbour)
      if (isHeard && this.#now + 1 < exchangeAt(least) && !this.#isMeasured(peer, neighbour))
        this.plan(peer, neighbour)
      else this.#probe(peer, neighbour)
    }
    const withTick = isSecond
      ? undefined
      : this.#ports.ticks.within(msUntil(PROBE_AFTER.min), msUntil(PROBE_AFTER.max), probeIfSilent)
    neighbour.timer = withTick ?? clock.setTimer(probeIfSilent, msUntil(part))
    neighbour.staleAt = withTick !== undefined || isMeasured ? Infinity : since + (part - least) * periodMs
  }

  /** Whether the neighbour was not heard lately. */
  isSilent(peer: NodeId, { heardAt }: Peer): boolean {
    return (
      this.#now - heardAt >= PROBE_AFTER.min * this.#options.probePeriodMs * this.#ports.load.stretchFor(peer)
    )
  }
}
