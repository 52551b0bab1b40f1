/** Silences above which a node is down, and above which it is purged, ms. */
export interface LivenessLimits {
  readonly downPeriodMs: number
  readonly permdownPeriodMs: number
}

/**
 * Longest silence of a node that is up, ms.
 *
 * It is `downPeriodMs` or twice the node's `promiseMs`, whichever is longer. So nodes with different options do not misjudge each other.
 * However long `promiseMs` is, the node is purged after `permdownPeriodMs`.
 */
export const allowedSilenceMs = (promiseMs: number, limits: LivenessLimits): number =>
  Math.max(limits.downPeriodMs, Math.min(2 * promiseMs, limits.permdownPeriodMs))

/** The newest beat known of an owner. Times are ms on the observer's monotonic clock. */
export interface LastBeat {
  readonly incarnation: number
  /** Number of the newest beat known of this incarnation. */
  readonly beat: number
  readonly promiseMs: number
  /** When the owner last showed that it is alive. */
  readonly heardAt: number
}

/** A beat received by gossip (`heardAt` is now), or a beat that a peer reports in a sync (`heardAt` is in the past). */
export interface SignOfLife extends LastBeat {
  /** True when the owner itself sent it over a connection with us. So the owner was alive when it arrived. */
  readonly direct: boolean
}

/**
 * The last beat after a sign of life.
 *
 * Only a newer beat counts, so an old one delivered again changes nothing. From the owner itself the newest known beat counts again,
 * because the owner is there to send it. `heardAt` never goes back and never passes `now`.
 *
 * @param isJoining - the newest beat counts again from any peer. Otherwise a peer that first reports it as long ago would keep the node
 * hidden until its next beat
 */
export function updateLastBeat(
  last: LastBeat | undefined,
  sign: SignOfLife,
  now: number,
  isJoining = false,
): LastBeat {
  const { incarnation, beat, promiseMs } = sign
  const heardAt = Math.min(sign.heardAt, now)
  if (last === undefined || incarnation > last.incarnation) return { incarnation, beat, promiseMs, heardAt }
  const isNewer = sign.direct || isJoining ? beat >= last.beat : beat > last.beat
  if (incarnation < last.incarnation || !isNewer) return last
  return { incarnation, beat, promiseMs, heardAt: Math.max(last.heardAt, heardAt) }
}
