import { systemClock } from '../../../base/time/system.ts'
import { waitAtMost } from '../../../base/time/waits.ts'
import { OwnAddresses } from './own-addresses.ts'
import type { ResolvedMesh } from '../options.ts'
import { ProblemReports } from '../problem-reports.ts'
import { topicOf } from '../protocols.ts'
import { missingLimits } from '../stack/internals/gossip-settings.ts'
import type { CheckedStack } from '../stack/stack-check.ts'
import type { NodeOrigin } from './node-origin.ts'

/** How long `stop` may take to detach from a node that keeps running. */
const DETACH_MS = 1_000

/** A libp2p node of the caller. The transport changes none of its settings. */
export function borrowedOrigin(stack: CheckedStack, { advertise, cluster }: ResolvedMesh): NodeOrigin {
  const { node, pubsub } = stack
  const reports = new ProblemReports()
  return {
    stack,
    addresses: new OwnAddresses(node, advertise, () => node.getMultiaddrs()),
    reports,
    access: undefined,
    sockets: undefined,
    isShared: true,
    dial: (address, options) => node.dial(address, options),
    dialUnlessKnown: (_address, _isKnown, dial) => dial(),
    peersWithRemovedSecret: () => [],
    arrivals: () => undefined,
    limitBacklog: () => undefined,
    resized: () => undefined,
    started: () => reports.checkLimits(missingLimits(pubsub, topicOf(cluster))),
    maintain: () => undefined,
    // The caller may use the node again, with another transport.
    detach: (unlisten) => waitAtMost(systemClock, DETACH_MS, unlisten()),
  }
}
