import { createLibp2p } from 'libp2p'
import { MAX_TIMER_MS } from '../../src/base/validation.ts'
import { createRegistry } from '../../src/index.ts'
import type { Registry, Transport } from '../../src/index.ts'
import { defaultNodeSettings } from '../../src/transports/libp2p/default-node.ts'
import { fromLibp2p } from '../../src/transports/libp2p/index.ts'
import type { NodeLike } from '../../src/transports/libp2p/stack/libp2p-node.ts'
import { resolveMeshOptions, resolveNodeOptions } from '../../src/transports/libp2p/options.ts'
import { ownOrigin, ownParts } from '../../src/transports/libp2p/origin/own-origin.ts'
import { checkStack, type CheckedStack } from '../../src/transports/libp2p/stack/stack-check.ts'
import { Libp2pTransport } from '../../src/transports/libp2p/transport.ts'
import { ANY_PORT, createUserNode, type Setup } from '../processes/node.ts'

/** A node whose connections can be counted, dropped and cut. */
export interface OpenNode {
  readonly registry: Registry
  readonly transport: Transport
  readonly libp2p: NodeLike
}

/**
 * Opens a node as users do, with the default libp2p node or one for `fromLibp2p`. Only the connection gater and the
 * keep-alive pings are special.
 *
 * @param cut - ids of peers that are on the other side of a split
 * @param tap - gets the transport before it starts
 */
export async function openNode(
  setup: Setup,
  cut: ReadonlySet<string>,
  tap: (transport: Transport) => void,
): Promise<OpenNode> {
  const { name, tracker } = setup
  const { libp2p, transport } = await (setup.stack === 'default'
    ? ownNode(setup, cut)
    : borrowedNode(setup, cut))
  tap(transport)
  // The log keeps a timer for each warning for over ten minutes, which would look like a leak.
  return { registry: await createRegistry({ name, logger: false, ...tracker, transport }), transport, libp2p }
}

type Parts = Omit<OpenNode, 'registry'>

async function ownNode(setup: Setup, cut: ReadonlySet<string>): Promise<Parts> {
  const { listen = ANY_PORT, join = [], identityFile } = setup
  const options = { ...setup.mesh, join, listen, ...(identityFile === undefined ? {} : { identityFile }) }
  const mesh = resolveMeshOptions(options)
  const nodeOptions = resolveNodeOptions(options)
  const parts = ownParts(nodeOptions)
  const settings = await defaultNodeSettings(nodeOptions, mesh, parts)
  const libp2p = await createLibp2p({
    ...settings,
    connectionGater: {
      denyDialMultiaddr: () => false,
      denyInboundEncryptedConnection: (peer) => cut.has(peer.toString()),
      denyOutboundEncryptedConnection: (peer) => cut.has(peer.toString()),
    },
  })
  const stack = {
    node: libp2p,
    ...libp2p.services,
    privateKey: settings.privateKey,
  } as unknown as CheckedStack
  return {
    libp2p: stack.node,
    transport: new Libp2pTransport(ownOrigin(stack, mesh, parts), mesh),
  }
}

async function borrowedNode(setup: Setup, cut: ReadonlySet<string>): Promise<Parts> {
  const { listen = ANY_PORT, join = [], identityFile, mesh } = setup
  const libp2p = await createUserNode({
    listen,
    ...(mesh?.cluster !== undefined && { cluster: mesh.cluster }),
    refuses: (peer) => cut.has(peer),
    // While a keep-alive ping waits for its answer, yamux 8 has no timer for that connection. If the leak check took its
    // first count then, the usual number of timers would look like growth. So it pings only when the connection opens.
    muxer: { keepAliveInterval: MAX_TIMER_MS },
    ...(identityFile === undefined ? {} : { identityFile }),
  })
  return {
    libp2p: checkStack(libp2p, 'pubsub').node,
    transport: await fromLibp2p(libp2p, { ...mesh, join }),
  }
}
