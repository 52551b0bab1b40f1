import type { VNode } from 'preact'
import { useLayoutEffect, useMemo, useRef } from 'preact/hooks'
import {
  compareVersions,
  GRAVITY,
  isAddedByLever,
  stateOf,
  toneOfState,
  type InstanceRow,
} from '../data/catalog.ts'
import { describeCalls, describeCapabilities, describeMarks, shortIdOf } from '../data/describe-instance.ts'
import { FILTER_FIELDS, filterRows, isFiltering, searchIn, type Filter, type NoteOf } from '../data/filter.ts'
import { compareText, counted, dayAndTime, number } from '../data/format.ts'
import { hrefOf } from '../data/route.ts'
import { FilterBar } from '../ui/filter-bar.tsx'
import { usePage } from '../ui/page-context.ts'
import { Copy, Copyable, Empty, Facts, Link, NodeLink, Panel, ServiceLink, Tag } from '../ui/parts.tsx'
import { sorted, Table, useSort, type Column } from '../ui/table.tsx'

const gravityOf = (row: InstanceRow): number =>
  Math.min(GRAVITY[toneOfState(stateOf(row))], row.doubt ? GRAVITY.warn : GRAVITY.good)
const byText = (textOf: (row: InstanceRow) => string | undefined) => (a: InstanceRow, b: InstanceRow) =>
  compareText(textOf(a) ?? '', textOf(b) ?? '')

/** The first column of the instances of one service. */
export const BY_NODE: Column<InstanceRow> = {
  title: 'Node',
  width: '2fr',
  narrow: '1.2fr',
  compare: byText(({ nodeName }) => nodeName),
  cell: (row) => <DetailLink row={row} text={row.nodeName} />,
}

/** The first column of the instances of one node. */
export const BY_SERVICE: Column<InstanceRow> = {
  title: 'Service',
  width: '2fr',
  narrow: '1.2fr',
  compare: byText(({ instance }) => instance.name),
  cell: (row) => <DetailLink row={row} text={row.instance.name} />,
}

const COLUMNS: readonly Column<InstanceRow>[] = [
  {
    title: 'Version',
    width: '1.2fr',
    narrow: '1fr',
    cell: ({ instance }) => instance.version,
    compare: (a, b) => compareVersions(a.instance.version, b.instance.version),
  },
  {
    title: 'State',
    width: '3fr',
    narrow: '11.6rem',
    cell: (row) => <State row={row} />,
    compare: (a, b) => gravityOf(a) - gravityOf(b),
  },
  {
    title: 'Address',
    width: '3fr',
    isSecondLine: true,
    cell: (row) => <Address row={row} />,
  },
  {
    title: 'Zone',
    width: '1.2fr',
    cell: ({ instance }) => instance.zone,
    compare: byText(({ instance }) => instance.zone),
  },
]

/** A column that a view adds, with the text that the filter finds in it. */
export interface NoteColumn extends Column<InstanceRow> {
  readonly noteOf: NoteOf
}

/** The instances of a service or of a node, with their filter, and the details of the chosen one. */
export function Instances({
  rows,
  first,
  second,
  last,
  empty,
}: {
  readonly rows: readonly InstanceRow[]
  readonly first: Column<InstanceRow>
  readonly second?: Column<InstanceRow> | undefined
  readonly last?: NoteColumn | undefined
  readonly empty: string
}): VNode {
  const {
    route: { params },
    setParams,
  } = usePage()
  const columns = useMemo(
    () => [first, second, ...COLUMNS, last].filter((each) => each !== undefined),
    [first, second, last],
  )
  const sort = useSort('State')
  const ordered = useMemo(() => sorted(rows.toSorted(first.compare), columns, sort), [rows, columns, sort])
  const apply = (some: readonly InstanceRow[], filter: Filter): readonly InstanceRow[] =>
    filterRows(some, filter, last?.noteOf)
  const shown = useMemo(() => searchIn(ordered, apply), [ordered, last])(params)
  const chosen = params['instance']
  const firstId = useFirstId(shown, params)
  const detailedId = chosen ?? firstId
  const detailedRow = useMemo(
    () => rows.find(({ instance }) => instance.id === detailedId),
    [rows, detailedId],
  )
  const isShown = (filter: Filter): boolean =>
    detailedRow !== undefined && apply([detailedRow], filter).length > 0
  // If the instance leaves the table by itself, no other one takes its place under the button that takes it out.
  const detailed = isShown(params) ? detailedRow : undefined
  const changeFilter = (changes: Filter): void =>
    setParams(isShown({ ...params, ...changes }) ? changes : { ...changes, instance: '' })
  const isGone = detailedRow === undefined
  const details = useMemo(
    () => <Details row={detailed} chosen={chosen} isGone={isGone} />,
    [detailed, chosen, isGone],
  )
  return (
    <>
      <Panel title="Instances">
        {rows.length > 0 && (
          <FilterBar
            rows={rows}
            hint="node, address, id, shard=177…"
            onChange={changeFilter}
            result={`${isFiltering(params) ? `${number(shown.length)} of ` : ''}${counted(rows.length, 'instance')}`}
          />
        )}
        <Table
          label="Instances"
          columns={columns}
          rows={shown}
          keyOf={({ instance }) => instance.id}
          sort={sort}
          selected={detailed?.instance.id}
          empty={rows.length > 0 ? 'No instance matches the filter. Change it, or clear it.' : empty}
        />
      </Panel>
      {detailedId !== undefined && details}
    </>
  )
}

/** The instance that came first under this filter. It stays the same when the rows move, until the user changes the filter. */
function useFirstId(shown: readonly InstanceRow[], filter: Filter): string | undefined {
  const first = useMemo(
    (): { id?: string | undefined } => ({}),
    FILTER_FIELDS.map((field) => filter[field]),
  )
  return (first.id ??= shown[0]?.instance.id)
}

function DetailLink({ row, text }: { readonly row: InstanceRow; readonly text: string }): VNode {
  const { view, subject, params } = usePage().route
  return <Link href={hrefOf(view, subject, { ...params, instance: row.instance.id })}>{text}</Link>
}

/** Instances of one node may differ in nothing but their ids. So one without an address shows the ends of its node's id and its own. */
function Address({ row: { instance } }: { readonly row: InstanceRow }): VNode {
  const { address, id } = instance
  if (address !== undefined) return <Copyable text={address} what="the address" />
  return (
    <span class="soft" title={id}>
      no address, id {shortIdOf(id)}
    </span>
  )
}

function State({ row }: { readonly row: InstanceRow }): VNode {
  const {
    instance: { reason, levers },
    doubt,
    isStale,
  } = row
  const state = stateOf(row)
  return (
    <span title={reason}>
      <Tag tone={toneOfState(state)}>{state}</Tag>
      {isStale && (
        <>
          {' '}
          <Tag tone="bad">stale</Tag>
        </>
      )}
      {doubt && doubt !== state && (
        <>
          {' '}
          <Tag tone="warn">{doubt}</Tag>
        </>
      )}
      {levers && (
        <>
          {' '}
          <Tag tone="neutral">lever</Tag>
        </>
      )}
      {reason && reason !== state && (
        <>
          {' '}
          <bdi class="soft since">{reason}</bdi>
        </>
      )}
    </span>
  )
}

/** Everything about one instance. It scrolls into view when the user chooses another. */
function Details({
  row,
  chosen,
  isGone,
}: {
  readonly row: InstanceRow | undefined
  readonly chosen: string | undefined
  /** Why there is no row. Otherwise the filter hides it. */
  readonly isGone: boolean
}): VNode {
  const element = useRef<HTMLDivElement>(null)
  useLayoutEffect(() => {
    if (chosen !== undefined) element.current?.scrollIntoView({ block: 'nearest' })
  }, [chosen])
  if (row === undefined)
    return (
      <div ref={element}>
        <Panel title="Instance">
          <Empty>
            {isGone
              ? 'The chosen instance is gone. Choose a row.'
              : 'The chosen instance does not match the filter. Choose a row, or change the filter.'}
          </Empty>
        </Panel>
      </div>
    )
  const { instance } = row
  const functions = Object.entries(instance.functions)
  const metadata = JSON.stringify(instance.metadata, undefined, 2)
  const lever = hrefOf('levers', '', {
    kind: 'out-of-service',
    service: instance.name,
    instance: instance.id,
  })
  return (
    <div ref={element}>
      <Panel
        title="Instance"
        aside={
          <a class="button" href={lever}>
            Take out of service…
          </a>
        }
      >
        <div class="columns">
          <Facts
            facts={[
              [
                'Service',
                <>
                  <ServiceLink name={instance.name} /> {instance.version}
                </>,
              ],
              [
                'Node',
                isAddedByLever(instance) ? (
                  'none: a lever has added it'
                ) : (
                  <NodeLink id={instance.node} name={row.nodeName} />
                ),
              ],
              ['Levers', describeMarks(instance)],
              ['State', <State row={row} />],
              ['Address', instance.address && <Copyable text={instance.address} what="the address" />],
              ['Zone', instance.zone],
              ['Weight', instance.weight],
              ['Capabilities', describeCapabilities(instance)],
              ['Registered', dayAndTime(instance.registeredAt) || undefined],
              ['Id', <Copyable text={instance.id} what="the id of the instance" />],
            ]}
          />
          <div>
            <h3>Functions and call options</h3>
            <Facts
              facts={[
                ...functions.map(([name, options]) => [name, describeCalls(options)] as const),
                [functions.length > 0 ? 'Any other' : 'Any function', describeCalls(instance)],
              ]}
            />
            <h3>Metadata {metadata !== '{}' && <Copy text={metadata} what="the metadata" />}</h3>
            {metadata === '{}' ? <p class="soft">None.</p> : <pre>{metadata}</pre>}
          </div>
        </div>
      </Panel>
    </div>
  )
}
