import { setTimeout } from 'node:timers/promises'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p, type Libp2p } from 'libp2p'
import { defaultNodeSettings } from '../../src/transports/libp2p/default-node.ts'
import { ownParts } from '../../src/transports/libp2p/origin/own-origin.ts'
import type { NodeLike, PubsubLike } from '../../src/transports/libp2p/stack/libp2p-node.ts'
import { topicOf } from '../../src/transports/libp2p/protocols.ts'
import { resolveMeshOptions, resolveNodeOptions } from '../../src/transports/libp2p/options.ts'
import { serve } from '../../test/processes/child-protocol.ts'
import { collectGarbage } from '../services.ts'

// The baseline for a rollcall node: the same libp2p node without a tracker, subscribed to the same topic.

const PROBE_PROTOCOL = '/probe'
/** The messages of an idle rollcall node with default options: their length, and the mean time between two. */
const PROBE = { bytes: 8, watchedMs: 800, othersMs: 6_000 }
const HEARTBEAT = { bytes: 122, periodMs: 15_000 }

const mesh = resolveMeshOptions({})
const topic = topicOf(mesh.cluster)
let node: (Libp2p & NodeLike) | undefined

const pubsubOf = ({ services }: NodeLike): PubsubLike => (services as { pubsub: PubsubLike }).pubsub

const commands = {
  async open() {
    const options = resolveNodeOptions({})
    const settings = await defaultNodeSettings(options, mesh, ownParts(options))
    node = await createLibp2p(settings)
    await node.handle(PROBE_PROTOCOL, (stream) =>
      stream.addEventListener('message', ({ data }) => stream.send(data)),
    )
    await node.start()
    pubsubOf(node).subscribe(topic)
    return { address: String(node.getMultiaddrs()[0]) }
  },

  async dial(address: string): Promise<void> {
    await node?.dial([multiaddr(address)], { signal: AbortSignal.timeout(60_000) })
  },

  /** Sends as many probes to a node as an idle rollcall node, which answers each of them. */
  async probe(address: string, isWatched: boolean): Promise<void> {
    const stream = await node?.dialProtocol(multiaddr(address), PROBE_PROTOCOL)
    if (stream === undefined) throw new Error('the node is not open')
    const sendLater = (): void =>
      void setTimeout(isWatched ? PROBE.watchedMs : PROBE.othersMs).then(
        () => stream.writeStatus === 'writable' && stream.send(new Uint8Array(PROBE.bytes)),
      )
    stream.addEventListener('message', sendLater)
    sendLater()
  },

  /** Sends as much gossip as an idle rollcall node. */
  beat(): void {
    const publish = (): void => {
      if (node !== undefined) void pubsubOf(node).publish(topic, new Uint8Array(HEARTBEAT.bytes), {})
    }
    void setTimeout(Math.random() * HEARTBEAT.periodMs).then(() => setInterval(publish, HEARTBEAT.periodMs))
  },

  connections: () => node?.getConnections().length ?? 0,

  collect(): void {
    collectGarbage()
  },
}

export type PlainLibp2pCommands = typeof commands

serve(commands)
