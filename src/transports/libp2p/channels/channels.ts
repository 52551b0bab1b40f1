import { setMaxListeners } from 'node:events'
import type { Stream } from '@libp2p/interface'
import { isError } from '../../../base/realms.ts'
import type { NodeId } from '../../../core/frame.ts'
import { MAX_PROBE_BYTES, MAX_PUBSUB_BYTES } from '../../../core/scale.ts'
import { RollcallError } from '../../../base/errors.ts'
import type { Channel, ChannelPurpose } from '../../../tracker/ports.ts'
import { systemClock } from '../../../base/time/system.ts'
import type { NodeOrigin } from '../origin/node-origin.ts'
import { KEY_BYTES } from '../sockets/keyed-tls.ts'
import type { OwnSockets } from '../sockets/own-sockets.ts'
import { bytesOfSocket } from '../sockets/socket-bytes.ts'
import { byteStreamOf } from '../stack/byte-stream.ts'
import type { ConnectionLike, NodeLike } from '../stack/libp2p-node.ts'
import { PacedStream } from './paced-stream.ts'
import { FramedChannel, type ChannelLimits } from './framed-channel.ts'
import { protocolOf, type StreamPurpose } from '../protocols.ts'

const PURPOSES: readonly ChannelPurpose[] = ['sync', 'probe', 'view', 'pubsub']
/**
 * The channels that stay open while nothing happens, with their longest message. Their users time the answers and limit what is on
 * its way themselves.
 */
const LONG_LIVED: Partial<Record<StreamPurpose, number>> = {
  probe: MAX_PROBE_BYTES,
  pubsub: MAX_PUBSUB_BYTES,
  socket: KEY_BYTES,
}
/** The pubsub has its own timer for a peer that makes no progress. */
const PUBSUB_LIMITS: ChannelLimits = {
  maxMessageBytes: MAX_PUBSUB_BYTES,
  stallMs: Infinity,
  lendsMessages: true,
}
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
  readonly #sockets: OwnSockets | undefined
  readonly #cluster: string
  readonly #limits: ChannelLimits
  readonly #links: () => Links | undefined
  readonly #open = new Set<FramedChannel>()
  /** Protocols that this node accepts here. Another transport may use the same libp2p node. */
  readonly #accepted: string[] = []
  readonly #stopped = new AbortController()

  constructor(
    { stack, sockets }: Pick<NodeOrigin, 'stack' | 'sockets'>,
    cluster: string,
    limits: ChannelLimits,
    links: () => Links | undefined,
  ) {
    this.#links = links
    this.#node = stack.node
    this.#sockets = sockets
    this.#cluster = cluster
    this.#limits = limits
    // One for each receipt that is on its way. Node warns above ten.
    setMaxListeners(0, this.#stopped.signal)
  }

  /** The libp2p protocol of a purpose. */
  protocolOf(purpose: StreamPurpose): string {
    return protocolOf(this.#cluster, purpose)
  }

  /** Accepts channels from now on. */
  async listen(opened: (peer: NodeId, purpose: ChannelPurpose, channel: Channel) => void): Promise<void> {
    const handle = async (
      purpose: StreamPurpose,
      take: (peer: NodeId, channel: Channel, connection: ConnectionLike) => void,
    ): Promise<void> => {
      const accept = (stream: Stream, connection: ConnectionLike): void =>
        take(connection.remotePeer.toString(), this.#add(connection, purpose, stream), connection)
      await this.#node.handle(this.protocolOf(purpose), accept, STREAM_LIMITS)
      this.#accepted.push(this.protocolOf(purpose))
    }
    for (const purpose of PURPOSES) await handle(purpose, (peer, channel) => opened(peer, purpose, channel))
    if (this.#sockets === undefined) return
    await handle('socket', (peer, channel, connection) => {
      this.#toSocket(channel, connection).then(
        (socket) => opened(peer, 'pubsub', socket),
        () => undefined,
      )
    })
  }

  /** Accepts no more channels. Needed only for a node that keeps running. */
  async unlisten(): Promise<void> {
    for (const protocol of this.#accepted.splice(0)) await this.#node.unhandle(protocol)
  }

  /** Opens a channel on a connection. Rejects when the peer does not accept it, or when the signal aborts first. */
  async open(connection: ConnectionLike, purpose: StreamPurpose, signal: AbortSignal): Promise<Channel> {
    const protocol = this.protocolOf(purpose)
    try {
      const startedAt = systemClock.now()
      const stream = await connection.newStream(protocol, { signal })
      this.#links()?.measured(connection.remotePeer.toString(), systemClock.now() - startedAt)
      const channel = this.#add(connection, purpose, stream)
      return purpose === 'socket' ? await this.#toSocket(channel, connection) : channel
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

  async #toSocket(agreement: Channel, connection: ConnectionLike): Promise<Channel> {
    const socket = await this.#sockets?.agree(agreement, connection)
    if (socket === undefined) throw new Error('this node has no sockets for messages')
    return this.#keep(
      Object.assign(new FramedChannel(bytesOfSocket(socket), PUBSUB_LIMITS), { isSocket: true }),
    )
  }

  #add(connection: ConnectionLike, purpose: StreamPurpose, raw: Stream): FramedChannel {
    const stream = byteStreamOf(raw)
    const [peer, links] = [connection.remotePeer.toString(), this.#links()]
    const askReceipt = (signal: AbortSignal): Promise<void> => this.flush(connection, signal)
    const mayBeIdle = purpose in LONG_LIVED
    const paced = mayBeIdle
      ? stream
      : new PacedStream(stream, askReceipt, systemClock, links?.isLinkFull(peer))
    const maxMessageBytes = Math.max(this.#limits.maxMessageBytes, LONG_LIVED[purpose] ?? 0)
    const limits = purpose === 'pubsub' ? PUBSUB_LIMITS : { ...this.#limits, mayBeIdle, maxMessageBytes }
    return this.#keep(new FramedChannel(paced, limits, () => links?.heard(peer)))
  }

  #keep(channel: FramedChannel): FramedChannel {
    this.#open.add(channel)
    void channel.done.then(() => this.#open.delete(channel))
    if (this.#stopped.signal.aborted) channel.abort(this.#stopped.signal.reason as Error)
    return channel
  }
}
