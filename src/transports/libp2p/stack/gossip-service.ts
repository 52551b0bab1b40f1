import { gossipsub, type GossipsubOpts } from '@chainsafe/libp2p-gossipsub'
import { FORWARDERS, GOSSIP } from '../../shared/settings.ts'
import { topicOf } from '../protocols.ts'
import type { ProblemReports } from '../problem-reports.ts'
import { oldComponents, type Components } from './gossip-adapter.ts'
import { limitControl } from './internals/control-limit.ts'
import { openStreamsInParallel } from './internals/outbound-streams.ts'

type GossipService = (components: Components) => ReturnType<ReturnType<typeof gossipsub>>

/**
 * The most parts of one RPC. A healthy node sends one subscription, and at most 5,000 messages or message ids, because
 * gossipsub asks for no more at once. A node that the caller created may also subscribe to topics of its own.
 */
const DECODE_LIMITS: NonNullable<GossipsubOpts['decodeRpcLimits']> = {
  maxSubscriptions: 1_000,
  maxMessages: 5_000,
  maxIhaveMessageIDs: 5_000,
  maxIwantMessageIDs: 5_000,
  maxIdontwantMessageIDs: 5_000,
  maxControlMessages: 5_000,
  maxPeerInfos: 16,
}

/** The gossipsub service of the default node, for one cluster. */
export function gossipService(cluster: string, reports: ProblemReports): GossipService {
  const create = gossipsub({
    ...FORWARDERS.small,
    ...GOSSIP,
    Dscore: 1,
    // A publisher sends to all its neighbours, of which it has few.
    floodPublish: true,
    // Tells neighbours of each message once, and not three times. The next beat also shows who missed one.
    mcacheGossip: 1,
    // Neighbours often hear a message at the same time. Then it is too late to tell them not to forward it.
    idontwantMinDataSize: 64 * 1024,
    emitSelf: false,
    fallbackToFloodsub: false,
    // The first node of a cluster publishes before it has any neighbour.
    allowPublishToZeroTopicPeers: true,
    // Finds duplicates before their signature is verified, which takes 130 µs each.
    fastMsgIdFn: ({ from, seqno }) =>
      `${Buffer.from(from ?? []).toString('latin1')}${Buffer.from(seqno ?? []).toString('latin1')}`,
    // The tracker decides which nodes are healthy. Scores would mute nodes that share a host or lack CPU time.
    scoreParams: { IPColocationFactorWeight: 0, behaviourPenaltyWeight: 0, decayInterval: 60_000 },
    // No peer exchange: the mesh decides whom this node dials.
    scoreThresholds: { acceptPXThreshold: Infinity },
    // The mesh reconnects by itself. Tags would make libp2p's reconnect queue dial as well.
    tagMeshPeers: false,
    // The most memory that one frozen peer can cost. Without a limit it was 150 MB in 8 s (measured).
    maxOutboundBufferSize: 4 * 1024 * 1024,
    // Above the default of 4 MiB, because one answer to IWANT may carry many messages of the largest size. An RPC
    // above the limit would end gossip between the two nodes.
    maxInboundDataLength: 16 * 1024 * 1024,
    // Gossipsub keeps every topic that any peer names, also after the peer has gone (CVE-2026-46679).
    allowedTopics: [topicOf(cluster)],
    decodeRpcLimits: DECODE_LIMITS,
  })
  return (components) => {
    const service = create(oldComponents(components))
    openStreamsInParallel(service)
    limitControl(service, (peer) => {
      const reason = 'dropped gossip of a peer that sends far more control data than a healthy node'
      reports.refused(peer, reason, 'ROLLCALL_FRAME_LIMIT')
    })
    return service
  }
}
