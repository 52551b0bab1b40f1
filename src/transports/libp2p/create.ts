import { kindOf } from '../../base/this-host.ts'
import type { AccessOptions, Transport } from '../../tracker/ports.ts'
import { resolveListenAddress } from './addresses.ts'
import { refuseOpenBorrowedNode, refuseOpenNode } from './open-node.ts'
import { topicOf } from './protocols.ts'
import {
  checkStateFile,
  resolveMeshOptions,
  resolveNodeOptions,
  type FromLibp2pOptions,
  type Libp2pNode,
  type Libp2pTransportOptions,
  type ResolvedMesh,
  type ResolvedNode,
} from './options.ts'
import { borrowedOrigin } from './origin/borrowed-origin.ts'
import type { OwnOrigin } from './origin/own-origin.ts'
import { checkAllowedTopics } from './stack/internals/gossip-settings.ts'
import { warnOfMissingFields } from './stack/internals/missing-fields.ts'
import { refuseFrozenIntrinsics } from './stack/polyfill.ts'
import { checkStack } from './stack/stack-check.ts'
import { Libp2pTransport } from './transport.ts'

/** The default transport. */
export interface ReloadableTransport extends Transport {
  /**
   * Changes the options `secret` and `allow` of the running node. Options that are not given stay. Open connections stay
   * too, except to peers that `allow` does not list, and those whose secret is removed.
   * Throws `ROLLCALL_INVALID_OPTION`, and then changes nothing.
   */
  reload(changes: AccessOptions): void
}

class DefaultTransport extends Libp2pTransport implements ReloadableTransport {
  readonly reload: ReloadableTransport['reload']
  readonly isOnAllInterfaces: boolean
  readonly listenHosts: readonly string[]
  readonly hasRandomPort: boolean

  constructor(origin: OwnOrigin, options: ResolvedMesh, { listen }: ResolvedNode) {
    super(origin, options)
    this.isOnAllInterfaces = listen.some(({ host }) => kindOf(host) === 'unspecified')
    this.listenHosts = listen.map(({ host }) => host)
    this.hasRandomPort = listen.every(({ port }) => port === 0)
    this.reload = (changes) => {
      origin.reload(changes)
      this.disconnectForbidden()
    }
  }
}

/**
 * Creates the default transport. It builds its own libp2p node: TCP, encrypted and authenticated, with signed gossip.
 * To listen or advertise beyond loopback, it needs `secret`, `allow` or `allowAnyone`.
 *
 * Rejects with `ROLLCALL_INVALID_OPTION`, `ROLLCALL_INVALID_ADDRESS`, `ROLLCALL_IDENTITY_FILE` or `ROLLCALL_START_FAILED`.
 *
 * @example
 * ```ts
 * const transport = await libp2pTransport({ listen: '0.0.0.0:7400', join: 'node-1.example:7400', secret })
 * const registry = await createRegistry({ transport })
 * ```
 */
export async function libp2pTransport(options: Libp2pTransportOptions = {}): Promise<ReloadableTransport> {
  const mesh = resolveMeshOptions(options)
  const resolved = resolveNodeOptions(options)
  const nodeOptions = { ...resolved, listen: await Promise.all(resolved.listen.map(resolveListenAddress)) }
  refuseOpenNode(nodeOptions.listen, mesh, options)
  await checkStateFile(mesh, nodeOptions.identityFile)
  refuseFrozenIntrinsics()
  // Imported here, so that users of `fromLibp2p` never load this module.
  const { createDefaultNode } = await import('./default-node.ts')
  return new DefaultTransport(await createDefaultNode(nodeOptions, mesh), mesh, nodeOptions)
}

/**
 * Creates a transport on a node that you created, of libp2p 3 with @libp2p/gossipsub 17. If the node is not started, the
 * transport starts it and later stops it. Beyond loopback, the node needs a `connectionProtector`, or the option `allowAnyone`.
 *
 * You also choose the settings of the node. With more than ten nodes on one host, gossipsub needs at least
 * `scoreParams: { IPColocationFactorWeight: 0 }`. Otherwise it drops all messages without an error. The event `problem`
 * names missing limits against malicious members.
 *
 * Rejects with `ROLLCALL_INVALID_OPTION` or `ROLLCALL_INVALID_ADDRESS`, and with `ROLLCALL_STACK_MISMATCH` when the
 * parts of the node do not work together.
 *
 * @example
 * ```ts
 * const transport = await fromLibp2p(node, { join: 'node-1.example:7400' })
 * const registry = await createRegistry({ transport })
 * ```
 */
export async function fromLibp2p(node: Libp2pNode, options: FromLibp2pOptions = {}): Promise<Transport> {
  const mesh = resolveMeshOptions(options)
  const stack = checkStack(node, options.pubsub ?? 'pubsub')
  refuseOpenBorrowedNode(stack.node, mesh, options)
  checkAllowedTopics(stack.pubsub, topicOf(mesh.cluster))
  warnOfMissingFields(stack.pubsub)
  await checkStateFile(mesh)
  return new Libp2pTransport(borrowedOrigin(stack, mesh), mesh)
}
