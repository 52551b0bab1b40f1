// The type of gossipsub has no way to read or change its options after the start. No version ends that, up to 17.1.1.
import { RollcallError } from '../../../../base/errors.ts'
import { queueMicrotask } from '../../../../base/timers.ts'
import { FORWARDERS } from '../../../shared/settings.ts'
import type { PubsubLike } from '../libp2p-node.ts'

/** Adapts gossipsub to the size of the cluster. It reads these options at each heartbeat, once per second. */
export function adaptToSize({ opts }: PubsubLike, isLarge: boolean): void {
  if (opts !== undefined) Object.assign(opts, FORWARDERS[isLarge ? 'large' : 'small'])
}

/**
 * Call it in the event `gossipsub:message`, after which gossipsub forwards the message to its mesh and its direct peers.
 * They are direct only for that moment, because gossipsub keeps such peers out of the mesh, and dials them.
 */
export function forwardNextToAll(pubsub: PubsubLike, topic: string): void {
  const { direct } = pubsub
  if (direct === undefined) return
  const added = pubsub
    .getSubscribers(topic)
    .map(String)
    .filter((peer) => !direct.has(peer))
  for (const peer of added) direct.add(peer)
  queueMicrotask(() => added.forEach((peer) => direct.delete(peer)))
}

/** Whether a publisher sends to all its neighbours. */
export const isFlooding = ({ opts }: PubsubLike): boolean => opts?.floodPublish === true

/**
 * Checks that gossipsub accepts the topic of the cluster. Otherwise it drops all gossip without an error.
 * Throws `ROLLCALL_STACK_MISMATCH`.
 */
export function checkAllowedTopics({ allowedTopics }: PubsubLike, topic: string): void {
  if (allowedTopics === undefined || allowedTopics === null || allowedTopics.has(topic)) return
  throw new RollcallError(
    'ROLLCALL_STACK_MISMATCH',
    `gossipsub does not accept the topic of this cluster: add '${topic}' to its option allowedTopics`,
  )
}

/** The option that a gossipsub of the caller needs, because it stores the messages of every topic. Undefined if it has it. */
export const missingLimits = ({ allowedTopics }: PubsubLike, topic: string): string | undefined =>
  allowedTopics === undefined || allowedTopics === null
    ? `allowedTopics with '${topic}' and your own topics`
    : undefined
