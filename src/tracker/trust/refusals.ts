import type { NodeId } from '../../core/frame.ts'
import type { Clock } from '../../base/time/clock.ts'

/** The first pause, ms. It is short, because the memory may have been taken only by frames that were arriving. */
const FIRST_PAUSE_MS = 2_000
const GROWTH = 4
/** The longest pause for a small owner, ms. */
const LONGEST_PAUSE_MS = 30_000
/** A large owner is fetched no faster than this on average, in estimated bytes of memory for each ms. */
const BYTES_PER_MS = 1_000

export const longestPauseMs = (bytes: number): number => Math.max(LONGEST_PAUSE_MS, bytes / BYTES_PER_MS)

interface Refusal {
  /** Refused frames in a row. */
  count: number
  /** The owner itself has shown that it exceeds a limit. */
  isProven: boolean
  /** No peer is asked before this time. */
  pausedUntil: number
  /** Peers that sent too much without a proof, and the time before which each is not asked. */
  readonly peers: Map<NodeId, number>
}

/**
 * Owners whose entries exceed a limit of this node, and when they may be fetched again.
 *
 * A frame that is dropped before its end has no signature, so its sender may have made it up. It pauses only that sender.
 */
export class Refusals {
  readonly #clock: Clock
  readonly #refusals = new Map<NodeId, Refusal>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * @param bytes - estimated memory of the refused frame
   * @param unprovenBy - the peer that sent the frame, unless it is the owner or the owner's signature was checked
   */
  add(owner: NodeId, bytes: number, unprovenBy: NodeId | undefined): void {
    const refusal = this.#refusals.get(owner) ?? {
      count: 0,
      isProven: false,
      pausedUntil: -Infinity,
      peers: new Map<NodeId, number>(),
    }
    this.#refusals.set(owner, refusal)
    const now = this.#clock.now()
    const until = now + Math.min(longestPauseMs(bytes), FIRST_PAUSE_MS * GROWTH ** refusal.count++)
    for (const [peer, time] of refusal.peers) if (time <= now) refusal.peers.delete(peer)
    if (unprovenBy === undefined) Object.assign(refusal, { isProven: true, pausedUntil: until })
    else refusal.peers.set(unprovenBy, until)
  }

  /**
   * Whether the excess is believed: the owner itself has shown it, or more than one frame was refused. A single peer's frame may be made up.
   */
  isConfirmed(owner: NodeId): boolean {
    const refusal = this.#refusals.get(owner)
    return refusal !== undefined && (refusal.isProven || refusal.count > 1)
  }

  /** The time before which `peer`, or any peer, is not asked for the entries of the owner. */
  pausedUntil(owner: NodeId, peer?: NodeId): number {
    const refusal = this.#refusals.get(owner)
    const ofPeer = peer === undefined ? undefined : refusal?.peers.get(peer)
    return Math.max(refusal?.pausedUntil ?? -Infinity, ofPeer ?? -Infinity)
  }

  owners(): Iterable<NodeId> {
    return this.#refusals.keys()
  }

  /** Returns false if the owner was not refused. */
  forget(owner: NodeId): boolean {
    return this.#refusals.delete(owner)
  }
}
