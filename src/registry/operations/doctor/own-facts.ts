import type { NodeId } from '../../../core/frame.ts'
import { describeFirstSync } from '../../../tracker/log/alone-warning.ts'
import type { SeedDiagnostics } from '../../../tracker/diagnostics/diagnostics.ts'
import type { Tracker } from '../../../tracker/tracker.ts'
import type { NodeInfo } from '../../../tracker/types.ts'
import type { ServiceEntry } from '../../definition/instance.ts'
import type { UnevenKeys } from '../../holds/uneven-keys.ts'
import type { ServiceIndex } from '../../state/service-index.ts'
import { hostOf, hostsIn, isLocalAddress, onOtherHosts } from '../../definition/local-addresses.ts'

/** What the asking node knows, and no view tells. */
export interface OwnFacts {
  /** The seeds of this node if it is alone. Otherwise empty. */
  readonly fruitlessSeeds: readonly SeedDiagnostics[]
  /** What was seen, if it is alone although it is connected. */
  readonly unfinishedSync: string | undefined
  readonly hasFailingDials: boolean
  readonly safeRollouts: boolean
  readonly nodesElsewhere: readonly NodeInfo[]
  /** Instances with a loopback or wildcard address. Empty if the whole cluster is on one host. */
  readonly localInstances: readonly ServiceEntry[]
  /** Instances with an address that their host has lost. */
  readonly strandedInstances: readonly ServiceEntry[]
  /** IP addresses that this node advertises, and that its host has lost. */
  readonly lostHosts: readonly string[]
  readonly unevenKeys: readonly UnevenKeys[]
  readonly instancesOf: (service: string, version: string) => readonly ServiceEntry[]
}

export const instancesOf = (index: ServiceIndex, service: string, version: string): ServiceEntry[] =>
  index.get(service)?.entries.filter(({ meta }) => meta.version === version) ?? []

/** Cost: proportional to all instances. */
export function ownFacts(
  tracker: Tracker,
  index: ServiceIndex,
  lost: ReadonlyMap<NodeId, readonly string[]>,
  safeRollouts: boolean,
): Omit<OwnFacts, 'unevenKeys'> {
  const { alone, seeds, dials } = tracker.diagnostics()
  const nodesElsewhere = onOtherHosts(tracker.nodes(), tracker.addresses)
  const localInstances: ServiceEntry[] = []
  const strandedInstances: ServiceEntry[] = []
  const unfinishedSync = alone ? describeFirstSync(tracker) : undefined
  const lostHosts = hostsIn(tracker.addresses).filter((host) => lost.get(tracker.id)?.includes(host) === true)
  for (const { entries } of nodesElsewhere.length + lost.size === 0 ? [] : index.records()) {
    for (const entry of entries) {
      const { address = '' } = entry.meta
      if (lost.get(entry.node)?.includes(hostOf(address)) === true) strandedInstances.push(entry)
      if (nodesElsewhere.length > 0 && isLocalAddress(address)) localInstances.push(entry)
    }
  }
  return {
    fruitlessSeeds: alone ? seeds : [],
    hasFailingDials: dials.length > 0,
    nodesElsewhere,
    localInstances,
    strandedInstances,
    lostHosts,
    instancesOf: (service, version) => instancesOf(index, service, version),
    unfinishedSync,
    safeRollouts,
  }
}
