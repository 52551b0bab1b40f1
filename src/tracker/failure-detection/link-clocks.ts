import { BoundedMap } from '../../base/bounded-map.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Ages } from '../../wire/ages.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

/** The speeds of two clocks may differ by this part. NTP changes a speed by at most a twentieth of it. */
export const DRIFT = 0.01
/** A stop of the clock for this part of the down period is ignored. It delays a verdict by no more than that. */
const SHORT_STOP = 1 / 32
const REMEMBERED_PEERS = 1_024

type Timestamps = Omit<Ages, 'rows' | 'unitMs'>

/** The clock of a peer showed `clockMs` at some moment between `sentAt` and `readAt` on the clock of this node. */
interface Reading extends Pick<Timestamps, 'epoch' | 'clockMs'> {
  readonly sentAt: number
  readonly readAt: number
  /** The last leap of the wall clock before this node could compare its clock with that of the peer. */
  readonly leapAt: number
}

/**
 * Finds the earliest time at which a neighbour can have sent a message. Ages count from that time, so a delayed message cannot make a
 * dead node look recently alive.
 *
 * Each message has the clock of its sender. The receiver adds the time that passes from then on, and so knows the least that the sender's
 * clock can show. It writes that estimate into its own messages. A delay can only make the estimate earlier, never later.
 *
 * That fails if the clock of this node stops, as in a suspended machine: after waking up, all its ages are too low. The node notices the
 * stop when the clock of a peer has leapt ahead. It then begins a new epoch, in which earlier times do not count.
 *
 * Only a peer that knew this node before the stop can reveal it. The wall clock leaps after a stop too, but also when somebody sets it. So
 * such a leap begins no epoch. It only keeps the ages from before the leap from being sent to new peers.
 */
export class LinkClocks {
  readonly #options: Pick<ResolvedTrackerOptions, 'clock' | 'downPeriodMs'>
  readonly #onNewEpoch: () => void
  /** A reading outlives its connection, because the neighbours hang up on a suspended node. */
  readonly #readings = new BoundedMap<NodeId, Reading>(REMEMBERED_PEERS)
  #epoch: number
  #epochAt = -Infinity
  #wallOffsetMs = Infinity
  #leapAt = -Infinity

  /** @param seed - differs between two processes with the same id */
  constructor(
    options: Pick<ResolvedTrackerOptions, 'clock' | 'downPeriodMs'>,
    seed: number,
    onNewEpoch: () => void,
  ) {
    this.#options = options
    this.#epoch = 1 + (seed % 2 ** 31)
    this.#onNewEpoch = onNewEpoch
  }

  /** The peer gets the age of a node only if that node has lived since this time. Older ages may be too low after a stop of the clock. */
  trustedSince(peer: NodeId): number {
    return Math.max(this.#epochAt, this.#readings.get(peer)?.leapAt ?? this.#leapAt)
  }

  timestampsFor(peer: NodeId, now: number): Timestamps {
    this.#checkWallClock(now)
    const { epoch = 0, clockMs = 0, readAt = now } = this.#readings.get(peer) ?? {}
    const receiverClockMs = clockMs + (1 - DRIFT) * (now - readAt)
    return { epoch: this.#epoch, clockMs: now, receiverEpoch: epoch, receiverClockMs }
  }

  /** Returns the earliest time at which the message may have been sent, which is -Infinity if its sender could not tell. */
  read(peer: NodeId, { epoch, clockMs, receiverEpoch, receiverClockMs }: Timestamps, now: number): number {
    this.#checkWallClock(now)
    const last = this.#readings.get(peer)
    const toldAt = receiverEpoch === this.#epoch ? receiverClockMs : -Infinity
    const isComparable = last?.epoch === epoch && last.sentAt >= this.#epochAt
    const expectedAt = isComparable ? last.sentAt + (1 - DRIFT) * (clockMs - last.clockMs) : -Infinity
    const earliestAt = Math.max(toldAt, expectedAt)
    const hasStopped = earliestAt > now + SHORT_STOP * this.#options.downPeriodMs
    const sentAt = hasStopped ? -Infinity : Math.min(now, earliestAt)
    const { downPeriodMs } = this.#options
    // An old reading cannot reveal a stop of the clock, because the allowance for drift grows with its age, and would cover the stop.
    const wouldShowStop = expectedAt > -Infinity && last !== undefined && now - last.readAt < downPeriodMs
    this.#readings.set(peer, {
      epoch,
      clockMs,
      sentAt,
      readAt: now,
      leapAt: wouldShowStop ? last.leapAt : this.#leapAt,
    })
    // A peer could fake one stop after the other, and this node would then pass on no ages at all. So epochs are at least half a down
    // period apart, unless the wall clock has leapt too.
    const isCredible = this.#leapAt > this.#epochAt || now > this.#epochAt + downPeriodMs / 2
    if (hasStopped && isCredible) this.#beginEpoch(now)
    return sentAt
  }

  #checkWallClock(now: number): void {
    const { clock, downPeriodMs } = this.#options
    const beforeMs = this.#wallOffsetMs
    this.#wallOffsetMs = clock.wallNow() - now
    if (this.#wallOffsetMs > beforeMs + SHORT_STOP * downPeriodMs) this.#leapAt = now
  }

  #beginEpoch(now: number): void {
    this.#epoch++
    this.#epochAt = now
    this.#onNewEpoch()
  }
}
