import type { Target } from './target.ts'

/**
 * Failing peers that were never connected. Behind a firewall, that can be every node of the cluster, so most of them have no place
 * among the chosen peers. But only a dial can end their failures. So they take turns, with a pause after each dial that fails.
 */
export class WaitingPeers {
  readonly #peers = new Set<Target>()
  #pausedUntil = -Infinity

  add(peer: Target): void {
    this.#peers.add(peer)
  }

  delete(peer: Target): void {
    this.#peers.delete(peer)
  }

  /** The peer that has waited longest, and the time of its dial. */
  next(isWaiting: (peer: Target) => boolean): { readonly peer: Target; readonly at: number } | undefined {
    let peer: Target | undefined
    for (const each of this.#peers)
      if (each.nextAt < (peer?.nextAt ?? Infinity) && isWaiting(each)) peer = each
    return peer && { peer, at: Math.max(peer.nextAt, this.#pausedUntil) }
  }

  pauseUntil(at: number): void {
    this.#pausedUntil = at
  }
}
