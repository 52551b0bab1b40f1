import { generateKeyPair } from '@libp2p/crypto/keys'
import { identify } from '@libp2p/identify'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import type { Multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2pOptions } from 'libp2p'
import {
  advertisable,
  endpointOf,
  MAX_ADDRESSES,
  multiaddrOf,
  resolveListenAddress,
  withoutPeerId,
} from './addresses.ts'
import { loadIdentity } from './storage/identity-file.ts'
import { checkedYamux } from './stack/internals/frame-check.ts'
import { gossipService } from './stack/gossip-service.ts'
import { withListeners } from './stack/internals/listeners.ts'
import type { RawConnection } from './stack/key-trial.ts'
import type { PeerIdLike } from './stack/libp2p-node.ts'
import type { ResolvedMesh, ResolvedNode } from './options.ts'
import { MAX_PATIENCE } from '../shared/settings.ts'
import { provideChannelUnref } from './stack/polyfill.ts'
import { secretProtector } from './stack/pre-shared-key.ts'
import { checkStack } from './stack/stack-check.ts'
import { ownOrigin, ownParts, type OwnOrigin, type OwnParts } from './origin/own-origin.ts'

/** Time for a peer to send its first bytes. A flooded peer may let the connection wait for a second. */
const MAX_NONCE_MS = 2_500
/** Released nodes, and those that a caller built, list all addresses of their host. This is room for about 2,500. */
const MAX_IDENTIFY_BYTES = 64 * 1024

/**
 * Builds the default libp2p node, not started: libp2p 2 over TCP with noise, yamux, identify and signed gossip.
 * Throws `ROLLCALL_IDENTITY_FILE` and `ROLLCALL_INVALID_ADDRESS`.
 */
export async function createDefaultNode(options: ResolvedNode, mesh: ResolvedMesh): Promise<OwnOrigin> {
  provideChannelUnref()
  const parts = ownParts(options)
  const settings = await defaultNodeSettings(options, mesh, parts)
  // Of a range of ports, it announces the one that it took.
  const announceFilter = (addresses: Multiaddr[]): Multiaddr[] => {
    if (mesh.advertise.every((range) => range.length === 1)) return fitIdentify(addresses)
    const ports = origin.addresses.advertised().map((address) => endpointOf(address)?.port)
    return addresses.filter((address) => ports.includes(endpointOf(address.toString())?.port))
  }
  const node = await createLibp2p({ ...settings, addresses: { ...settings.addresses, announceFilter } })
  const origin = ownOrigin(checkStack(node, 'pubsub'), mesh, parts)
  return origin
}

/** By default, a peer refuses an identify message above 8 KiB, which is about 350 addresses. */
function fitIdentify(addresses: Multiaddr[]): Multiaddr[] {
  if (addresses.length <= MAX_ADDRESSES) return addresses
  const kept = advertisable(addresses.map(String)).slice(0, MAX_ADDRESSES)
  return addresses.filter((address) => kept.includes(withoutPeerId(address.toString())))
}

/** The settings of the default libp2p node. Throws `ROLLCALL_IDENTITY_FILE` and `ROLLCALL_INVALID_ADDRESS`. */
export async function defaultNodeSettings(
  options: ResolvedNode,
  mesh: ResolvedMesh,
  { access, reports, gate, questions, fallback, connectionSecrets }: OwnParts,
): Promise<Libp2pOptions> {
  const { identityFile } = options
  const listen = await Promise.all(options.listen.map(resolveListenAddress))
  const inbound = new WeakSet<object>()
  const key: unknown =
    identityFile === undefined ? await generateKeyPair('Ed25519') : await loadIdentity(identityFile)
  // The types of libp2p 2 do not know the latest version of its keys.
  const privateKey = key as NonNullable<Libp2pOptions['privateKey']>
  const self = peerIdFromPrivateKey(privateKey).toString()
  const isRefused = (peer: string): boolean => {
    // The own id passes even if `allow` does not list it. A node whose `join` has its own address must complete that
    // handshake to learn that the seed is itself.
    if (access.isAllowed(peer) || peer === self) return false
    reports.refused(peer, 'the option allow does not list this peer')
    return true
  }
  // `allow` and `secret` may have changed during the handshake.
  const isRefusedAtLast = (peer: PeerIdLike, connection: RawConnection): boolean =>
    isRefused(peer.toString()) || !connectionSecrets.admit(connection, peer.toString())
  // libp2p's 10 s to open a stream must not overrule the options for a slower network.
  const negotiationMs = Math.max(10_000, Math.ceil(mesh.memberGraceMs))
  return {
    start: false,
    privateKey,
    addresses: { listen: listen.map(multiaddrOf), announce: mesh.advertise.flat() },
    transports: [
      withListeners(gate.transport(), listen, (where, cause) => {
        if (mesh.advertise.length === 0) reports.unknownAddresses(where, cause)
      }),
    ],
    connectionEncrypters: [questions.encrypter()],
    streamMuxers: [checkedYamux()],
    connectionProtector: secretProtector(
      (connection) => (inbound.has(connection) ? access.secrets : fallback.next(connection.remoteAddr)),
      Math.min(MAX_NONCE_MS, mesh.dialTimeoutMs / 2),
      (connection) => inbound.has(connection),
      (connection, reason) => {
        // A failed dial is reported by the mesh, with the address that was dialled.
        if (inbound.has(connection)) reports.refused(connection.remoteAddr.toString(), reason)
      },
      (connection, secret) => connectionSecrets.record(connection, secret),
    ),
    connectionGater: {
      denyDialMultiaddr: () => false,
      denyInboundConnection: (connection) => {
        inbound.add(connection)
        return false
      },
      denyInboundEncryptedConnection: (peer, connection) => {
        if (isRefused(peer.toString())) return true
        gate.authenticated(connection.remoteAddr.toString())
        return false
      },
      denyOutboundEncryptedConnection: (peer) => isRefused(peer.toString()),
      denyInboundUpgradedConnection: isRefusedAtLast,
      denyOutboundUpgradedConnection: isRefusedAtLast,
    },
    connectionManager: {
      // The gate limits each address. These limits would also refuse members while a stranger floods this node.
      inboundConnectionThreshold: 1_000_000,
      maxIncomingPendingConnections: 1_000_000,
      maxConnections: 2_000,
      // The mesh limits its dials. Silent ports of ranges must not make those of members wait, or fail.
      maxParallelDials: 500,
      maxDialQueueLength: 5_000,
      inboundStreamProtocolNegotiationTimeout: negotiationMs,
      outboundStreamProtocolNegotiationTimeout: negotiationMs,
      dialTimeout: mesh.dialTimeoutMs,
      inboundUpgradeTimeout: MAX_PATIENCE * mesh.dialTimeoutMs,
      // The mesh reconnects by itself. libp2p's own queue gives up within 0.6 s or exhausts its memory.
      reconnectRetries: 0,
    },
    // By default, a peer expires after 6 hours of the wall clock, even if it is connected. Gossipsub then misses its
    // disconnect. `ForgottenPeers` cleans the store.
    peerStore: { maxPeerAge: Infinity, maxAddressAge: Infinity },
    // The tracker probes neighbours over one open stream. libp2p's monitor would open a new stream for each ping.
    connectionMonitor: { enabled: false },
    services: {
      identify: identify({ timeout: mesh.memberGraceMs, maxMessageSize: MAX_IDENTIFY_BYTES }),
      pubsub: gossipService(mesh.cluster, reports),
    },
  }
}
