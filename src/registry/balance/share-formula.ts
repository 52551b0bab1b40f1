// The share of its usual calls that an instance keeps, from its counts and those of its peers. Pure. The constants were chosen
// with the fleets of `npm run compare` and the stories in `test/registry/balance`.

/** The ways in which a call is not served. `rejected`: a 4xx. */
export const FAULTS = ['error', 'abandoned', 'rejected'] as const
export type Fault = (typeof FAULTS)[number]

/** `calls` includes the faults. The numbers fade, so they are not whole. */
export type Counts = Record<Fault | 'calls', number>

/** With a success rate that is 1.5 % below that of its peers, an instance keeps half of its calls. With 6 %, it keeps 5 %. */
const EXPONENT = 48
/**
 * By how many standard errors a counted rate is doubted. Each failure causes a comparison, so it takes much to begin a reduction.
 * Otherwise a few errors everywhere would make the load uneven. It takes less to keep one.
 */
const MARGINS = { toReduce: 3.2, toKeep: 2, ofPeers: 1 }
/** Added to the counts of peers. So those that get no calls, such as a lower version, are tried if a rate is above 3 %. */
const ASSUMED = { calls: 6, rate: 0.03 }
/**
 * Peers may take 1.5 times their usual time. At 2.5 times, an instance that fails a fifth of its calls gets three quarters of them
 * back, and one that fails four fifths gets 1 %. It stays below 1, so that the slower time does not count as the usual one.
 */
const RELIEF = { from: 1.5, gain: 1.5, exponent: 3, atMost: 0.95 }

export const noCounts = (): Counts => ({ calls: 0, error: 0, abandoned: 0, rejected: 0 })

/** Changes and returns `sum`. */
export function addTo(sum: Counts, counts: Counts, factor = 1): Counts {
  sum.calls += factor * counts.calls
  sum.error += factor * counts.error
  sum.abandoned += factor * counts.abandoned
  sum.rejected += factor * counts.rejected
  return sum
}

export const rateIn = (counts: Counts, fault: Fault): number =>
  counts.calls > 0 ? counts[fault] / counts.calls : 0

/**
 * The rate that lies `z` standard errors above the counted one, or below it if `z` is negative (Wilson, "Probable inference, the
 * law of succession, and statistical inference", Journal of the American Statistical Association 22, 1927).
 */
function boundOf(counts: Counts, fault: Fault, z: number): number {
  const faults = counts[fault]
  const variance = Math.max(0, faults * (1 - rateIn(counts, fault)))
  return (faults + (z * z) / 2 + z * Math.sqrt(variance + (z * z) / 4)) / (counts.calls + z * z)
}

export const lowestRate = (counts: Counts, fault: Fault, isReduced: boolean): number =>
  boundOf(counts, fault, isReduced ? -MARGINS.toKeep : -MARGINS.toReduce)

export const highestRate = (counts: Counts, fault: Fault): number => boundOf(counts, fault, MARGINS.toKeep)

/** The rate to expect if the peers took over the calls that `own` counts. */
export function expectedRate(peers: Counts, own: Counts, fault: Fault): number {
  const { ofPeers } = MARGINS
  // A subtraction can leave a rounding error below 0.
  const faults = Math.max(0, peers[fault])
  const calls = peers.calls + ASSUMED.calls
  // The margin grows with their calls. Otherwise one unlucky call would end the trial of idle peers.
  const margin = (ofPeers * Math.sqrt(faults) * peers.calls) / calls
  // Many 4xx are normal, so they are no reason to try peers that have had few calls.
  let rate =
    fault === 'rejected'
      ? highestRate(peers, fault)
      : (faults + margin + ASSUMED.rate * ASSUMED.calls) / calls
  // Peers are no better if they only fail in another way.
  for (const other of FAULTS)
    if (other !== fault) rate += Math.max(0, boundOf(peers, other, -ofPeers) - boundOf(own, other, ofPeers))
  return rate
}

/**
 * Full peers queue their calls before they fail any, and would then fail all further ones. That is worse than an instance that
 * fails a part. So it keeps more calls as the peers get slower, and the sooner, the more of its calls succeed.
 *
 * @param slowdown - the time that the calls of the peers take, as a multiple of the usual one
 */
export function shareFor(rate: number, peerRate: number, slowdown: number): number {
  if (rate <= peerRate) return 1
  const ratio = (1 - rate) / (1 - peerRate)
  const relief = RELIEF.gain * (slowdown - RELIEF.from) * ratio ** RELIEF.exponent
  return Math.max(ratio ** EXPONENT, Math.min(relief, RELIEF.atMost))
}
