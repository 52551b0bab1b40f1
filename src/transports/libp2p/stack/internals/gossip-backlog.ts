// Gossipsub can only limit its own buffer, and not those of yamux and TCP below it. No version ends that, up to 17.1.1.
import { backgroundClock } from '../../../../base/time/system.ts'
import type { NodeId } from '../../../../core/frame.ts'
import { GossipWindow } from '../../../shared/gossip-window.ts'
import type { PubsubLike } from '../libp2p-node.ts'
import { warnOfMissingHook } from './missing-hook.ts'

/** The method with which gossipsub 14 sends anything to a peer. It exists in the class, but not in its type. */
interface RpcSender {
  sendRpc?(peer: NodeId, rpc: { readonly messages: readonly { readonly data?: Uint8Array }[] }): boolean
}

/**
 * Passes the messages for each peer through a `GossipWindow`. Returns a function that sends all that waits.
 *
 * @param askReceipt - resolves when the peer has read all that was sent before. Never rejects
 */
export function limitBacklog(pubsub: PubsubLike, askReceipt: (peer: NodeId) => Promise<unknown>): () => void {
  const sender = pubsub as RpcSender
  const sendRpc = sender.sendRpc?.bind(sender)
  if (sendRpc === undefined) {
    warnOfMissingHook('sendRpc in gossipsub', 'gossip can pile up on a slow link')
    return () => undefined
  }
  /** By the stream, so that a window ends with its connection. */
  const windows = new WeakMap<object, GossipWindow>()
  sender.sendRpc = (peer, rpc) => {
    const stream = pubsub.streamsOutbound?.get(peer)
    if (stream === undefined || rpc.messages.length === 0) return sendRpc(peer, rpc)
    const window = windows.get(stream) ?? new GossipWindow(backgroundClock, () => askReceipt(peer))
    windows.set(stream, window)
    const bytes = rpc.messages.reduce((sum, { data }) => sum + (data?.length ?? 0), 0)
    window.add(bytes, () => sendRpc(peer, rpc))
    return true
  }
  return () => {
    for (const stream of pubsub.streamsOutbound?.values() ?? []) windows.get(stream)?.flush()
  }
}
