import { RollcallError } from '../../../base/errors.ts'
import { privateKeyOf } from './internals/components.ts'
import type { PrivateKeyLike } from './keys.ts'
import type { Libp2pNode } from '../options.ts'
import type { IdentifyLike, NodeLike, PubsubLike } from './libp2p-node.ts'

const PACKAGES =
  'rollcall needs libp2p 3 with @libp2p/gossipsub 17, @libp2p/noise 17, @libp2p/yamux 8, @libp2p/tcp 11 and @libp2p/identify 4'

export interface CheckedStack {
  readonly node: NodeLike
  readonly pubsub: PubsubLike
  readonly identify: IdentifyLike
  /** The key of the node's id. */
  readonly privateKey: PrivateKeyLike
}

function mismatch(why: string): RollcallError {
  return new RollcallError('ROLLCALL_STACK_MISMATCH', why)
}

function has(thing: unknown, ...methods: readonly string[]): boolean {
  if (typeof thing !== 'object' || thing === null) return false
  return methods.every((method) => typeof (thing as Record<string, unknown>)[method] === 'function')
}

/**
 * Checks that the parts of a libp2p node work together. Parts for different versions of libp2p start and connect, but
 * deliver no messages and report no error. So this check is the only way to notice.
 *
 * Throws `ROLLCALL_STACK_MISMATCH` with the packages to install.
 *
 * @param service - name of the gossipsub service in `node.services`
 */
export function checkStack(node: Libp2pNode, service: string): CheckedStack {
  // Only libp2p 3 has `use`.
  if (!has(node, 'dial', 'use')) throw mismatch(`the first argument is not a node of libp2p 3; ${PACKAGES}`)
  const services = node.services as Record<string, unknown>
  const pubsub = services[service]
  // Gossipsub 14 names that list `multicodecs`.
  if (!has(pubsub, 'subscribe', 'publish', 'getSubscribers') || !('protocols' in (pubsub as object)))
    throw mismatch(`the node has no gossipsub for libp2p 3 under services.${service}; ${PACKAGES}`)
  const policy = (pubsub as PubsubLike).globalSignaturePolicy
  if (policy !== 'StrictSign') {
    throw mismatch(`gossipsub has globalSignaturePolicy ${policy}; rollcall needs 'StrictSign', the default`)
  }
  const identify = Object.values(services).find((candidate) => has(candidate, 'identify'))
  if (identify === undefined) throw mismatch(`the node has no identify service; ${PACKAGES}`)
  const privateKey = privateKeyOf(node as NodeLike)
  if (privateKey?.type !== 'Ed25519') throw mismatch('the node needs an Ed25519 key, the default of libp2p')
  return {
    node: node as NodeLike,
    pubsub: pubsub as PubsubLike,
    identify: identify as IdentifyLike,
    privateKey,
  }
}
