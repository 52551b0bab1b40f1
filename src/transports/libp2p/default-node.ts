import { generateKeyPair } from '@libp2p/crypto/keys'
import { identify } from '@libp2p/identify'
import type { MultiaddrConnection } from '@libp2p/interface'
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
import { checkedYamux } from './stack/flood-check.ts'
import { gossipService } from './stack/gossip-service.ts'
import { withListeners } from './stack/internals/listeners.ts'
import type { PeerIdLike } from './stack/libp2p-node.ts'
import type { ResolvedMesh, ResolvedNode } from './options.ts'
import { MAX_TIMEOUT_FACTOR } from '../shared/settings.ts'
import { provideChannelUnref } from './stack/polyfill.ts'
import { SecretProtector } from './stack/pre-shared-key.ts'
import type { CheckedStack } from './stack/stack-check.ts'
import { ownOrigin, ownParts, type OwnOrigin, type OwnParts } from './origin/own-origin.ts'

/** Time for a peer to send its first bytes. A flooded peer may let the connection wait for a second. */
const MAX_NONCE_MS = 2_500
/** Released nodes, and those that a caller built, list all addresses of their host. This is room for about 2,500. */
const MAX_IDENTIFY_BYTES = 64 * 1024

/**
 * Builds the default libp2p node, not started: TCP with noise, yamux, identify and signed gossip.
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
  const stack: unknown = { node, ...node.services, privateKey: settings.privateKey }
  const origin = ownOrigin(stack as CheckedStack, mesh, parts)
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
  { access, reports, gate, questions, fallback, connectionSecrets, sockets }: OwnParts,
): Promise<Libp2pOptions> {
  const { identityFile } = options
  const listen = await Promise.all(options.listen.map(resolveListenAddress))
  const privateKey =
    identityFile === undefined ? await generateKeyPair('Ed25519') : await loadIdentity(identityFile)
  const self = peerIdFromPrivateKey(privateKey).toString()
  const isRefused = (peer: string): boolean => {
    // The own id passes even if `allow` does not list it. A node whose `join` has its own address must complete that
    // handshake to learn that the seed is itself.
    if (access.isAllowed(peer) || peer === self) return false
    reports.refused(peer, 'the option allow does not list this peer')
    return true
  }
  // `allow` and `secret` may have changed during the handshake.
  const isRefusedAtLast = (peer: PeerIdLike, connection: MultiaddrConnection): boolean =>
    isRefused(peer.toString()) || !connectionSecrets.admit(connection, peer.toString())
  // libp2p's 10 s to open a stream must not overrule the options for a slower network.
  const negotiationMs = Math.max(10_000, Math.ceil(mesh.memberGraceMs))
  const longestDialMs = Math.ceil(MAX_TIMEOUT_FACTOR * mesh.dialTimeoutMs)
  const nonceMs = Math.min(MAX_NONCE_MS, mesh.dialTimeoutMs / 2)
  const tcp = gate.transport({
    firstBytesMs: () => (access.secrets.length > 0 ? nonceMs : longestDialMs),
    takeMarked: sockets && ((socket) => sockets.take(socket)),
  })
  return {
    start: false,
    privateKey,
    addresses: { listen: listen.map(multiaddrOf), announce: mesh.advertise.flat() },
    transports: [
      withListeners(tcp, listen, (where, cause) => {
        if (mesh.advertise.length === 0) reports.unknownAddresses(where, cause)
      }),
    ],
    connectionEncrypters: [questions.encrypter()],
    streamMuxers: [checkedYamux],
    connectionProtector: () =>
      new SecretProtector({
        secretsFor: ({ direction, remoteAddr }) =>
          direction === 'inbound' ? access.secrets : fallback.next(remoteAddr),
        timeoutMs: nonceMs,
        onMismatch: ({ direction, remoteAddr }, reason) => {
          // A failed dial is reported by the mesh, with the address that was dialled.
          if (direction === 'inbound') reports.refused(remoteAddr.toString(), reason)
        },
        onSecret: (connection, secret) => connectionSecrets.record(connection, secret),
      }),
    connectionGater: {
      denyDialMultiaddr: () => false,
      denyInboundEncryptedConnection: (peer, connection) => {
        if (isRefused(peer.toString())) return true
        gate.authenticated(endpointOf(connection.remoteAddr.toString()))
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
      // The signal of each dial has its limit. By default, libp2p would end a slow one after 6 s.
      addressDialTimeout: longestDialMs,
      inboundUpgradeTimeout: longestDialMs,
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
