import { generateKeyPair } from '@libp2p/crypto/keys'
import type { PrivateKey } from '@libp2p/interface'
import { gossipsub, type GossipsubOpts } from '@libp2p/gossipsub'
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import type { NodeId } from '../../../src/core/frame.ts'
import type { RollcallError } from '../../../src/base/errors.ts'
import type { Channel, ChannelPurpose, Transport, TransportEvents } from '../../../src/tracker/ports.ts'
import { createDefaultNode } from '../../../src/transports/libp2p/default-node.ts'
import { startStopwatch } from '../../support/stopwatch.ts'
import type { NodeLike, PubsubLike } from '../../../src/transports/libp2p/stack/libp2p-node.ts'
import {
  resolveMeshOptions,
  resolveNodeOptions,
  type FromLibp2pOptions,
  type Libp2pTransportOptions,
} from '../../../src/transports/libp2p/options.ts'
import { fromLibp2p } from '../../../src/transports/libp2p/index.ts'
import { Libp2pTransport } from '../../../src/transports/libp2p/transport.ts'
import { CLUSTER } from '../../support/cluster-name.ts'

/** A transport and the libp2p node below it, which tests break. */
export interface TestTransport {
  readonly transport: Transport
  readonly node: NodeLike
}

/** The default transport, with access to its node. */
export async function createDefault(options: Libp2pTransportOptions = {}): Promise<TestTransport> {
  const mesh = resolveMeshOptions({ cluster: CLUSTER, ...options })
  const origin = await createDefaultNode(resolveNodeOptions(options), mesh)
  return { transport: new Libp2pTransport(origin, mesh), node: origin.stack.node }
}

export const SMALL_GOSSIP: Partial<GossipsubOpts> = {
  D: 3,
  Dlo: 2,
  Dhi: 4,
  Dout: 1,
  Dscore: 1,
  Dlazy: 3,
  allowPublishToZeroTopicPeers: true,
  scoreParams: { IPColocationFactorWeight: 0, behaviourPenaltyWeight: 0 },
}

/** A libp2p node, as a user would build it. */
export async function createUserNode(
  privateKey?: PrivateKey,
  clusters = ['rollcall', CLUSTER, `${CLUSTER}-other`],
) {
  return createLibp2p({
    start: false,
    privateKey: privateKey ?? (await generateKeyPair('Ed25519')),
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionManager: { inboundConnectionThreshold: 10_000 },
    services: {
      identify: identify(),
      pubsub: gossipsub({
        ...SMALL_GOSSIP,
        allowedTopics: clusters.map((cluster) => `rollcall/${cluster}/2`),
      }),
    },
  })
}

export async function createBorrowed(
  options: FromLibp2pOptions = {},
  key?: PrivateKey,
): Promise<TestTransport> {
  const node = await createUserNode(key, [options.cluster ?? CLUSTER])
  const transport = await fromLibp2p(node, { cluster: CLUSTER, ...options })
  return { transport, node: node as unknown as NodeLike }
}

export function pubsubOf(node: NodeLike): PubsubLike {
  return (node.services as { pubsub: PubsubLike }).pubsub
}

/** Resets every connection between two nodes. */
export function resetConnections(a: NodeLike, b: NodeLike): void {
  for (const connection of a.getConnections()) {
    if (connection.remotePeer.toString() === b.peerId.toString()) connection.abort(new Error('reset'))
  }
}

/** Simulates kill -9 inside this process: connections are reset, and the port is closed. */
export async function crash(node: NodeLike): Promise<void> {
  Object.assign(node, { dial: () => Promise.reject(new Error('dead')) })
  for (const connection of node.getConnections()) connection.abort(new Error('killed'))
  await node.stop()
}

/** Records the events of a transport. */
export class Recorder implements TransportEvents {
  readonly messages: { readonly author: NodeId; readonly via: NodeId; readonly text: string }[] = []
  readonly links: string[] = []
  readonly deaths: NodeId[] = []
  readonly problems: { readonly where: string; readonly error: RollcallError }[] = []
  readonly channels: { readonly peer: NodeId; readonly channel: Channel }[] = []
  onDead: () => void = () => undefined
  onConnected: (peer: NodeId) => void = () => undefined

  gossip(author: NodeId, via: NodeId, message: Uint8Array): boolean {
    this.messages.push({ author, via, text: new TextDecoder().decode(message) })
    return true
  }

  notSubscribed(): Promise<void> {
    return Promise.resolve()
  }

  channelOpened(peer: NodeId, _purpose: ChannelPurpose, channel: Channel): void {
    this.channels.push({ peer, channel })
  }

  connected(peer: NodeId): void {
    this.links.push(`+${peer}`)
    this.onConnected(peer)
  }

  disconnected(peer: NodeId): void {
    this.links.push(`-${peer}`)
  }

  unreachable(): void {
    return undefined
  }

  dead(peer: NodeId): void {
    this.deaths.push(peer)
    this.onDead()
  }

  problem(where: string, error: RollcallError): void {
    this.problems.push({ where, error })
  }

  codes(): string[] {
    return this.problems.map(({ error }) => error.code)
  }
}

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

export const delay = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))

export async function until(
  what: string,
  condition: () => boolean | Promise<boolean>,
  deadlineMs = 30_000,
): Promise<void> {
  const elapsedMs = startStopwatch()
  while (!(await condition())) {
    if (elapsedMs() > deadlineMs) throw new Error(`not within ${deadlineMs} ms: ${what}`)
    await delay(2)
  }
}
