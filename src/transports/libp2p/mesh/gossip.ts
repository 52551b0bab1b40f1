import { setImmediate, setTimeout } from 'node:timers/promises'
import type { NodeId } from '../../../core/frame.ts'
import { forwardNextToAll } from '../stack/internals/gossip-settings.ts'
import { hasUnsentData, isInboundOpen, isOutboundOpen } from '../stack/internals/gossip-streams.ts'
import { cancelHeartbeat } from '../stack/internals/heartbeat.ts'
import type { GossipMessage, PeerIdLike, PubsubLike } from '../stack/libp2p-node.ts'

export interface GossipEvents {
  /** Returns false for a message that must not be forwarded. */
  message(author: NodeId, via: NodeId, data: Uint8Array): boolean
  /**
   * A message above the size limit was dropped. `via` is the neighbour that sent it, or this node for its own
   * message.
   */
  oversized(via: NodeId, bytes: number): void
  /** A peer subscribed to the topic or unsubscribed. */
  subscriptionChanged(peer: NodeId): void
}

interface SubscriptionChange {
  readonly peerId: PeerIdLike
  readonly subscriptions: readonly { readonly topic: string }[]
}

/**
 * Whether the key of a valid signature belongs to the author. Gossipsub 14 does not check this for an author with an
 * RSA key, whose id does not contain the key (GHSA-c3gv-825q-fvmp).
 */
function isSignedByAuthor({ from, key }: GossipMessage): boolean {
  if (from?.publicKey !== undefined) return true
  const [author, signer] = [from?.toMultihash?.().bytes, key?.toMultihash().bytes]
  return author !== undefined && signer !== undefined && Buffer.compare(author, signer) === 0
}

/** The gossip topic of one cluster, on the gossipsub service of a libp2p node. */
export class Gossip {
  /** Received messages that go on to every subscriber. */
  readonly forAll = new WeakSet<Uint8Array>()
  readonly #pubsub: PubsubLike
  readonly #topic: string
  readonly #self: NodeId
  readonly #maxBytes: number
  readonly #events: GossipEvents
  #subscribed = false
  #isStopped = false

  constructor(pubsub: PubsubLike, topic: string, self: NodeId, maxBytes: number, events: GossipEvents) {
    this.#pubsub = pubsub
    this.#topic = topic
    this.#self = self
    this.#maxBytes = maxBytes
    this.#events = events
  }

  /** Call it on a started node: gossipsub refuses subscriptions before. */
  start(): void {
    this.#pubsub.topicValidators.set(this.#topic, this.#validate)
    this.#pubsub.addEventListener('subscription-change', this.#onSubscription)
    this.#pubsub.addEventListener('gossipsub:message', this.#beforeForwarding)
    this.#pubsub.subscribe(this.#topic)
    this.#subscribed = true
  }

  /**
   * @param unsubscribe - true for a node that keeps running, false for a node that stops. If a stopping node
   * unsubscribed, its peers would prune it, and would not mesh with it for 10 to 60 s after its restart.
   */
  stop(unsubscribe: boolean): void {
    this.#isStopped = true
    // If the start failed, the topic may belong to another transport with the same libp2p node.
    if (this.#subscribed) this.#pubsub.topicValidators.delete(this.#topic)
    this.#pubsub.removeEventListener('subscription-change', this.#onSubscription)
    this.#pubsub.removeEventListener('gossipsub:message', this.#beforeForwarding)
    if (unsubscribe && this.#subscribed) this.#pubsub.unsubscribe(this.#topic)
    if (!unsubscribe) cancelHeartbeat(this.#pubsub)
  }

  async publish(data: Uint8Array): Promise<void> {
    if (data.length > this.#maxBytes) {
      this.#events.oversized(this.#self, data.length)
      return
    }
    try {
      await this.#pubsub.publish(this.#topic, data, { allowPublishToZeroTopicPeers: true })
    } catch {
      // The node is stopping, or the message is a duplicate. Gossip may lose messages: the next beat repeats the content.
    }
  }

  /**
   * Waits until published messages have left for the sockets, because closing a stream drops what it still holds.
   * Gives up on `stop`: a frozen peer takes nothing.
   */
  async flush(): Promise<void> {
    // From gossipsub's queue to the stream takes only microtasks.
    await setImmediate()
    while (hasUnsentData(this.#pubsub) && !this.#isStopped) await setTimeout(1)
  }

  isSubscribed(peer: NodeId): boolean {
    return this.#pubsub.getSubscribers(this.#topic).some((subscriber) => subscriber.toString() === peer)
  }

  /** Whether gossip reaches the peer: the outbound stream is open. */
  canReach(peer: NodeId): boolean {
    return isOutboundOpen(this.#pubsub, peer)
  }

  /** Whether gossip flows both ways. Once false, it stays false: libp2p does not open a lost gossip stream again. */
  isHealthy(peer: NodeId): boolean {
    return isInboundOpen(this.#pubsub, peer) && this.canReach(peer) && this.isSubscribed(peer)
  }

  /**
   * Gossipsub calls this once per message, before it forwards it. 'ignore' drops the message without lowering the
   * score of the neighbour that sent it. That neighbour only forwarded the message, so 'reject' would be unfair.
   */
  readonly #validate = (via: PeerIdLike, message: GossipMessage): string => {
    const author = message.from?.toString()
    if (author === undefined || !isSignedByAuthor(message)) return 'ignore'
    if (message.data.length > this.#maxBytes) {
      this.#events.oversized(via.toString(), message.data.length)
      return 'ignore'
    }
    if (author === this.#self) return 'accept'
    return this.#events.message(author, via.toString(), message.data) ? 'accept' : 'ignore'
  }

  readonly #beforeForwarding = ({ detail }: { readonly detail: unknown }): void => {
    if (this.forAll.has((detail as { msg: GossipMessage }).msg.data))
      forwardNextToAll(this.#pubsub, this.#topic)
  }

  readonly #onSubscription = ({ detail }: { readonly detail: unknown }): void => {
    const { peerId, subscriptions } = detail as SubscriptionChange
    if (subscriptions.some(({ topic }) => topic === this.#topic))
      this.#events.subscriptionChanged(peerId.toString())
  }
}
