import { createRegistry } from '../../src/index.ts'
import type { MeshOptions, Profile, Registry, TrackerOptions, Transport } from '../../src/index.ts'
import { loadIdentity } from '../../src/transports/libp2p/storage/identity-file.ts'
import { fromLibp2p, libp2pTransport } from '../../src/transports/libp2p/index.ts'
import { swarmKey } from '../../src/transports/libp2p/stack/swarm-key.ts'

/** The default libp2p node, or one that a user has built for `fromLibp2p`. */
export type Stack = 'default' | 'borrowed'

/** Settings of a node, as plain data. */
export interface Setup {
  readonly stack: Stack
  readonly name: string
  /** Multiaddr. Default: a free port of the loopback interface. */
  readonly listen?: string
  readonly join?: readonly string[]
  /** Ids of the peers whose connections it accepts. It still learns about all others from them. Default: all. */
  readonly allow?: readonly string[]
  readonly identityFile?: string
  readonly profile?: Profile
  /** The pre-shared key of the cluster. */
  readonly secret?: string
  readonly mesh?: Omit<MeshOptions, 'join'>
  readonly tracker?: Omit<TrackerOptions, 'transport' | 'clock' | 'random' | 'name'>
  /** Only for the default node: creates the transport itself, so that a test can ask for its neighbours. */
  readonly ownTransport?: boolean
}

export interface Node {
  readonly registry: Registry
  /** Undefined if the registry has created it. */
  readonly transport: Transport | undefined
}

/** @param tap - wraps the transport, unless the registry creates it */
export async function openNode(setup: Setup, tap: (transport: Transport) => Transport): Promise<Node> {
  const {
    stack,
    name,
    listen = ANY_PORT,
    join = [],
    allow,
    identityFile,
    profile,
    secret,
    mesh,
    tracker,
    ownTransport,
  } = setup
  const network = {
    ...mesh,
    // Only the networks of the test reach these nodes.
    allowAnyone: true,
    listen,
    join,
    ...(allow === undefined ? {} : { allow }),
    ...(identityFile === undefined ? {} : { identityFile }),
    ...(secret === undefined ? {} : { secret }),
  }
  const options = { name, logger: false as const, ...tracker }
  if (stack === 'default' && ownTransport !== true) {
    return { registry: await createRegistry({ profile, ...options, ...network }), transport: undefined }
  }
  const transport =
    stack === 'default'
      ? Object.assign(await libp2pTransport(network), { allows: () => true })
      : await fromLibp2p(await createUserNode({ ...network, refuses: strangersTo(allow) }), {
          ...mesh,
          allowAnyone: true,
          join,
        })
  return { registry: await createRegistry({ ...options, transport: tap(transport) }), transport }
}

export const ANY_PORT = '/ip4/127.0.0.1/tcp/0'

const strangersTo =
  (allow: readonly string[] | undefined) =>
  (peer: string): boolean =>
    allow !== undefined && !allow.includes(peer)

/** A libp2p node, built as users do. It has the same settings as the nodes that rollcall creates. */
export async function createUserNode({
  listen = ANY_PORT,
  identityFile,
  secret,
  refuses,
  cluster = 'rollcall',
  muxer = {},
}: Pick<Setup, 'listen' | 'identityFile' | 'secret'> & {
  readonly cluster?: string
  /** Whether it refuses a peer. */
  readonly refuses: (peer: string) => boolean
  readonly muxer?: { readonly keepAliveInterval?: number }
}) {
  const { createLibp2p, gossipsub, identify, noise, preSharedKey, tcp, yamux } = await import('./libp2p.ts')
  const isStranger = (peer: { toString(): string }): boolean => refuses(peer.toString())
  const privateKey = identityFile === undefined ? undefined : await loadIdentity(identityFile)
  return createLibp2p({
    start: false,
    ...(privateKey === undefined ? {} : { privateKey }),
    addresses: { listen: [listen] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux(muxer)],
    ...(secret === undefined ? {} : { connectionProtector: preSharedKey({ psk: swarmKey(secret) }) }),
    connectionGater: {
      denyDialMultiaddr: () => false,
      denyInboundEncryptedConnection: isStranger,
      denyOutboundEncryptedConnection: isStranger,
    },
    connectionManager: {
      inboundConnectionThreshold: 10_000,
      maxIncomingPendingConnections: 200,
      dialTimeout: 5_000,
      inboundUpgradeTimeout: 5_000,
      reconnectRetries: 0,
    },
    connectionMonitor: { enabled: false },
    services: {
      identify: identify(),
      pubsub: gossipsub({
        ...{ D: 3, Dlo: 2, Dhi: 4, Dout: 1, Dscore: 1, Dlazy: 3, floodPublish: true },
        allowPublishToZeroTopicPeers: true,
        scoreParams: { IPColocationFactorWeight: 0, behaviourPenaltyWeight: 0 },
        allowedTopics: [`rollcall/${cluster}/2`],
        tagMeshPeers: false,
      }),
    },
  })
}
