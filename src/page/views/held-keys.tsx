import type { VNode } from 'preact'
import type { Explanation } from '../../registry/api/lookups.ts'
import type { InstanceRow } from '../data/catalog.ts'
import { dayAndTime, nodeLabel, number } from '../data/format.ts'
import { NodeLink } from '../ui/parts.tsx'
import type { Column } from '../ui/table.tsx'

/** How many keys each instance holds. Undefined if none holds any. */
export function keysColumn(explanations: readonly Explanation[]): Column<InstanceRow> | undefined {
  if (explanations.every(({ heldKeys }) => heldKeys === undefined)) return undefined
  const counts = new Map(explanations.map(({ instance, heldKeys }) => [instance?.id, heldKeys]))
  const countOf = ({ instance }: InstanceRow): number => counts.get(instance.id) ?? 0
  return {
    title: 'Keys',
    width: '1fr',
    narrow: '3.6rem',
    cell: (row) => number(countOf(row)),
    compare: (a, b) => countOf(b) - countOf(a),
  }
}

/** Who holds a key, and since when. */
export function Holders({
  of,
  explanations,
}: {
  readonly of: string
  readonly explanations: readonly Explanation[]
}): VNode {
  const holders = explanations.filter(({ heldSince }) => heldSince !== undefined)
  return (
    <div id="holders">
      {holders.length === 0 && (
        <p>
          Nobody holds <bdi>{of}</bdi>.
        </p>
      )}
      {holders.map(({ node, instance, heldSince = 0 }) => (
        <p>
          <NodeLink id={node} name={nodeLabel(node, instance?.nodeName ?? '')} /> has held <bdi>{of}</bdi>{' '}
          since {dayAndTime(heldSince) || 'an unknown time'}.
        </p>
      ))}
    </div>
  )
}
