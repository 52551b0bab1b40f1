// libp2p gives its components only to services, and none can be added to a node that the caller built. So these functions read
// the field `components`. No version ends that, up to libp2p 3.6.2.
import type { PrivateKeyLike } from '../keys.ts'
import type { NodeLike } from '../libp2p-node.ts'

/** The key of the node's id, which signs its heads. */
export const privateKeyOf = (node: NodeLike): PrivateKeyLike | undefined => node.components?.privateKey

/** Where the node listens. `getMultiaddrs` has only what it announces. */
export const listenAddressesOf = (node: NodeLike): readonly { toString(): string }[] =>
  node.components?.transportManager?.getAddrs?.() ?? []

/** The addresses in the options of the node: where it will listen, and what it will announce. Known before its start. */
export function configuredAddressesOf({ components }: NodeLike): readonly { toString(): string }[] {
  const manager = components?.addressManager
  const lists = [
    manager?.getListenAddrs?.(),
    manager?.getAnnounceAddrs?.(),
    manager?.getAppendAnnounceAddrs?.(),
  ]
  return lists.flatMap((list) => list ?? [])
}

/** Whether the node has the option `connectionProtector`. */
export const hasProtector = (node: NodeLike): boolean => node.components?.connectionProtector !== undefined

/** Closing the listener makes libp2p schedule an address update, which would keep the process alive for a second. */
export function cancelAddressUpdate(node: NodeLike): void {
  node.components?.addressManager?._updatePeerStoreAddresses?.stop?.()
}
