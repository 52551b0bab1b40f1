import type { ChannelPurpose } from '../../tracker/ports.ts'

/** Version of the protocol. Peers without a common version refuse each other: `ROLLCALL_PROTOCOL_MISMATCH`. */
const VERSION = 2

/** `socket`: the two nodes agree on a socket for messages. */
export type StreamPurpose = ChannelPurpose | 'socket'

/** The libp2p protocol of a purpose in a cluster. */
export const protocolOf = (cluster: string, purpose: StreamPurpose): string =>
  `/rollcall/${cluster}/${purpose}/${String(VERSION)}`

/** The gossip topic of a cluster. */
export const topicOf = (cluster: string): string => `rollcall/${cluster}/${String(VERSION)}`

/** The clusters that a peer with these protocols belongs to. */
export function clustersOf(protocols: readonly string[]): readonly string[] {
  const clusters = protocols.flatMap(
    (protocol) => /^\/rollcall\/([\p{L}\p{N}._-]{1,64})\/sync\/\d+$/u.exec(protocol)?.[1] ?? [],
  )
  return [...new Set(clusters)]
}
