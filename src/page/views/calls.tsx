import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import type { Examination, ViewedCalls } from '../../registry/operations/doctor/types.ts'
import { counted, nodeLabel, number } from '../data/format.ts'
import { NodeLink, ServiceLink, Tag } from '../ui/parts.tsx'
import { Table, type Column } from '../ui/table.tsx'

interface Row {
  readonly id: string
  readonly name: string
  /** Undefined if the node did not tell. */
  readonly to?: ViewedCalls
}

const share = (count: number, { calls }: ViewedCalls): string =>
  `${Math.ceil((100 * count) / Math.max(1, calls))} %`

function failedOf({ to }: Row): VNode {
  if (to === undefined) return <Tag tone="neutral">unknown</Tag>
  return <Tag tone={to.failing ? 'bad' : to.failures > 0 ? 'warn' : 'good'}>{share(to.failures, to)}</Tag>
}

const COLUMNS: readonly Column<Row>[] = [
  {
    title: 'Caller',
    width: '2fr',
    narrow: '1fr',
    cell: ({ id, name }) => <NodeLink id={id} name={nodeLabel(id, name)} />,
  },
  {
    title: 'Service',
    width: '2fr',
    narrow: '1fr',
    cell: ({ to }) => to && <ServiceLink name={to.service} />,
  },
  { title: 'Version', width: '1fr', narrow: '1fr', cell: ({ to }) => <bdi>{to?.version}</bdi> },
  { title: 'Latest calls', width: '1fr', cell: ({ to }) => to && number(to.calls) },
  { title: 'Failed', width: '1fr', narrow: '6.8rem', cell: failedOf },
  { title: 'Caller gave up', width: '1fr', cell: ({ to }) => to && share(to.abandoned, to) },
]

const rankOf = ({ to }: Row): number =>
  to === undefined ? 0 : +to.failing + to.failures / Math.max(1, to.calls)

const rowsOf = ({ views, unanswered }: Examination): Row[] =>
  views
    .flatMap(({ id, name, calls }): Row[] => calls.map((to) => ({ id, name, to })))
    .concat(unanswered.filter(({ reason }) => reason !== 'dead'))
    .sort((a, b) => rankOf(b) - rankOf(a))

/** Who calls what, the worst first. */
export function Calls({ examination }: { readonly examination: Examination }): VNode {
  const rows = useMemo(() => rowsOf(examination), [examination])
  const omitted = examination.views.reduce((sum, view) => sum + view.omittedCalls, 0)
  return (
    <>
      <Table
        label="Calls"
        columns={COLUMNS}
        rows={rows}
        keyOf={({ id, to }) => [id, to?.version, to?.service].join(' ')}
        empty="No node has made a call in the last five minutes."
      />
      {omitted > 0 && (
        <p class="soft">The nodes left out {counted(omitted, 'row')} with the fewest failures.</p>
      )}
    </>
  )
}
