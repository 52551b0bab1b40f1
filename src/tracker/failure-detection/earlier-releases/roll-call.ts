import { OF_DOWN_PERIOD } from '../../../core/life/deadlines.ts'
import { encodeHint, type Hint } from '../../../wire/gossip.ts'
import type { Broadcaster } from '../../gossip/broadcaster.ts'
import type { RepairQueue } from '../../gossip/repair-queue.ts'
import type { ResolvedTrackerOptions } from '../../options.ts'
import { CALL } from './calls.ts'

/** No node has this incarnation. So a hint about it calls all, and accuses none. */
const NOBODY = 1

interface RollCallPorts {
  readonly queue: RepairQueue
  readonly broadcaster: Broadcaster
  readonly sent: (hint: Hint) => void
}

/** Sends roll calls, and answers them and the reports about this node. */
export class RollCall {
  /** When a call was last sent or received. */
  lastAt = -Infinity
  readonly #options: ResolvedTrackerOptions
  readonly #ports: RollCallPorts
  /** The others wait for a beat that is sent after this time. */
  #owed: { readonly since: number; readonly after: number } | undefined

  constructor(options: ResolvedTrackerOptions, ports: RollCallPorts) {
    this.#options = options
    this.#ports = ports
  }

  /** Calls the roll for a silence that began at `since`, unless another node has called it after `failedAt`. */
  send(since: number, failedAt: number, delayMs: number, isNeeded?: () => boolean): void {
    const { clock, transport } = this.#options
    const send = (): boolean => {
      if (this.lastAt > failedAt || isNeeded?.() === false) return false
      const silentMs = Math.max(1, Math.ceil(clock.now() - since))
      const hint = { node: transport.id, incarnation: NOBODY, rollCall: true, silentMs }
      this.#ports.sent(hint)
      void this.#ports.broadcaster.send(encodeHint(hint))
      return true
    }
    this.#ports.queue.add({ kind: 'call', subject: isNeeded ? 'repeated call' : 'call', delayMs, send })
  }

  /** An answer is two beats: one soon, and one that cannot be from before the call. */
  answer(): void {
    const [{ clock, downPeriodMs }, { broadcaster }] = [this.#options, this.#ports]
    if (!broadcaster.hasRareHeartbeats) return
    if (this.#owed === undefined) broadcaster.beatAtRandomWithin(OF_DOWN_PERIOD.step * downPeriodMs, 'plain')
    const after = clock.now() + (CALL.answer + OF_DOWN_PERIOD.step) * downPeriodMs
    this.#owed = { since: this.#owed?.since ?? clock.now(), after }
  }

  tick(): void {
    const [{ clock, downPeriodMs, broadcastPeriodMs }, { broadcaster }] = [this.#options, this.#ports]
    if (this.#owed === undefined) return
    const lastAt = Math.max(this.#owed.since, broadcaster.heartbeatAt)
    if (lastAt > this.#owed.after) this.#owed = undefined
    else if (clock.now() >= lastAt + CALL.grace * downPeriodMs - broadcastPeriodMs / 2)
      broadcaster.beatAtRandomWithin(0, 'plain')
  }
}
