import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { NODE_TOPIC } from '../../tracker/membership/node-entry.ts'
import type { RegistryNode } from '../api/node.ts'
import type { Diff, NodeInfo, TrackerEvents } from '../../tracker/types.ts'
import { readEntry, SERVICE_TOPIC } from '../definition/instance.ts'
import { isLocalAddress, LOCAL_ADDRESS_ADVICE, onOtherHosts } from '../definition/local-addresses.ts'
import { nameOf } from './words.ts'
import type { Warning } from '../../tracker/log/repeated-warnings.ts'

/** Warns of own instances with a loopback or wildcard address, as soon as a node on another host is up. Returns the end. */
export function warnOfLocalAddresses(
  { tracker, nodeInfo }: Pick<RegistryNode, 'tracker' | 'nodeInfo'>,
  warn: (warning: Warning) => void,
): () => void {
  /** By ref. */
  const instances = new Map<
    number,
    { readonly name: string; readonly address: string; isReported: boolean }
  >()
  const elsewhere = (nodes: readonly NodeInfo[]): NodeInfo[] => onOtherHosts(nodes, tracker.addresses)

  const report = (refs: readonly number[], nodes: readonly NodeInfo[]): void => {
    const [other] = refs.length === 0 ? [] : elsewhere(nodes)
    if (other === undefined) return
    for (const ref of refs) {
      const instance = instances.get(ref)
      if (instance === undefined) continue
      const { name, address } = instance
      instance.isReported = true
      warn({
        kind: 'local_address',
        where: name,
        text: () =>
          `${JSON.stringify(name)} has the address ${address}, which a caller on another host, such as ${nameOf(other)}, cannot use. ${LOCAL_ADDRESS_ADVICE}`,
        goesOn: () => instances.get(ref) === instance && elsewhere(tracker.nodes()).length > 0,
      })
    }
  }
  /** Returns whether the entry has a local address that it did not have before. */
  const remember = (entry: Entry<Json>): boolean => {
    const service = entry.topic === SERVICE_TOPIC ? readEntry(entry) : undefined
    const address = typeof service === 'object' ? service.meta.address : undefined
    if (address === instances.get(entry.ref)?.address) return false
    instances.delete(entry.ref)
    if (isLocalAddress(address)) instances.set(entry.ref, { name: entry.key, address, isReported: false })
    return instances.has(entry.ref)
  }
  const reportAll = (node: NodeInfo | undefined): void => {
    const refs = [...instances].flatMap(([ref, { isReported }]) => (isReported ? [] : [ref]))
    if (node !== undefined) report(refs, [node])
  }
  const onDiff = ({ node, joins, leaves, updates }: Diff): void => {
    if (node === tracker.id) {
      for (const { ref } of leaves) instances.delete(ref)
      const added = [...joins, ...updates.map(({ entry }) => entry)].filter(remember).map(({ ref }) => ref)
      if (added.length > 0) report(added, tracker.nodes())
    } else if (instances.size > 0 && updates.some(({ entry }) => entry.topic === NODE_TOPIC)) {
      // Another node has changed its `$node` entry. Its new addresses may show that it is on another host.
      reportAll(nodeInfo(node))
    }
  }
  const onUp = ({ node }: TrackerEvents['node_up'][0]): void => reportAll(node)
  tracker.on('diff', onDiff).on('node_up', onUp)
  return () => void tracker.off('diff', onDiff).off('node_up', onUp)
}
