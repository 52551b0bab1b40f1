import type { NodeId } from '../../core/frame.ts'
import { interfaceAddresses, kindOf } from '../../base/this-host.ts'
import type { Timer } from '../../base/time/clock.ts'
import type { Warning } from '../../tracker/log/repeated-warnings.ts'
import { NODE_TOPIC } from '../../tracker/membership/node-entry.ts'
import type { RegistryNode } from '../api/node.ts'
import type { Tracker } from '../../tracker/tracker.ts'
import type { Diff, NodeInfo } from '../../tracker/types.ts'
import { readEntry, SERVICE_TOPIC } from '../definition/instance.ts'
import { hostOf, hostsIn } from '../definition/local-addresses.ts'

/** Lost addresses that are remembered of one node. A host with IPv6 gets a new one every day. */
const MAX_LOST = 32
/** The system does not tell when an address goes, so it is asked this often. */
const CHECK_MS = { least: 1_500, most: 3_100 }

export const LOST_ADDRESS_ADVICE = {
  instance: 'Update the address, or listen on all interfaces and let register(spec, { server }) choose it',
  node: 'Restart the node with a present address in listen and advertise, or let it listen on all interfaces',
} as const

const lostAfter = (earlier: readonly string[], now: readonly string[]): string[] => {
  const present = new Set(now)
  return [...new Set(earlier)].filter((host) => !present.has(host) && kindOf(host) === 'normal')
}

/**
 * The IP addresses that hosts had, and have no longer. An address that a host never had proves nothing: it may belong to a
 * load balancer or to NAT. For other nodes, the evidence is what they advertise.
 */
export class LostAddresses {
  readonly #local: Pick<RegistryNode, 'tracker' | 'nodeInfo'>
  readonly #others = new Map<
    NodeId,
    Pick<NodeInfo, 'incarnation' | 'addresses'> & { readonly lost: readonly string[] }
  >()
  #interfaces: readonly string[] = interfaceAddresses()
  #lostHere: readonly string[] = []

  constructor(local: Pick<RegistryNode, 'tracker' | 'nodeInfo'>) {
    this.#local = local
  }

  /** Follows what the nodes advertise. Returns the end. */
  followNodes(): () => void {
    const { tracker, nodeInfo } = this.#local
    const onUp = ({ node }: { node: NodeInfo }): void => this.#note(node)
    const onPurged = ({ node }: { node: NodeInfo }): void => void this.#others.delete(node.id)
    const onDiff = ({ node, updates }: Diff): void => {
      if (!tracker.closed && updates.some(({ entry }) => entry.topic === NODE_TOPIC))
        this.#note(nodeInfo(node))
    }
    for (const node of tracker.nodes()) this.#note(node)
    tracker.on('node_up', onUp).on('node_purged', onPurged).on('diff', onDiff)
    return () => void tracker.off('node_up', onUp).off('node_purged', onPurged).off('diff', onDiff)
  }

  /** Those of this machine. */
  here(): readonly string[] {
    const now = interfaceAddresses()
    if (now.length === 0) return this.#lostHere
    this.#lostHere = lostAfter([...this.#lostHere.slice(-MAX_LOST), ...this.#interfaces], now)
    this.#interfaces = now
    return this.#lostHere
  }

  /** Only the nodes that have lost any. */
  byNode(): ReadonlyMap<NodeId, readonly string[]> {
    const others = [...this.#others].map(([id, { lost }]) => [id, lost] as const)
    return new Map(
      [...others, [this.#local.tracker.id, this.here()] as const].filter(([, lost]) => lost.length > 0),
    )
  }

  #note(node: NodeInfo | undefined): void {
    if (node === undefined || node.self) {
      this.here()
      return
    }
    const { id, incarnation, addresses } = node
    const last = this.#others.get(id)
    // Addresses are compared only within one incarnation. A node that has restarted may advertise others because its
    // options have changed, although its host has lost none.
    const earlier =
      last !== undefined && last.incarnation === incarnation ? [...last.lost, ...hostsIn(last.addresses)] : []
    this.#others.set(id, {
      incarnation,
      addresses,
      lost: lostAfter(earlier, hostsIn(addresses)).slice(-MAX_LOST),
    })
  }
}

/** Warns while this node or one of its instances has an address that this machine has lost. Returns the end. */
export function warnOfLostAddresses(
  local: Pick<RegistryNode, 'tracker' | 'nodeInfo' | 'clock' | 'ticks'>,
  warn: (warning: Warning) => void,
): () => void {
  const { tracker, clock, ticks } = local
  const addresses = new LostAddresses(local)
  /** The number of checks in a row that found each fault. */
  let faults = new Map<string, number>()
  const check = (): void => {
    if (tracker.closed) return
    timer = wait()
    faults = new Map(
      describeUses(tracker, addresses.here()).map((text) => [text, (faults.get(text) ?? 0) + 1]),
    )
    // The warning waits for the second check. An address that the registry has chosen follows the host by itself, and
    // may not have moved yet at the first.
    for (const [text, checks] of faults)
      if (checks === 2)
        warn({ kind: 'lost_address', where: text, text: () => text, goesOn: () => faults.has(text) })
  }
  const wait = (): Timer =>
    ticks.within(CHECK_MS.least, CHECK_MS.most, check) ?? clock.setTimer(check, CHECK_MS.most)
  let timer = wait()
  return () => timer.cancel()
}

function describeUses(tracker: Tracker, lost: readonly string[]): string[] {
  if (lost.length === 0) return []
  const uses = hostsIn(tracker.addresses)
    .filter((host) => lost.includes(host))
    .map(
      (host) => `this node advertises ${host}, which this machine no longer has. ${LOST_ADDRESS_ADVICE.node}`,
    )
  for (const entry of tracker.list(SERVICE_TOPIC)) {
    const service = entry.node === tracker.id ? readEntry(entry) : undefined
    const address = typeof service === 'object' ? service.meta.address : undefined
    if (address !== undefined && lost.includes(hostOf(address)))
      uses.push(
        `${JSON.stringify(entry.key)} has the address ${address}, which this machine no longer has. ${LOST_ADDRESS_ADVICE.instance}`,
      )
  }
  return uses
}
