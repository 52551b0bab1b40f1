import { RollcallError } from '../../../base/errors.ts'
import { privateKeyOf } from './internals/components.ts'
import type { PrivateKeyLike } from './keys.ts'
import type { IdentifyLike, Libp2pNode, NodeLike, PubsubLike, MajorVersion } from './libp2p-node.ts'

/** Package versions that work together, for error messages. */
const MATCHING_PACKAGES = {
  2: 'libp2p 2 needs @chainsafe/libp2p-gossipsub 14, @chainsafe/libp2p-noise 16, @chainsafe/libp2p-yamux 7, @libp2p/tcp 10 and @libp2p/identify 3',
  3: 'libp2p 3 needs @libp2p/gossipsub 17, @libp2p/noise 17, @libp2p/yamux 8, @libp2p/tcp 11 and @libp2p/identify 4',
} as const satisfies Record<MajorVersion, string>

export interface CheckedStack {
  readonly node: NodeLike
  readonly major: MajorVersion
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

const NODE_METHODS = [
  'start',
  'stop',
  'getMultiaddrs',
  'getConnections',
  'dial',
  'handle',
  'unhandle',
  'addEventListener',
]

/** Only libp2p 3 has stream middleware. */
function majorOf(node: Libp2pNode): MajorVersion {
  return has(node, 'use', 'unuse') ? 3 : 2
}

/** Gossipsub 14 lists its protocols as `multicodecs`, gossipsub 17 as `protocols`. */
function majorOfPubsub(pubsub: object): MajorVersion | undefined {
  if ('multicodecs' in pubsub) return 2
  return 'protocols' in pubsub ? 3 : undefined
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
  if (!has(node, ...NODE_METHODS)) throw mismatch('the first argument is not a libp2p node (libp2p 2 or 3)')
  const major = majorOf(node)
  const services = node.services as Record<string, unknown>
  const pubsub = services[service]
  if (!has(pubsub, 'subscribe', 'publish', 'getSubscribers', 'addEventListener')) {
    throw mismatch(`the node has no gossipsub under services.${service}; ${MATCHING_PACKAGES[major]}`)
  }
  const pubsubMajor = majorOfPubsub(pubsub as object)
  if (pubsubMajor !== major) {
    const other =
      pubsubMajor === undefined ? 'an unknown pubsub' : `a gossipsub for libp2p ${String(pubsubMajor)}`
    throw mismatch(
      `the node is libp2p ${String(major)} with ${other} under services.${service}; ${MATCHING_PACKAGES[major]}`,
    )
  }
  const policy = (pubsub as PubsubLike).globalSignaturePolicy
  if (policy !== 'StrictSign') {
    throw mismatch(`gossipsub has globalSignaturePolicy ${policy}; rollcall needs 'StrictSign', the default`)
  }
  const identify = Object.values(services).find((candidate) => has(candidate, 'identify'))
  if (identify === undefined) throw mismatch(`the node has no identify service; ${MATCHING_PACKAGES[major]}`)
  const privateKey = privateKeyOf(node as NodeLike)
  if (privateKey?.type !== 'Ed25519') throw mismatch('the node needs an Ed25519 key, the default of libp2p')
  return {
    node: node as NodeLike,
    major,
    pubsub: pubsub as PubsubLike,
    identify: identify as IdentifyLike,
    privateKey,
  }
}
