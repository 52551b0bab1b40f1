import { listenAddressesOf } from '../stack/internals/components.ts'
import type { ResolvedMesh } from '../options.ts'
import type { NodeLike } from '../stack/libp2p-node.ts'
import { advertisable, endpointOf, withoutPeerId } from '../addresses.ts'

/** A part of the service that the default node has. */
export interface Announcer {
  /** The addresses to announce, if they are not those that libp2p chooses. */
  readonly announced?: () => readonly { toString(): string }[]
}

type Read = (node: NodeLike) => readonly string[]

/**
 * libp2p asks the system for the addresses of a node that listens on all interfaces. That throws, for example when the
 * process has no free file descriptor. Then the last answer holds.
 */
function orLast(read: (node: NodeLike) => readonly { toString(): string }[]): Read {
  const answers = new WeakMap<NodeLike, readonly string[]>()
  return (node) => {
    try {
      const addresses = read(node).map((address) => withoutPeerId(address.toString()))
      answers.set(node, addresses)
      return addresses
    } catch {
      return answers.get(node) ?? []
    }
  }
}

/** The multiaddrs that a node announces, without its id. By default, it announces where it listens. Never throws. */
export const announcedBy: Read = orLast((node) => {
  const { rollcall } = node.services as { readonly rollcall?: Announcer }
  return rollcall?.announced?.() ?? node.getMultiaddrs()
})

/** The multiaddrs at which a node listens, also if it announces others. Never throws. */
export const listenedAtBy: Read = orLast(listenAddressesOf)

/** The multiaddrs at which other nodes can dial a node. Never throws. */
export function advertisedBy(node: NodeLike, { advertise }: ResolvedMesh): readonly string[] {
  if (advertise.length === 0) return advertisable(announcedBy(node))
  return advertise.flatMap((range) => {
    if (range.length === 1) return range
    const taken = new Set(listenedAtBy(node).map((address) => endpointOf(address)?.port))
    return range.filter((address) => taken.has(endpointOf(address)?.port))
  })
}
