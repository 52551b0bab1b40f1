import type { NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { DownReason } from '../../core/life/member.ts'
import type { Change } from '../../core/owner-state.ts'
import type { Report } from '../types.ts'

/** Reports entries that change for readers, unless there are none. */
export function reportDiff(
  report: Report,
  node: NodeId,
  change: Partial<Change<Json>> & { readonly reason?: DownReason },
): void {
  const { joins = [], leaves = [], updates = [], reasons, reason } = change
  if (joins.length === 0 && leaves.length === 0 && updates.length === 0) return
  report('diff', Object.freeze({ node, joins, leaves, updates, reasons, reason }))
}
