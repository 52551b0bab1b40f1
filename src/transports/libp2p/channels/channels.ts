import { setMaxListeners } from 'node:events'
import type { Stream } from '@libp2p/interface'
import { isError } from '../../../base/realms.ts'
import type { NodeId } from '../../../core/frame.ts'
import { MAX_PROBE_BYTES, MAX_PUBSUB_BYTES } from '../../../core/scale.ts'
import { RollcallError } from '../../../base/errors.ts'
import type { Channel, ChannelPurpose } from '../../../tracker/ports.ts'
import { systemClock } from '../../../base/time/system.ts'
import { byteStreamOf } from '../stack/byte-stream.ts'
import type { ConnectionLike, NodeLike } from '../stack/libp2p-node.ts'
import type { CheckedStack } from '../stack/stack-check.ts'
import { PacedStream } from './paced-stream.ts'
import { FramedChannel, type ChannelLimits } from './framed-channel.ts'
import { protocolOf } from '../protocols.ts'

const PURPOSES: readonly ChannelPurpose[] = ['sync', 'probe', 'view', 'pubsub']
/**
 * The channels that stay open while nothing happens, with their longest message. Their users time the answers and limit what is on
 * its way themselves.
 */
const STANDING: Partial<Record<ChannelPurpose, number>> = { probe: MAX_PROBE_BYTES, pubsub: MAX_PUBSUB_BYTES }
/** Open channels per peer, purpose and direction. The tracker opens a handful; the rest is for channels that close slowly. */
const STREAM_LIMITS = { maxInboundStreams: 64, maxOutboundStreams: 64 }

/** What the gossip of a node knows of its links. */
interface Links {
  heard(peer: NodeId): void
  measured(peer: NodeId, ms: number): void
  isLinkFull(peer: NodeId): boolean
}

/** Accepts and opens the channels of one node. */
export class Channels {
  readonly #node: NodeLike
  readonly #cluster: string
  readonly #limits: ChannelLimits
  readonly #links: () => Links | undefined
  readonly #open = new Set<FramedChannel>()
  /** Protocols that this node accepts here. Another transport may use the same libp2p node. */
  readonly #accepted: string[] = []
  readonly #stopped = new AbortController()

  constructor(
    { node }: CheckedStack,
    cluster: string,
    limits: ChannelLimits,
    links: () => Links | undefined,
  ) {
    this.#links = links
    this.#node = node
    this.#cluster = cluster
    this.#limits = limits
    // One for each receipt that is on its way. Node warns above ten.
    setMaxListeners(0, this.#stopped.signal)
  }

  /** The libp2p protocol of a purpose. */
  protocolOf(purpose: ChannelPurpose): string {
    return protocolOf(this.#cluster, purpose)
  }

  /** Accepts channels from now on. */
  async listen(opened: (peer: NodeId, purpose: ChannelPurpose, channel: Channel) => void): Promise<void> {
    for (const purpose of PURPOSES) {
      const protocol = this.protocolOf(purpose)
      const accept = (stream: Stream, connection: ConnectionLike): void =>
        opened(connection.remotePeer.toString(), purpose, this.#add(connection, purpose, stream))
      await this.#node.handle(protocol, accept, STREAM_LIMITS)
      this.#accepted.push(protocol)
    }
  }

  /** Accepts no more channels. Needed only for a node that keeps running. */
  async unlisten(): Promise<void> {
    for (const protocol of this.#accepted.splice(0)) await this.#node.unhandle(protocol)
  }

  /** Opens a channel on a connection. Rejects when the peer does not accept it, or when the signal aborts first. */
  async open(connection: ConnectionLike, purpose: ChannelPurpose, signal: AbortSignal): Promise<Channel> {
    const protocol = this.protocolOf(purpose)
    try {
      const startedAt = systemClock.now()
      const stream = await connection.newStream(protocol, { signal })
      this.#links()?.measured(connection.remotePeer.toString(), systemClock.now() - startedAt)
      return this.#add(connection, purpose, stream)
    } catch (error) {
      if (!isError(error) || error.name !== 'UnsupportedProtocolError') throw error
      throw new RollcallError('ROLLCALL_PROTOCOL_MISMATCH', `the peer lacks ${protocol}`, { cause: error })
    }
  }

  /** Resolves when the peer has read everything that was sent over the connection, or when the signal aborts. Never rejects. */
  async flush(connection: ConnectionLike, signal: AbortSignal = this.#stopped.signal): Promise<void> {
    // The peer reads in order, and must answer before the channel is open.
    const channel = await this.open(connection, 'probe', signal).catch(() => undefined)
    channel?.abort(new Error('the channel is not needed'))
  }

  /** Aborts all channels, and every channel that opens later. */
  stop(): void {
    this.#stopped.abort(new Error('the node is stopping'))
    for (const channel of this.#open) channel.abort(this.#stopped.signal.reason as Error)
  }

  #add(connection: ConnectionLike, purpose: ChannelPurpose, raw: Stream): FramedChannel {
    const stream = byteStreamOf(raw)
    const [peer, links] = [connection.remotePeer.toString(), this.#links()]
    const askReceipt = (signal: AbortSignal): Promise<void> => this.flush(connection, signal)
    const mayBeIdle = purpose in STANDING
    const paced = mayBeIdle
      ? stream
      : new PacedStream(stream, askReceipt, systemClock, links?.isLinkFull(peer))
    const maxMessageBytes = Math.max(this.#limits.maxMessageBytes, STANDING[purpose] ?? 0)
    const limits = { ...this.#limits, mayBeIdle, maxMessageBytes }
    const channel = new FramedChannel(paced, limits, () => links?.heard(peer))
    this.#open.add(channel)
    void channel.done.then(() => this.#open.delete(channel))
    if (this.#stopped.signal.aborted) channel.abort(this.#stopped.signal.reason as Error)
    return channel
  }
}
