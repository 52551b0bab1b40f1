import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import type { NodeInfo } from '../../tracker/types.ts'
import { compareVersions, GRAVITY } from '../data/catalog.ts'
import { compareText, counted, duration, nodeLabel, number } from '../data/format.ts'
import { healthOfNode, type Belief } from '../data/node-health.ts'
import { wordMatcher } from '../data/words.ts'
import { FilterBar } from '../ui/filter-bar.tsx'
import { usePage } from '../ui/page-context.ts'
import { Copyable, NodeLink, Tag, ViewTitle } from '../ui/parts.tsx'
import { sorted, Table, useSort, type Column } from '../ui/table.tsx'
import { useRead } from '../ui/use-read.ts'

/** Time between two reads of the data about nodes that changes without an event. */
export const NODE_REFRESH_MS = 5_000

/** A belief as a tag. */
export function NodeHealth({ of }: { readonly of: Belief }): VNode {
  const { tone, text } = healthOfNode(of)
  return <Tag tone={tone}>{text}</Tag>
}

/** Keeps the times of silence current while a view shows them. */
export function useFreshNodes(): void {
  const { store } = usePage()
  useRead(() => Promise.resolve().then(() => store.refreshNodes()), {
    key: 'nodes',
    everyMs: NODE_REFRESH_MS,
  })
}

const silenceOf = ({ self, silentMs }: NodeInfo): string => (self ? 'this node' : duration(silentMs))
const byName = (a: NodeInfo, b: NodeInfo): number => compareText(a.name, b.name)

const COLUMNS: readonly Column<NodeInfo>[] = [
  {
    title: 'Node',
    width: '2fr',
    narrow: '1fr',
    cell: ({ id, name }) => <NodeLink id={id} name={nodeLabel(id, name)} />,
    compare: byName,
  },
  {
    title: 'Status',
    width: '1.6fr',
    narrow: '10.2rem',
    cell: (node) => <NodeHealth of={node} />,
    compare: (a, b) => GRAVITY[healthOfNode(a).tone] - GRAVITY[healthOfNode(b).tone],
  },
  {
    title: 'Silent',
    width: '1.1fr',
    narrow: '5.5rem',
    cell: silenceOf,
    compare: (a, b) => a.silentMs - b.silentMs,
  },
  {
    title: 'Zone',
    width: '1.2fr',
    cell: ({ zone }) => zone,
    compare: (a, b) => compareText(a.zone ?? '', b.zone ?? ''),
  },
  {
    title: 'Entries',
    width: '1fr',
    cell: ({ entries }) => number(entries),
    compare: (a, b) => a.entries - b.entries,
  },
  {
    title: 'Library',
    width: '1fr',
    cell: ({ library }) => library,
    compare: (a, b) => compareVersions(a.library, b.library),
  },
  {
    title: 'Address',
    width: '4fr',
    cell: ({ addresses: [first] }) => first && <Copyable text={first} what="the address" />,
  },
]

/** One row for each node. What is wrong comes first. */
export function NodesView(): VNode {
  const { nodes, route } = usePage()
  useFreshNodes()
  const q = route.params['q']
  const sort = useSort('Status')
  const ordered = useMemo(() => sorted(nodes.toSorted(byName), COLUMNS, sort), [nodes, sort])
  const shown = useMemo(() => {
    const hasWords = wordMatcher(q)
    return ordered.filter((node) =>
      hasWords(
        [nodeLabel(node.id, node.name)],
        [
          node.id,
          node.status,
          healthOfNode(node).text,
          silenceOf(node),
          node.zone,
          number(node.entries),
          node.library,
          ...node.addresses,
        ],
      ),
    )
  }, [ordered, q])
  return (
    <>
      <ViewTitle title="Nodes" />
      <div class="panel">
        <FilterBar
          hint="name, id, status, zone, address"
          result={`${q ? `${number(shown.length)} of ` : ''}${counted(nodes.length, 'node')}`}
        />
        <Table
          label="Nodes"
          columns={COLUMNS}
          rows={shown}
          keyOf={({ id }) => id}
          sort={sort}
          empty="No node matches the filter. Change it, or clear it."
        />
      </div>
    </>
  )
}
