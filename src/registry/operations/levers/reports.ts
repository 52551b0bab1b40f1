import type { NodeId } from '../../../core/frame.ts'
import type { ExaminedNode, View } from '../../../tracker/views/types.ts'
import type { Lever } from '../../api/levers.ts'
import { LEVER_ID } from './order-entry.ts'
import { readSpec } from './spec.ts'

type Report = NonNullable<View['clusterLevers']>[number]

export interface ReportedLever {
  readonly lever: Lever
  readonly nodes: readonly NodeId[]
}

/** What a view tells of a lever with the scope `cluster`. */
export function reportOf({ id, by, at, leftMs, ...rest }: Lever): Report {
  return { id, spec: JSON.stringify({ ...rest, until: undefined }), by, at, leftMs }
}

/** The valid levers in these views, oldest first. Any member could have invented one. */
export function reportedLevers(views: readonly ExaminedNode[], wallNow: number): ReportedLever[] {
  const found = new Map<string, { readonly lever: Lever; readonly nodes: NodeId[] }>()
  for (const view of views) {
    for (const report of view.clusterLevers ?? []) {
      const lever = found.get(report.id)?.lever ?? leverOf(report, wallNow)
      if (lever !== undefined) found.getOrInsert(report.id, { lever, nodes: [] }).nodes.push(view.id)
    }
  }
  return [...found.values()].sort((a, b) => a.lever.at - b.lever.at)
}

function leverOf({ id, spec: text, by, at, leftMs }: Report, wallNow: number): Lever | undefined {
  let spec
  try {
    spec = readSpec(JSON.parse(text))
  } catch {
    return undefined
  }
  if (typeof spec === 'string' || spec.scope !== 'cluster' || !LEVER_ID.test(id)) return undefined
  return Object.freeze({ id, ...spec, by, at, leftMs, until: wallNow + leftMs })
}
