import type { Stream } from '@libp2p/interface'
import type { Libp2pNode } from '../options.ts'
import type { PrivateKeyLike } from './keys.ts'

export interface PeerIdLike {
  toString(): string
}

export interface ConnectionLike {
  readonly id: string
  readonly remotePeer: PeerIdLike
  readonly remoteAddr: { toString(): string }
  readonly direction: string
  readonly status: string
  readonly timeline: { readonly open: number }
  readonly streams: readonly Stream[]
  newStream(protocol: string, options: object): Promise<Stream>
  close(): Promise<void>
  abort(reason: Error): void
}

export interface DialOptions {
  readonly signal: AbortSignal
  /** Opens a connection even if there is one. */
  readonly force?: boolean
  readonly onProgress?: (event: { readonly type: string }) => void
}

/** The members of a libp2p node that this transport uses. */
export interface NodeLike extends Libp2pNode {
  start(): void | Promise<void>
  stop(): void | Promise<void>
  getMultiaddrs(): readonly { toString(): string }[]
  getConnections(): readonly ConnectionLike[]
  dial(address: unknown, options: DialOptions): Promise<ConnectionLike>
  handle(
    protocol: string,
    handler: (stream: Stream, connection: ConnectionLike) => void,
    options: object,
  ): Promise<void>
  unhandle(protocol: string): Promise<void>
  addEventListener(type: string, listener: (event: { readonly detail: unknown }) => void): void
  removeEventListener(type: string, listener: (event: { readonly detail: unknown }) => void): void
  readonly peerStore?: { delete(peer: unknown): Promise<void> }
  /** Exists in the class of libp2p, but not in its type. */
  readonly components?: {
    readonly privateKey?: PrivateKeyLike
    readonly connectionProtector?: object
    readonly addressManager?: {
      readonly _updatePeerStoreAddresses?: { readonly stop?: () => void }
      getListenAddrs?(): readonly { toString(): string }[]
      getAnnounceAddrs?(): readonly { toString(): string }[]
      getAppendAnnounceAddrs?(): readonly { toString(): string }[]
    }
    /** Returns the listening addresses, also when the node announces others. */
    readonly transportManager?: { getAddrs?(): readonly { toString(): string }[] }
  }
}

/** The detail of the event 'peer:identify'. */
export interface IdentifyResult {
  readonly peerId: PeerIdLike
  readonly protocols: readonly string[]
  readonly listenAddrs: readonly { toString(): string }[]
  readonly connection: ConnectionLike
}

interface Hashed {
  toMultihash(): { readonly bytes: Uint8Array }
}

export interface GossipMessage {
  readonly type: string
  /** `publicKey` is undefined when the id is only the hash of the key. */
  readonly from?: PeerIdLike & Partial<Hashed> & { readonly publicKey?: unknown }
  /** The key that signed the message. */
  readonly key?: Hashed
  readonly topic: string
  readonly data: Uint8Array
}

/** Gossipsub 17 holds the stream of libp2p itself. Gossipsub 14 holds the wrapper of `gossip-adapter.ts`. */
export type GossipStream = Stream | { readonly stream: Stream }

/** The outbound gossip stream to a peer. Only gossipsub 14 has a queue before it. */
export interface OutboundLike {
  readonly rawStream: GossipStream
  readonly pushable?: { readonly readableLength: number }
}

/** The members of gossipsub 14 and 17 that this transport uses. */
export interface PubsubLike {
  readonly globalSignaturePolicy: string
  readonly topicValidators: Map<string, (peer: PeerIdLike, message: GossipMessage) => string>
  getSubscribers(topic: string): readonly PeerIdLike[]
  subscribe(topic: string): void
  unsubscribe(topic: string): void
  publish(topic: string, data: Uint8Array, options: object): Promise<unknown>
  addEventListener(type: string, listener: (event: { readonly detail: unknown }) => void): void
  removeEventListener(type: string, listener: (event: { readonly detail: unknown }) => void): void
  /** The members from here on exist in the classes of both versions, but not in their types. */
  heartbeat?(): Promise<void>
  readonly status?: { readonly heartbeatTimeout?: NodeJS.Timeout }
  readonly opts?: { readonly floodPublish?: boolean }
  readonly direct?: Set<string>
  readonly peers?: ReadonlyMap<string, unknown>
  readonly streamsInbound?: ReadonlyMap<string, { readonly rawStream: GossipStream }>
  readonly streamsOutbound?: ReadonlyMap<string, OutboundLike>
  /** Null: all topics. */
  readonly allowedTopics?: ReadonlySet<string> | null
}

export interface IdentifyLike {
  identify(connection: ConnectionLike, options: { readonly signal: AbortSignal }): Promise<unknown>
}
