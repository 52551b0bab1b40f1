import { TIMEOUT_MS } from './clients.ts'
import { busyShareOf, capacitiesOf, demandOf, faultsOf, type Fleet } from './fleet.ts'
import { DAY_MS } from './play.ts'
import { CALLS_PER_SECOND } from './server.ts'

/** The shares of the calls that failed. */
export interface Shares {
  /** With `safeRollouts: false`. */
  readonly plain: number
  /** With the default. */
  readonly safe: number
}

/** Nothing is promised for fuller fleets: they have no room for the calls of a server that is avoided. */
export const MAX_BUSY = 0.95
/** Five calls make a server an outlier, and six more test it within a minute. */
const CALLS_TO_LEARN = 11

export const hasRoom = (fleet: Fleet): boolean => busyShareOf(fleet) <= MAX_BUSY

/** Half as many failures again, and 2 % of all calls more. */
export const isClearlyWorse = (own: number, other: number): boolean => own > 1.5 * other && own > other + 0.02

/**
 * The share of the calls that a broken server of the old version may cost. Only with the option does it get any, and each caller
 * finds out alone. If it hangs, that also takes one time-out.
 */
function learningShareOf(fleet: Fleet): number {
  const broken = capacitiesOf(fleet).filter((capacity, server) => capacity === 0 && server < fleet.old).length
  if (fleet.fresh === 0 || broken === 0) return 0
  const calls = (demandOf(fleet) * CALLS_PER_SECOND * DAY_MS) / 1_000
  const blindMs = faultsOf(fleet).some(({ hangs }) => hangs) ? TIMEOUT_MS : 0
  return (
    (fleet.callers * broken * CALLS_TO_LEARN) / calls +
    ((blindMs / DAY_MS) * broken) / (fleet.old + fleet.fresh)
  )
}

/** In which ways a fleet is clearly worse than it should be. */
export function complaintsAbout(fleet: Fleet, now: Shares, released: Shares | undefined): string[] {
  if (!hasRoom(fleet)) return []
  const complaints: string[] = []
  if (isClearlyWorse(now.safe - learningShareOf(fleet), now.plain))
    complaints.push('worse with safeRollouts than without')
  if (released === undefined) return complaints
  if (isClearlyWorse(now.plain, released.plain))
    complaints.push('worse than the release without safeRollouts')
  if (isClearlyWorse(now.safe, released.safe)) complaints.push('worse than the release with safeRollouts')
  return complaints
}
