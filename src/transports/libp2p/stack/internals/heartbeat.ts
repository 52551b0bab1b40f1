// Gossipsub has no option for its timer. No version ends that, up to 17.1.1.
import { performance } from '../../../../base/timers.ts'
import type { PubsubLike } from '../libp2p-node.ts'

/** Gossipsub beats once per second, and may skip one beat. */
const OVERDUE_MS = 3_000

/**
 * Gossipsub plans each heartbeat with the global `setTimeout`. After one fake timer, it would never again mend its mesh or
 * free its caches. Returns a function that runs a heartbeat if one is overdue.
 */
export function spareHeartbeat(pubsub: PubsubLike): () => void {
  let beatAt = performance.now()
  pubsub.addEventListener('gossipsub:heartbeat', () => (beatAt = performance.now()))
  return () => {
    if (performance.now() - beatAt > OVERDUE_MS) pubsub.heartbeat?.().catch(() => undefined)
  }
}

/** Gossipsub does not clear this timer when it stops. It would keep the process alive for up to a second. */
export function cancelHeartbeat({ status }: PubsubLike): void {
  clearTimeout(status?.heartbeatTimeout)
}
