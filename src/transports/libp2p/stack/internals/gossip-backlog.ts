// Gossipsub can only limit its own buffer, and not those of yamux and TCP below it. No version ends that, up to 17.1.1.
import { backoff } from '../../../../base/backoff.ts'
import { backgroundClock } from '../../../../base/time/system.ts'
import type { NodeId } from '../../../../core/frame.ts'
import { GossipQueue } from '../../../shared/gossip-queue.ts'
import type { OutboundLike, PeerIdLike, PubsubLike } from '../libp2p-node.ts'
import { holdsData } from './gossip-streams.ts'

/** A stream has no event for the moment at which it is empty. It is polled at growing distances, up to this. */
const MAX_POLL_MS = 128

interface Message {
  readonly data?: Uint8Array
}

interface Rpc {
  readonly subscriptions: readonly unknown[]
  readonly messages: readonly Message[]
  readonly control?: Readonly<Record<string, readonly unknown[]>> | undefined
}

/** The methods with which gossipsub 14 sends and receives anything. They exist in the class, but not in its type. */
interface RpcSender {
  sendRpc(peer: NodeId, rpc: Rpc): boolean
  handleReceivedRpc(from: PeerIdLike, rpc: unknown): Promise<void>
}

export interface Backlog {
  /** Something other than gossip has arrived from the peer. */
  heard(peer: NodeId): void
  /** A stream to the peer has opened in this time, which is one round trip. */
  measured(peer: NodeId, ms: number): void
  isLinkFull(peer: NodeId): boolean
  /** Sends all that waits. */
  flush(): void
}

/**
 * Passes the messages for each peer through a `GossipQueue`, one by one. The control data of gossipsub never waits.
 *
 * @param askReceipt - resolves when the peer has read all that was sent before. Never rejects
 */
export function limitBacklog(pubsub: PubsubLike, askReceipt: (peer: NodeId) => Promise<unknown>): Backlog {
  const sender = pubsub as PubsubLike & RpcSender
  const sendRpc = sender.sendRpc.bind(sender)
  const receiveRpc = sender.handleReceivedRpc.bind(sender)
  /** By the stream, so that a queue ends with its connection. */
  const queues = new WeakMap<object, GossipQueue<Message>>()
  const queueOf = (peer: NodeId, stream: OutboundLike): GossipQueue<Message> => {
    const isCurrent = (): boolean => pubsub.streamsOutbound?.get(peer) === stream
    return queues.getOrInsertComputed(
      stream,
      () =>
        new GossipQueue<Message>(backgroundClock, {
          send: (message) => {
            if (isCurrent()) sendRpc(peer, { subscriptions: [], messages: [message] })
          },
          drained: () => drained(stream),
          askReceipt: async () => isCurrent() && askReceipt(peer),
        }),
    )
  }
  const currentQueueOf = (peer: NodeId): GossipQueue<Message> | undefined => {
    const stream = pubsub.streamsOutbound?.get(peer)
    return stream && queueOf(peer, stream)
  }
  sender.sendRpc = (peer, rpc) => {
    const stream = pubsub.streamsOutbound?.get(peer)
    if (stream === undefined || rpc.messages.length === 0) return sendRpc(peer, rpc)
    const hasMore = [rpc.subscriptions, ...Object.values(rpc.control ?? {})].some(({ length }) => length > 0)
    if (hasMore) sendRpc(peer, { ...rpc, messages: [] })
    const queue = queueOf(peer, stream)
    for (const message of rpc.messages) queue.add(message, message.data?.length ?? 0)
    return true
  }
  sender.handleReceivedRpc = (from, rpc) => {
    currentQueueOf(from.toString())?.heard()
    return receiveRpc(from, rpc)
  }
  return {
    heard: (peer) => currentQueueOf(peer)?.heard(),
    measured: (peer, ms) => currentQueueOf(peer)?.measured(ms),
    isLinkFull: (peer) => currentQueueOf(peer)?.isLinkFull ?? false,
    flush: () => pubsub.streamsOutbound?.forEach((stream) => queues.get(stream)?.flush()),
  }
}

/** Resolves when yamux has taken all data of the stream. That needs only microtasks, unless the window of yamux is full. */
async function drained(stream: OutboundLike): Promise<void> {
  // A tick that a microtask asks for follows all microtasks. An immediate would also wait for the next job of a busy program.
  await Promise.resolve()
  await new Promise((resolve) => process.nextTick(resolve))
  for (let polls = 0; holdsData(stream); polls++)
    await new Promise<void>((resolve) => backgroundClock.setTimer(resolve, backoff(1, MAX_POLL_MS, polls)))
}
