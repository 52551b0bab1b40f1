import { MIN_FAILURES, rateOf, type FullTally, type Tally } from '../../balance/failure-window.ts'
import { LONG_STREAK, SHARED_FAILURES } from '../../balance/streak-verdict.ts'

// Whether the failures of a version are reason enough to name it. Pure. The tally of a peer always covers the time of these
// failures, so a bad request or a shared outage shows on both sides.

/** Chance exceeds this G statistic once in 30,000 comparisons. It is so strict because each failure causes a comparison. */
const CLEAR = 16
/** What is expected of a healthy version. */
const USUAL: Tally = { calls: 1_000, failures: 20 }

/** Whether it fails more than twice as often as the peer, and a G-test rules out chance. */
export function isClearlyWorse(own: Tally, peer: Tally): boolean {
  if (own.failures < MIN_FAILURES || rateOf(own) <= 2 * rateOf(peer)) return false
  const both = { calls: own.calls + peer.calls, failures: own.failures + peer.failures }
  return 2 * (logLikelihood(own) + logLikelihood(peer) - logLikelihood(both)) >= CLEAR
}

function logLikelihood({ calls, failures }: Tally): number {
  const term = (count: number): number => (count > 0 ? count * Math.log(count / calls) : 0)
  return term(failures) + term(calls - failures)
}

export const failsAlike = (own: Tally, peer: Tally): boolean =>
  peer.failures >= SHARED_FAILURES && rateOf(own) <= 2 * rateOf(peer)

export const isUnusual = (own: Tally): boolean => isClearlyWorse(own, USUAL)

/**
 * A peer is no better if it only fails in another way. So its 4xx and its failures of the other kind count too, as far as they
 * exceed those of `own` by two standard errors.
 */
export function asPeerOf(own: FullTally, peer: FullTally): Tally {
  const [ownCalls, peerCalls] = [Math.max(1, own.calls + own.others), peer.calls + peer.others]
  const share = (own.others + own.rejected) / ownCalls
  const margin = 2 * Math.sqrt(peerCalls * share * (1 - share) * (1 + peerCalls / ownCalls))
  const excess = Math.max(0, Math.floor(peer.others + peer.rejected - share * peerCalls - margin))
  return { calls: peer.calls + Math.min(excess, peer.others), failures: peer.failures + excess }
}

/** Whether the failures of a version are more than those of one instance. `siblings`: the calls to its other instances. */
export const isWidespread = (version: Tally, siblings: Tally): boolean =>
  siblings.calls * rateOf(version) < SHARED_FAILURES || rateOf(siblings) >= rateOf(version) / 3

/** Whether a version fails every call. It takes more with more instances, because a crash fails several calls at once. */
export const failsAll = (streak: number, instances: number): boolean =>
  streak >= Math.min(LONG_STREAK, MIN_FAILURES * Math.max(1, instances))
