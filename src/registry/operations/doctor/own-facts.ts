import type { SeedDiagnostics } from '../../../tracker/diagnostics/diagnostics.ts'
import type { Tracker } from '../../../tracker/tracker.ts'
import type { NodeInfo } from '../../../tracker/types.ts'
import type { ServiceEntry } from '../../definition/instance.ts'
import type { ServiceIndex } from '../../state/service-index.ts'
import { isLocalAddress, onOtherHosts } from '../../definition/local-addresses.ts'
import { INSTANCES_PER_TURN } from './service-counts.ts'

/** What the asking node knows, and no view tells. So these findings also cover nodes of older versions. */
export interface OwnFacts {
  /** The seeds of this node if it is alone. Otherwise empty. */
  readonly fruitlessSeeds: readonly SeedDiagnostics[]
  readonly hasFailingDials: boolean
  readonly nodesElsewhere: readonly NodeInfo[]
  /** Instances with a loopback or wildcard address. Empty if the whole cluster is on one host. */
  readonly localInstances: readonly ServiceEntry[]
}

/** Cost: proportional to all instances. */
export async function ownFacts(tracker: Tracker, index: ServiceIndex): Promise<OwnFacts> {
  const { alone, seeds, dials } = tracker.diagnostics()
  const nodesElsewhere = onOtherHosts(tracker.nodes(), tracker.addresses)
  const localInstances: ServiceEntry[] = []
  let seen = 0
  for (const { entries } of nodesElsewhere.length === 0 ? [] : index.records()) {
    for (const entry of entries) if (isLocalAddress(entry.meta.address)) localInstances.push(entry)
    seen += entries.length
    if (seen < INSTANCES_PER_TURN) continue
    seen = 0
    await tracker.views.deadlines.wait(0)
  }
  return {
    fruitlessSeeds: alone ? seeds : [],
    hasFailingDials: dials.length > 0,
    nodesElsewhere,
    localInstances,
  }
}
