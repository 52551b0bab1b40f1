import type { Change } from '../../core/life/evidence.ts'
import { become, type DownReason, type Member } from '../../core/life/member.ts'
import type { NodeInfo, Report } from '../types.ts'
import type { KnownNodes } from './known-nodes.ts'
import { reportDiff } from './report-diff.ts'

/** Shows readers a change in the life of a node: its entries appear or disappear, and events say why. */
export function showChange(known: KnownNodes, report: Report, was: Member, change: Change): void {
  const { directory, replica, suspicions, membership } = known
  const { node } = was
  const present = (): NodeInfo => directory.info(membership.get(node) ?? was)
  const ended = (reason: DownReason): NodeInfo => directory.info(become(was, { is: 'gone', reason }))
  switch (change.event) {
    case 'up': {
      directory.announcePlace(node)
      const joins = replica.show(node)
      report('node_up', { node: present() })
      reportDiff(report, node, { joins })
      return
    }
    case 'suspected':
      suspicions.recordSuspicion()
      report('node_suspected', { node: present(), reason: change.reason })
      return
    case 'recovered':
      if (!suspicions.isFlapping(node)) report('node_recovered', { node: present() })
      return
    case 'down': {
      const { reason } = change
      reportDiff(report, node, { leaves: replica.hide(node), reason })
      const startsFlapping = suspicions.recordDown(node)
      report('node_down', { node: ended(reason), reason })
      if (startsFlapping) report('node_flapping', { node: ended(reason) })
      return
    }
    case 'dead':
      report('node_dead', { node: ended(change.reason), reason: change.reason })
      return
    case 'restarted':
      known.forgetEntries(node)
      return
    case 'purged': {
      const info = ended(change.reason)
      known.forget(node)
      if (was.status !== 'joining') report('node_purged', { node: info })
    }
  }
}
