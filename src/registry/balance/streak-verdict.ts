import { MIN_FAILURES, type FailureWindow, type Tally } from './failure-window.ts'

// Whether a streak of failures is the fault of one instance, or something that its peers suffer too. Pure.

/** A streak that a peer would have less often than this is no chance. */
const UNLIKELY_STREAK = 1e-4
/** Added to the calls of a peer, so that its first failure does not look like a rate of 100 %. */
const ASSUMED_SUCCESSES = 8
/** So many failures show that a peer has the same problem. */
export const SHARED_FAILURES = 3
/** A streak of this length needs no further evidence. */
export const LONG_STREAK = 20
/** A failing peer that gets no calls is tried again after this time. */
const IDLE_MS = 250

/** Whether the streak has gone on while the peer had no call. It may have recovered, so its failures excuse nothing. */
const isIdle = ({ marks, last, streakStart }: FailureWindow, peer: FailureWindow): boolean =>
  peer.last.order < marks[0].order && last.at - Math.max(peer.last.at, streakStart.at) >= IDLE_MS

/** Whether the streak of an instance would be a surprise at a peer. */
export const isStreakWorse = (own: FailureWindow, peer: FailureWindow | undefined): boolean =>
  peer === undefined ||
  isIdle(own, peer) ||
  (peer.streak < SHARED_FAILURES &&
    (peer.failures / (peer.calls + ASSUMED_SUCCESSES)) ** Math.max(MIN_FAILURES, own.streak) <
      UNLIKELY_STREAK)

export interface PeerCalls extends Tally {
  readonly version: string
}

/**
 * Whether the errors of a hash key are those of a shared outage. With few keys, some peers have no calls. They are presumed to fail like
 * the rest of their version, but only for a while, because they may be the last that work.
 */
export function isOutage({ streak }: FailureWindow, peers: readonly PeerCalls[]): boolean {
  const failing = new Set(peers.filter(({ failures }) => failures > 0).map(({ version }) => version))
  return peers.every(({ calls, failures, version }) =>
    calls === 0 ? failing.has(version) && streak < LONG_STREAK : failures === calls,
  )
}

/** Whether calls stay unanswered at each peer that has any, as idle long polls do. */
export function areAllWaiting(peers: readonly PeerCalls[]): boolean {
  const called = peers.filter(({ calls }) => calls > 0)
  return called.length > 0 && called.every(({ failures }) => failures > 0)
}
