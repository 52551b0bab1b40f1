import { gossipsub } from '@libp2p/gossipsub'
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { createRegistry, type Registry } from 'rollcall'
import { fromLibp2p, type FromLibp2pOptions } from 'rollcall/libp2p'

// Runs a registry on your own libp2p node. Use this if the node also needs your own protocols or special options.
// The libp2p defaults of most options below cause problems in a cluster, without any error message.
// These versions work together: libp2p 3, gossipsub 17, noise 17, yamux 8, tcp 11 and identify 4.

/** Does not start the node, so rollcall starts and stops it. If you start it yourself, you must also stop it. */
function createNode() {
  return createLibp2p({
    start: false,
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionManager: {
      // The default is 5 per second from one host. It would reset most dials of a cluster on one host.
      inboundConnectionThreshold: 10_000,
      maxIncomingPendingConnections: 200,
      maxConnections: 2_000,
      // The default is 10 s. That is too long, because rollcall itself dials again.
      dialTimeout: 4_000,
      inboundUpgradeTimeout: 3_000,
      // Rollcall reconnects itself. The queue of libp2p gives up within a second.
      reconnectRetries: 0,
    },
    // Closes the connection to a frozen peer after about 6 s instead of 12 s.
    connectionMonitor: { pingInterval: 3_000, pingTimeout: { minTimeout: 3_000, maxTimeout: 6_000 } },
    services: {
      identify: identify(),
      // If you use another name than `pubsub`, pass it as the option `pubsub` of fromLibp2p.
      pubsub: gossipsub({
        // A small mesh with flood publishing, for up to about 32 nodes: one hop and few duplicates.
        ...{ D: 3, Dlo: 2, Dhi: 4, Dout: 1, Dscore: 1, Dlazy: 3, floodPublish: true },
        // Disables scores against strangers. They would block all nodes if more than ten run on one host.
        scoreParams: { IPColocationFactorWeight: 0, behaviourPenaltyWeight: 0 },
        // The first node of a cluster has no peers yet.
        allowPublishToZeroTopicPeers: true,
        // Detects duplicates before the signature is verified, which takes 130 µs.
        fastMsgIdFn: ({ from, seqno }) =>
          Buffer.concat([from ?? new Uint8Array(), seqno ?? new Uint8Array()]).toString('latin1'),
        // Otherwise libp2p also tries to reconnect to peers of the mesh.
        tagMeshPeers: false,
        // Unlimited by default. A frozen peer can then use 150 MB within 8 s.
        maxOutboundBufferSize: 4 * 1024 * 1024,
        maxInboundDataLength: 16 * 1024 * 1024,
        // Unlimited by default. A malicious member could then use up the memory of this node.
        // The topic ends with the name of the cluster. Add the topics of your own protocols.
        allowedTopics: ['rollcall/rollcall/2'],
      }),
    },
  })
}

async function createRegistryOnOwnNode(name: string, options: FromLibp2pOptions = {}): Promise<Registry> {
  const node = await createNode()
  // `cluster`, `join` and similar options belong to the transport. All others belong to the registry.
  const transport = await fromLibp2p(node, options)
  return createRegistry({ name, transport, flush: 'eager' })
}

const provider = await createRegistryOnOwnNode('provider')
provider.register({ name: 'Billing', version: '1.0.0', address: 'http://127.0.0.1:8080' })

const consumer = await createRegistryOnOwnNode('consumer', { join: provider.nodes()[0]?.addresses ?? [] })
const billing = await consumer.waitFor('Billing', '1.0.0', { timeoutMs: 10_000 })
console.log(`${billing.name} ${billing.version} is on ${billing.nodeName}, at ${billing.address ?? ''}`)

await Promise.all([provider.close(), consumer.close()])
