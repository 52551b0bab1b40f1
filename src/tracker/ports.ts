import type { SimulatedHttp } from '../base/simulated-http.ts'
import type { NodeId } from '../core/frame.ts'
import type { RollcallError } from '../base/errors.ts'
import type { Load } from '../base/time/load.ts'

// What the tracker needs from a network.

/** A two-way stream of messages with one authenticated peer. A slow reader slows down its sender. */
export interface Channel {
  /** Resolves when there is room for another message. Rejects when the channel is closed or broken. */
  send(message: Uint8Array): Promise<void>
  /**
   * Ends when the peer has closed the channel, and throws when the channel broke. Can be read once. Leaving the loop
   * ends the reading. On a channel of the purpose `pubsub`, a message may be overwritten when the next one is read.
   */
  readonly messages: AsyncIterable<Uint8Array>
  /** Closes the channel after all sent messages were delivered to the network. Idempotent. Never rejects. */
  close(): Promise<void>
  /** Ends both directions immediately. Idempotent. */
  abort(reason: Error): void
  /**
   * Sets the function to call whenever some bytes of a message were sent or received. Optional: without it, only whole
   * messages count as progress.
   */
  onProgress?(listener: (bytes: number, direction: 'sent' | 'received') => void): void
  /** @internal As `send`, for a message that is in several parts. It saves a copy. */
  sendParts?(parts: readonly Uint8Array[]): Promise<void>
  /** @internal It has a socket of its own, which can fail while the connection to the peer works, and the other way round. */
  readonly isSocket?: boolean
}

/**
 * Purpose of a channel. `sync`: exchange of entries. `probe`: check that processes are alive. `view`: ask what a node
 * believes. `pubsub`: carry published messages. A `probe` or `pubsub` channel may be idle for any time, and its messages have
 * up to 128 KiB.
 */
export type ChannelPurpose = 'sync' | 'probe' | 'view' | 'pubsub'

/** A node or address that the transport could not connect to, or a seed that has not answered yet. */
export interface DialState {
  /** Node id or address. */
  readonly where: string
  /** Failed dials in a row. */
  readonly failures: number
  /** Time until the next dial, ms. Infinity or NaN if none is planned, for example because one is running. */
  readonly nextInMs: number
  /** Why the last dial failed, for people. */
  readonly lastFailure: string | undefined
  /** @internal The host accepted the last dial, which then timed out. So no firewall blocks it, and the process is only slow. */
  readonly isSlow?: true
}

/** An entry of the option `join`. */
export interface SeedState {
  /** The address as it was given, or a name for a function. */
  readonly where: string
  /** Whether it leads only to this node itself. */
  readonly isOwn: boolean
  /** Why the last attempt failed, for people. Undefined if it did not fail. */
  readonly lastFailure: string | undefined
  /** @internal A message for people, set if DNS does not answer for the name of the seed. The attempt may still be running. */
  readonly dnsFailure?: string
  /** @internal The seed has no result yet: it has neither failed nor led to a neighbour. */
  readonly isPending?: true
  /** @internal What its last attempt found, if that was no other process: only this node, or nothing. */
  readonly found?: 'self' | 'nothing'
}

/**
 * Result of a check whether a node is alive.
 *
 * - `refused`: nothing listens at its addresses, or a firewall rejects the dial
 * - `replaced`: other nodes answer at its addresses
 * - `unknown`: the check proves nothing
 */
export type Liveness = 'alive' | 'refused' | 'replaced' | 'unknown'

/** Callbacks of a transport. They never throw. */
export interface TransportEvents {
  /**
   * A gossip message of `author` (authenticated) arrived through the neighbour `via`. Not called for own messages.
   * Returns false if the message must not be forwarded.
   */
  gossip(author: NodeId, via: NodeId, message: Uint8Array): boolean
  /** The peer opened a channel. */
  channelOpened(peer: NodeId, purpose: ChannelPurpose, channel: Channel): void
  /** The peer is a neighbour now: gossip and `open` reach it. Called once until `disconnected`. */
  connected(peer: NodeId): void
  /**
   * The last connection to the neighbour closed.
   *
   * @param hasTimedOut - the transport closed it, because the neighbour was silent. That is no sign of its death
   */
  disconnected(peer: NodeId, hasTimedOut?: boolean): void
  /** The result of `seeds` or `hasUntriedPeers` has changed. Without this event, the node notices that at its next tick. */
  seedsChanged?(): void
  /** @internal A neighbour has opened a further connection. */
  connectedAgain?(peer: NodeId): void
  /**
   * The peer seems dead: there is no connection to it, and a dial to each known address found nobody or another node. The
   * tracker decides what that proves.
   */
  dead(peer: NodeId, reason: 'refused' | 'replaced'): void
  /**
   * The connection closed, and a dial was neither refused nor accepted, so the peer may be alive. May be called
   * again.
   */
  unreachable(peer: NodeId): void
  /**
   * The peer is connected, but does not gossip with this node. It may be connected to another process with this
   * node's id. The transport keeps the connection open for `open` until the promise resolves.
   */
  notSubscribed(peer: NodeId): Promise<void>
  /** For reports only: something failed with a peer, a seed or a file. `where` is a node id, an address or a path. */
  problem(where: string, error: RollcallError): void
  /** @internal The measured load of this node. The transport lengthens its time-outs under load, and reports how long handshakes take. */
  readonly load?: Load
  /** @internal Whether this node and the peer have agreed to close their connection. Then neither dials the other. */
  isReleased?(peer: NodeId): boolean
}

/** @internal In a large cluster, the transport connects to only some chosen peers. Through this, the tracker reads and changes that choice. */
export interface Links {
  /** Whether this node would dial the peer again, as a seed or as a chosen peer. */
  isWanted(peer: NodeId): boolean
  /**
   * Prepares to release a seed: other peers are chosen in its place. Returns true when each chosen peer is connected or keeps failing.
   * False if the peer is no seed, or must be kept.
   */
  replace(peer: NodeId): boolean
  /** Dials a released seed again: at once if `isUrgent`, and otherwise within the longest back-off. */
  reclaim(peer: NodeId, isUrgent: boolean): void
  /** The peers whose hosts refuse or drop the dials of this node. */
  blockedPeers(): readonly NodeId[]
  /** Called when no neighbour answers. Dials the chosen peers soon, even under load, which usually delays new connections. */
  hurry(): void
}

/** A text or bytes, at least 16 bytes long. */
export type Secret = string | Uint8Array

/** Who may connect. Both can change while the node runs. */
export interface AccessOptions {
  /** Pre-shared key of the cluster. With a list, the node dials with the first, and accepts all of them. */
  readonly secret?: Secret | readonly Secret[]
  /** Ids of the only other nodes in the cluster. */
  readonly allow?: readonly string[]
}

/** Short hashes with which nodes compare their `AccessOptions`. */
export interface AccessFingerprints {
  /** One for each secret, in their order. */
  readonly secrets: readonly string[]
  /** Undefined if every node is allowed. */
  readonly allow: string | undefined
}

/**
 * Connects a node with others. Implemented by `testing/memory` and `transports/libp2p`.
 *
 * Every transport needs the members that are declared here. Those that it inherits are its capabilities, and are all optional.
 */
export interface Transport extends SparseForwarding, AccessControl, Joining, Dialling, NetworkFacts {
  /** Id of this node. Known before `start`. */
  readonly id: NodeId
  /**
   * Starts to listen, joins the cluster and keeps its connections. Called once. Rejects with `ROLLCALL_START_FAILED`.
   */
  start(events: TransportEvents): Promise<void>
  /**
   * Publishes a gossip message. Resolves when it was handed to the current neighbours. Does nothing if there are
   * none. Never rejects.
   */
  publish(message: Uint8Array): Promise<void>
  /** Resolves when the neighbours have read all published messages, or when the transport stops. Never rejects. */
  flush(): Promise<void>
  /**
   * Opens a channel to a neighbour. Rejects with `ROLLCALL_PEER_UNREACHABLE`. Its cause is `ROLLCALL_PROTOCOL_MISMATCH`
   * if the neighbour does not know the purpose.
   */
  open(peer: NodeId, purpose: ChannelPurpose, signal: AbortSignal): Promise<Channel>
  /** Peers that gossip and `open` reach now. */
  neighbours(): readonly NodeId[]
  /** Addresses at which other nodes can dial this one. */
  addresses(): readonly string[]
  /**
   * A node has these addresses. They replace earlier ones. The transport keeps a connection to the node; in a large
   * cluster only to some of the nodes.
   *
   * @param source - the neighbour that told of them. They may be invented, so the dials that one source can cause are limited
   * @param waitMs - how long a first sync of either node may take. A handshake would slow that sync down, so the dial should wait
   * this long, unless this node has no neighbour
   */
  learn(peer: NodeId, addresses: readonly string[], source?: NodeId, waitMs?: number): void
  /** Stops dialling a node that left, was purged, or was replaced at its addresses. */
  forget(peer: NodeId): void
  /**
   * Whether this node may know a node. Whatever it hears of another one is ignored. The answer may change at any time.
   */
  allows(node: NodeId): boolean
  /** Signs a text with the key of this node's id. The signature is valid in this cluster only. Returns base64. */
  sign(text: string): string
  /** Whether the node signed this text in this cluster. False for an id without a key. */
  verify(node: NodeId, text: string, signature: string): boolean
  /**
   * Checks whether a node is alive, by its connection or by a dial. After the loss of a connection the transport does
   * this itself, and calls `dead` or `unreachable`.
   *
   * @param isCheap - only finds out whether the node is dead: a new connection would cost a busy node too much. The result
   * is `unknown` if something listens at its addresses. For a neighbour it may be `refused`, which shows a firewall.
   */
  checkAlive(peer: NodeId, isCheap?: boolean): Promise<Liveness>
  /** Closes all connections to a neighbour that no longer answers. The transport then dials it again. */
  hangUp(peer: NodeId, why: string): void
  /** Closes everything. After it resolves, no callback is called. Idempotent. Never rejects. */
  stop(): Promise<void>
}

/** A capability of a transport that saves traffic by forwarding most gossip to only some neighbours. */
interface SparseForwarding {
  /** Called from within `gossip`: this message must go on to every neighbour. Optional. */
  forwardToAll?(message: Uint8Array): void
}

/** A capability of a transport: it controls who may connect, and that can change while the node runs. */
export interface AccessControl {
  /**
   * A number that changes whenever `allows` may answer differently. Optional: without it, `allows` is called for each known node in every
   * broadcast period.
   */
  readonly accessVersion?: number | undefined
  /** Undefined if the transport does not control who may connect. Optional, for diagnosis. */
  accessFingerprints?(): AccessFingerprints | undefined
  /**
   * Changes who may connect. Optional. Options that are not given stay. Throws `ROLLCALL_INVALID_OPTION`, and then
   * changes nothing.
   */
  reload?(changes: AccessOptions): void
}

/** A capability of a transport: it tells how far it has come in joining the cluster, through seeds or peers of an earlier run. */
export interface Joining {
  /** What this node was told to join. Optional, for diagnosis. */
  seeds?(): readonly SeedState[]
  /** Whether peers of an earlier run remain whose dial has not failed. Optional: `announced` and `whenReady` wait for them. */
  hasUntriedPeers?(): boolean
  /** @internal Whether the operating system has chosen each port at which it listens. */
  readonly hasRandomPort?: boolean
  /** @internal Whether this item of `dials` is a peer of an earlier run, at whose addresses nothing answers. */
  isSavedPeerGone?(where: string): boolean
  /** @internal Dials the seeds at which nothing listens, without waiting for their back-off. */
  dialClosedSeeds?(): void
  /**
   * @internal If defined, meeting one node does not make this node ready, because its other seeds may refuse it. Resolves when enough
   * nodes accept this one, or when the transport stops. Never rejects.
   */
  readonly untilAccepted?: (() => Promise<void>) | undefined
}

/** A capability of a transport: it tells which nodes it cannot dial, and dials a node on request. */
interface Dialling {
  /**
   * Addresses and nodes that do not answer, and seeds that have not answered yet. Optional, for diagnosis. While a transport of
   * your own lists a node that is up, all beats of this node are forwarded to every neighbour, and not only to a few.
   */
  dials?(): readonly DialState[]
  /**
   * Whether anything accepts a connection at an address of the node, even if the node is a neighbour. Changes nothing.
   * Undefined if it cannot be checked now. Never rejects. Optional, for diagnosis.
   */
  checkAddresses?(peer: NodeId): Promise<boolean | undefined>
  /**
   * Keeps a connection to each of these learned nodes, however large the cluster is. Replaces the earlier list. Optional: without
   * it, a pubsub reaches only those members that are neighbours anyway.
   */
  keepConnected?(peers: readonly NodeId[]): void
  /** @internal As `open` for the purpose `pubsub`, on a socket of its own. A failure says nothing about the peer. */
  readonly openSocket?: ((peer: NodeId, signal: AbortSignal) => Promise<Channel>) | undefined
  /** @internal Like `checkAddresses`, but it waits as long as `checkAlive`, which allows for a slow link. */
  isAccepting?(peer: NodeId): Promise<boolean | undefined>
  /** @internal Opens a further connection to a neighbour, and closes it again. Resolves with true if it answered. Never rejects. */
  dialAgain?(peer: NodeId): Promise<boolean>
  /** @internal The node was purged, but may be on the other side of a network split. It is dialled rarely, and failures are not reported. */
  demote?(peer: NodeId): void
  /** @internal Lets the tracker take part in the choice of the connections. */
  readonly links?: Links
}

/** A capability of the transports of this package: they describe the network on which they run. */
export interface NetworkFacts {
  /** @internal The name of its cluster, for the log. */
  readonly cluster?: string
  /** @internal Whether it listens on all interfaces. `addresses` then has only loopback while the host has no other address. */
  readonly isOnAllInterfaces?: boolean
  /** @internal The IP addresses and names in its option `listen`. */
  readonly listenHosts?: readonly string[]
  /** @internal Whether its network is simulated. A node on it has no log by default. */
  readonly isSimulated?: boolean
  /** @internal An `OpenSimulated` of `src/calls/http`, if a handler of a test answers at this origin. */
  simulatedServer?(origin: string): unknown
  /** @internal Only in a simulation, whose virtual time real sockets cannot follow. */
  readonly simulatedHttp?: SimulatedHttp | undefined
}
