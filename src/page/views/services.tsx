import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import {
  describeSize,
  GRAVITY,
  instanceCount,
  statesOf,
  toneOfState,
  usableCount,
  versionsOf,
  type InstanceRow,
  type Service,
} from '../data/catalog.ts'
import { FILTER_FIELDS, filterServices, isFiltering, searchIn } from '../data/filter.ts'
import { compareText, counted, duration, number, type Tone } from '../data/format.ts'
import { healthOfNode } from '../data/node-health.ts'
import { hrefOf } from '../data/route.ts'
import { FilterBar } from '../ui/filter-bar.tsx'
import { usePage, type Page } from '../ui/page-context.ts'
import { Link, ShareBar, Tag, ViewTitle } from '../ui/parts.tsx'
import { sorted, Table, useSort, type Column } from '../ui/table.tsx'

/** The name of the only zone, or the number of zones. */
function Zones({ rows }: { readonly rows: readonly InstanceRow[] }): VNode {
  const zones = [...new Set(rows.map(({ instance }) => instance.zone))].filter((zone) => zone !== undefined)
  return (
    <span title={zones.sort(compareText).join(', ')}>
      {zones.length > 1 ? counted(zones.length, 'zone') : zones[0]}
    </span>
  )
}

const COLUMNS: readonly Column<Service>[] = [
  {
    title: 'Service',
    width: '3fr',
    narrow: '1fr',
    cell: ({ name }) => <FilteredLink name={name} />,
    compare: (a, b) => compareText(a.name, b.name),
  },
  {
    title: 'Health',
    width: '2.9fr',
    narrow: '9.8rem',
    cell: (service) => <Health service={service} />,
    compare: (a, b) => GRAVITY[a.health.tone] - GRAVITY[b.health.tone],
  },
  {
    title: 'Ready',
    width: '1.3fr',
    narrow: '5rem',
    cell: ({ rows }) => `${number(usableCount(rows))} / ${number(rows.length)}`,
    compare: (a, b) => usableCount(a.rows) - usableCount(b.rows),
  },
  { title: 'States', width: '3.4fr', cell: ({ rows }) => <StatesBar rows={rows} /> },
  { title: 'Versions', width: '3.4fr', cell: ({ rows }) => <VersionsBar rows={rows} /> },
  {
    title: 'Zones',
    width: '1.5fr',
    cell: ({ rows }) => <Zones rows={rows} />,
  },
]

/** One row for each service. What is wrong comes first. */
export function ServicesView(): VNode {
  const {
    services,
    nodes,
    route: { params },
  } = usePage()
  const rows = useMemo(() => services.flatMap((service) => service.rows), [services])
  const found = useMemo(() => searchIn(services, filterServices), [services])(params)
  // A filter changes the number of ready instances, by which a column sorts. So sorting comes second.
  const sort = useSort('Health')
  const shown = useMemo(() => sorted(found, COLUMNS, sort), [found, sort])
  const size = useMemo(() => describeSize(found), [found])
  // Preact does not render an element again that is the same object.
  const counts = useMemo(() => <Counts services={services} nodes={nodes} />, [services, nodes])
  return (
    <>
      <ViewTitle title="Services" />
      {counts}
      <div class="panel">
        <FilterBar
          rows={rows}
          hint="name, node, address, id, shard=177…"
          result={`${size}${isFiltering(params) ? ' found' : ''}`}
        />
        <Table
          label="Services"
          columns={COLUMNS}
          rows={shown}
          keyOf={({ name }) => name}
          sort={sort}
          empty={
            services.length > 0
              ? 'No service matches the filter. Change it, or clear it.'
              : nodes.length > 1
                ? 'No node that is up has registered a service.'
                : 'No service is registered here, and this node has met no other node. If it should have, check its seeds and its secret.'
          }
        />
      </div>
    </>
  )
}

function Counts({ services, nodes }: Pick<Page, 'services' | 'nodes'>): VNode {
  const withTone = (tone: Tone): number => services.filter(({ health }) => health.tone === tone).length
  const ready = services.reduce((count, { rows }) => count + usableCount(rows), 0)
  const up = nodes.filter((node) => healthOfNode(node).tone === 'good').length
  return (
    <dl class="counts">
      <Count label="Services with none ready" count={withTone('bad')} of={services.length} alarm="bad" />
      <Count label="Services partly healthy" count={withTone('warn')} of={services.length} alarm="warn" />
      <Count label="Instances ready" count={ready} of={instanceCount(services)} />
      <Count label="Nodes up" count={up} of={nodes.length} />
    </dl>
  )
}

const Count = ({
  label,
  count,
  of,
  alarm,
}: {
  readonly label: string
  readonly count: number
  readonly of: number
  readonly alarm?: Tone
}): VNode => (
  <div class={count > 0 ? alarm : undefined}>
    <dt>{label}</dt>
    <dd>
      {number(count)} <small>of {number(of)}</small>
    </dd>
  </div>
)

/** The view of the service keeps the filter, so it shows the instances that this row counts. */
function FilteredLink({ name }: { readonly name: string }): VNode {
  const { params } = usePage().route
  const kept = FILTER_FIELDS.map((field) => [field, params[field]] as const)
  return <Link href={hrefOf('services', name, Object.fromEntries(kept))}>{name}</Link>
}

/** The health of a service, and for how long it has had no ready instance. */
export function Health({ service: { name, health } }: { readonly service: Service }): VNode {
  const forMs = usePage().status.unavailable.find((each) => each.name === name)?.forMs
  return (
    <>
      <Tag tone={health.tone}>{health.text}</Tag>
      {health.tone === 'bad' && forMs !== undefined && <span class="soft since"> for {duration(forMs)}</span>}
    </>
  )
}

/** The shares of the states. */
export const StatesBar = ({ rows }: { readonly rows: readonly InstanceRow[] }): VNode => (
  <ShareBar shares={statesOf(rows)} classOf={toneOfState} labelOf={(state, count) => `${count} ${state}`} />
)

/** The shares of the versions, the highest first. */
export const VersionsBar = ({ rows }: { readonly rows: readonly InstanceRow[] }): VNode => (
  <ShareBar
    shares={versionsOf(rows)}
    classOf={(_, at) => `series-${at}`}
    labelOf={(version, count) => `${version} ×${count}`}
  />
)
