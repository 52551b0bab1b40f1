import { backoff } from '../../../base/backoff.ts'
import { sleep } from '../../../base/time/waits.ts'
import type { Clock } from '../../../base/time/clock.ts'
import { inBatches, type Place } from './seed-places.ts'

/**
 * What is at a place. `refuses`: a node with another cluster name or secret. `silent`: nothing, or this node.
 * `unclear`: something that did not show in time whether it accepts this node.
 */
export type Reply = 'accepts' | 'refuses' | 'silent' | 'unclear'

export interface SeedMajorityPorts {
  readonly clock: Clock
  /** How many places to ask first. Each that accepts may become a neighbour, so there are few. */
  readonly firstBatch: number
  /** Where the seeds lead. Undefined while that is not known. */
  places(): readonly Place[] | undefined
  /** The multiaddrs of the nodes that the cluster lists. They need no question. */
  memberAddresses(): ReadonlySet<string>
  ask(place: Place): Promise<Reply>
  outvoted(accepting: number, refusing: number): void
}

type Tally = Readonly<Record<Reply, number>>

/** Time for the sync with a node that has accepted. It lists the others of its group, which then need no dial. */
const SYNC_MS = 500
/** The pause between two counts. A good node should be ready soon after the wrong ones have gone. */
const PAUSE_MS = { first: 1_000, longest: 8_000 }
const LOOKUP_POLL_MS = 100
/** Dials that find no member leave no connection, so the batches may grow. */
const MAX_BATCH = 64

/** Resolves when no node at the seeds refuses this one, or when more accept it than refuse it. Rejects if it is stopped. */
export async function untilSeedMajority(ports: SeedMajorityPorts, stopped: AbortSignal): Promise<void> {
  // A node that refuses may miss one question, for example because it is busy. So after a refusal or an unclear reply, two counts
  // in a row must succeed.
  let [wins, losses, winsNeeded] = [0, 0, 1]
  for (;;) {
    const places = ports.places()
    if (places === undefined) {
      await sleep(ports.clock, LOOKUP_POLL_MS, stopped)
      continue
    }
    const { accepts, refuses, unclear } = await count(places, ports, stopped)
    if (refuses + unclear > 0) winsNeeded = 2
    if (refuses === 0 || accepts > refuses) [wins, losses] = [wins + 1, 0]
    else [wins, losses] = [0, losses + 1]
    if (wins >= winsNeeded) return
    // A process that stops during a dial looks like one with another secret. So the first lost count is not reported.
    if (losses > 1) ports.outvoted(accepts, refuses)
    await sleep(ports.clock, backoff(PAUSE_MS.first, PAUSE_MS.longest, Math.max(0, losses - 1)), stopped)
  }
}

/** Asks the places, until those that are left cannot change the result. */
async function count(
  places: readonly Place[],
  ports: SeedMajorityPorts,
  stopped: AbortSignal,
): Promise<Tally> {
  const tally = { accepts: 0, refuses: 0, silent: 0, unclear: 0 }
  let open = inBatches(places, Infinity, false).flat()
  let size = ports.firstBatch
  const isDecided = (): boolean => {
    const members = ports.memberAddresses()
    const others = open.filter(({ routes }) => !routes.some((route) => members.has(route)))
    tally.accepts += open.length - others.length
    open = others
    const { accepts, refuses } = tally
    return open.length === 0 || accepts > refuses + open.length || refuses >= accepts + open.length
  }
  while (!isDecided()) {
    const replies = await Promise.all(open.splice(0, size).map((place) => ports.ask(place)))
    for (const reply of replies) tally[reply]++
    if (!replies.includes('accepts')) size = Math.min(MAX_BATCH, 2 * size)
    else if (!isDecided()) await sleep(ports.clock, SYNC_MS, stopped)
  }
  return tally
}
