import { MIN_FAILURES, rateOf, type FullTally, type Tally, type Trouble } from './trouble.ts'

// Whether an instance or a version does clearly worse than its peers. Pure. The tally of a peer always covers the time of
// the trouble, so a bad request or a shared outage shows on both sides.

/** Chance exceeds this G statistic once in 30,000 comparisons. It is so strict because each failure causes a comparison. */
const CLEAR = 16
/** A row of failures that a peer would have less often than this is no chance. */
const UNLIKELY_ROW = 1e-4
/** Added to the calls of a peer, so that its first failure does not look like a rate of 100 %. */
const ASSUMED_SUCCESSES = 8
/** So many failures show that a peer has the same problem. */
const SHARED_FAILURES = 3
/** What is expected of a version that gets no calls. */
const USUAL: Tally = { calls: 1_000, failures: 20 }
const MAX_NEEDED_ROW = 20
/** A failing peer that gets no calls is tried again after this time. */
const IDLE_MS = 250
/** A version that works in part keeps its calls if the others would have to serve over so many times as much as it does. */
const MAX_LOAD_FACTOR = 3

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

/** Whether the successes of a peer rule out that it would answer so many calls in a row with 4xx. */
export const servesMore = ({ calls, failures, rejected }: FullTally, rejectedInRow: number): boolean =>
  isClearlyWorse({ calls, failures: calls - failures - rejected }, { calls: rejectedInRow, failures: 0 })

export const failsAlike = (own: Tally, peer: Tally): boolean =>
  peer.failures >= SHARED_FAILURES && rateOf(own) <= 2 * rateOf(peer)

/** Below this, a share of failures is not worth the load that avoiding it puts on others. */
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

export const canTakeOver = (own: Tally, instances: number, peers: number): boolean =>
  peers > 0 && instances * (1 - rateOf(own)) <= MAX_LOAD_FACTOR * peers

/** Whether the row has gone on while the peer had no call. It may have recovered, so its failures excuse nothing. */
const isIdle = ({ marks, last, rowStart }: Trouble, peer: Trouble): boolean =>
  peer.last.order < marks[0].order && last.at - Math.max(peer.last.at, rowStart.at) >= IDLE_MS

/** Whether the row of failures of an instance would be a surprise at a peer. */
export const isRowWorse = (own: Trouble, peer: Trouble | undefined): boolean =>
  peer === undefined ||
  isIdle(own, peer) ||
  (peer.failuresInRow < SHARED_FAILURES &&
    (peer.failures / (peer.calls + ASSUMED_SUCCESSES)) ** Math.max(MIN_FAILURES, own.failuresInRow) <
      UNLIKELY_ROW)

/**
 * Whether calls should go from a version to its peer. A lower version often gets no calls, and the only way to compare it is
 * to give it some. So unusually many failures are enough, until the peer fails alike.
 */
export function isVersionWorse(own: Trouble, peer: Tally, isPeerLower: boolean): boolean {
  if (isClearlyWorse(own, peer)) return true
  const isWorthTrying = isPeerLower && (own.avoidances > 0 || peer.calls < own.calls / 2)
  return isWorthTrying && isUnusual(own) && !failsAlike(own, peer)
}

/** Whether the trouble of a version is more than that of one instance. `siblings`: the calls to its other instances. */
export const isWidespread = (version: Tally, siblings: Tally): boolean =>
  siblings.calls * rateOf(version) < SHARED_FAILURES || rateOf(siblings) >= rateOf(version) / 3

export interface PeerCalls extends Tally {
  readonly version: string
}

/**
 * Whether the errors of a hash key are those of a shared outage. With few keys, some peers have no calls. They are presumed to fail like
 * the rest of their version, but only for a while, because they may be the last that work.
 */
export function isOutage({ failuresInRow }: Trouble, peers: readonly PeerCalls[]): boolean {
  const failing = new Set(peers.filter(({ failures }) => failures > 0).map(({ version }) => version))
  return peers.every(({ calls, failures, version }) =>
    calls === 0 ? failing.has(version) && failuresInRow < MAX_NEEDED_ROW : failures === calls,
  )
}

/** Whether calls stay unanswered at each peer that has any, as idle long polls do. */
export function areAllWaiting(peers: readonly PeerCalls[]): boolean {
  const called = peers.filter(({ calls }) => calls > 0)
  return called.length > 0 && called.every(({ failures }) => failures > 0)
}

/** Whether a version fails every call. It takes more with more instances, because a crash fails several calls at once. */
export const failsAll = (failuresInRow: number, instances: number): boolean =>
  failuresInRow >= Math.min(MAX_NEEDED_ROW, MIN_FAILURES * Math.max(1, instances))
