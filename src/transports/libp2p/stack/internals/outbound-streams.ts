import type { PeerIdLike } from '../libp2p-node.ts'

/** The method with which gossipsub 14 opens its stream to a peer. It exists in the class, but not in its type. */
interface StreamOpener {
  createOutboundStream(peer: PeerIdLike, connection: unknown): Promise<void>
}

/**
 * Opens the streams to different peers at the same time. Gossipsub 14 opens one after the other, and waits up to 10 s for
 * each. So a single peer that does not answer would delay all others. No version ends this, up to gossipsub 17.1.1.
 */
export function openStreamsInParallel(service: unknown): void {
  const opener = service as StreamOpener
  const open = opener.createOutboundStream.bind(opener)
  /** The last attempt for each peer. Two at the same time would open two streams. */
  const last = new Map<string, Promise<void>>()
  opener.createOutboundStream = (peer, connection) => {
    const id = peer.toString()
    const attempt = (last.get(id) ?? Promise.resolve()).then(() => open(peer, connection))
    last.set(id, attempt)
    void attempt.finally(() => {
      if (last.get(id) === attempt) last.delete(id)
    })
    return Promise.resolve()
  }
}
