// Gossipsub does not tell whether its streams are open or empty, so these functions read its maps. Gossipsub 16.0.2 no longer
// uses a closed stream. But no version has a public way to ask, up to 17.1.1.
import type { Stream } from '@libp2p/interface'
import type { NodeId } from '../../../../core/frame.ts'
import type { GossipStream, OutboundLike, PubsubLike } from '../libp2p-node.ts'

const streamOf = (held: GossipStream): Stream => ('stream' in held ? held.stream : held)

function isOpen(held: GossipStream | undefined, side: 'readStatus' | 'writeStatus'): boolean {
  const stream = held && streamOf(held)
  return stream?.status === 'open' && stream[side] !== 'closed' && stream[side] !== 'closing'
}

/** Whether a stream is open, and holds data that has not left for its socket. */
export function holdsData({ rawStream, pushable }: OutboundLike): boolean {
  const isWaiting = (pushable?.readableLength ?? 0) > 0 || streamOf(rawStream).writableNeedsDrain
  return isWaiting && isOpen(rawStream, 'writeStatus')
}

export const hasUnsentData = ({ streamsOutbound }: PubsubLike): boolean =>
  [...(streamsOutbound?.values() ?? [])].some(holdsData)

export function isOutboundOpen({ peers, streamsOutbound }: PubsubLike, peer: NodeId): boolean {
  if (peers === undefined || streamsOutbound === undefined) return true
  return peers.has(peer) && isOpen(streamsOutbound.get(peer)?.rawStream, 'writeStatus')
}

export function isInboundOpen({ streamsInbound }: PubsubLike, peer: NodeId): boolean {
  return streamsInbound === undefined || isOpen(streamsInbound.get(peer)?.rawStream, 'readStatus')
}
