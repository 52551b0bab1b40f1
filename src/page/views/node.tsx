import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import type { NodeInfo } from '../../tracker/types.ts'
import type { Examination, ExaminedNode, ViewedNode } from '../../registry/operations/doctor/types.ts'
import { GRAVITY } from '../data/catalog.ts'
import { compareText, duration, nodeLabel, number, sentence } from '../data/format.ts'
import { healthOfNode, type Belief } from '../data/node-health.ts'
import { hrefOf } from '../data/route.ts'
import { usePage } from '../ui/page-context.ts'
import { Copyable, Empty, Facts, NodeLink, Panel, Tag, ViewTitle } from '../ui/parts.tsx'
import { SurveyDoubt } from '../ui/survey-age.tsx'
import { Table, type Column } from '../ui/table.tsx'
import { useRead } from '../ui/use-read.ts'
import { DoctorControl, Findings } from './findings.tsx'
import { BY_SERVICE, Instances } from './instances.tsx'
import { NODE_REFRESH_MS, NodeHealth, useFreshNodes } from './nodes.tsx'

/** One node: its instances, its connections and options, and what it and the others believe of each other. */
export function NodeView({ id }: { readonly id: string }): VNode {
  const node = usePage().nodes.find((each) => each.id === id)
  useFreshNodes()
  if (node !== undefined) return <KnownNode node={node} />
  return (
    <>
      <ViewTitle title="Unknown node" />
      <Empty>
        This node knows no node with the id <code>{id}</code>. It forgets a node some time after that has gone
        down.
      </Empty>
    </>
  )
}

function KnownNode({ node }: { readonly node: NodeInfo }): VNode {
  const { id, name, self, zone, library, addresses, silentMs } = node
  const { services, doctor } = usePage()
  const examination = doctor.value
  const rows = useMemo(
    () => services.flatMap((service) => service.rows.filter(({ instance }) => instance.node === id)),
    [services, id],
  )
  const pairs = useMemo(() => (examination ? pairsOf(examination, id) : []), [examination, id])
  const view = examination?.views.find((each) => each.id === id)
  const why = examination?.unanswered.find((each) => each.id === id)?.why
  return (
    <>
      <ViewTitle title={nodeLabel(id, name)}>
        <p>
          <NodeHealth of={node} />
        </p>
        <a class="button" href={hrefOf('levers', '', { kind: 'out-of-service', node: id })}>
          Take the node out of service…
        </a>
      </ViewTitle>
      <SurveyDoubt survey={doctor} />
      <div class="columns">
        <Panel title="Node">
          <Facts
            facts={[
              ['Id', <Copyable text={id} what="the id of the node" />],
              [
                'Addresses',
                addresses.length === 0
                  ? 'none'
                  : addresses.map((address) => <Copyable key={address} text={address} what="the address" />),
              ],
              ['Zone', zone],
              ['Library', library],
              ['Last heard', self ? 'It serves this page.' : `${duration(silentMs)} ago`],
              ['Probes', self ? undefined : <Probes id={id} />],
            ]}
          />
        </Panel>
        <Panel title="What it says of itself">
          {view ? (
            <OwnReport view={view} />
          ) : (
            <Empty>
              {examination
                ? sentence(`It did not answer the doctor${why ? `: ${why}` : ''}`)
                : 'The doctor has not asked it yet.'}
            </Empty>
          )}
        </Panel>
      </div>
      <Panel title="Who believes what" aside={<DoctorControl />}>
        <Findings findings={examination?.findings.filter(({ nodes }) => nodes.includes(id)) ?? []} />
        {pairs.length > 0 && (
          <p class="soft">
            Each row has what <bdi>{nodeLabel(id, name)}</bdi> believes of another node, and then what that
            node believes of it.
          </p>
        )}
        <Table
          label="Who believes what"
          columns={PAIR_COLUMNS}
          rows={pairs}
          keyOf={(pair) => pair.id}
          empty={examination ? 'The doctor found no other node.' : 'The doctor has not asked the nodes yet.'}
        />
      </Panel>
      <Instances
        rows={rows}
        first={BY_SERVICE}
        empty={
          node.status === 'up'
            ? 'This node has registered no service.'
            : 'This node is down, so its instances are hidden.'
        }
      />
    </>
  )
}

/** The probes that the node which serves the page has sent to this one. */
function Probes({ id }: { readonly id: string }): VNode {
  const { api } = usePage()
  const { value, error } = useRead(() => api.diagnostics(), { key: id, everyMs: NODE_REFRESH_MS })
  const probes = value?.nodes.find((each) => each.id === id)?.probes
  if (!probes) return <>{error ?? (value ? 'None: it has no connection to the node of this page.' : '…')}</>
  const { asked, unanswered, roundTripMs } = probes
  return (
    <>
      {number(asked)} sent, {unanswered} unanswered in a row
      {roundTripMs !== null && `, round trip ${number(roundTripMs)} ms`}
    </>
  )
}

const milliseconds = (ms: number | null): string | undefined =>
  ms === null ? undefined : `${number(Math.round(ms))} ms`

const OwnReport = ({ view }: { readonly view: ExaminedNode }): VNode => (
  <>
    <Facts
      facts={[
        [
          'State',
          view.isolated || view.frozen ? (
            <Tag tone="warn">
              {[view.isolated && 'isolated', view.frozen && 'frozen'].filter(Boolean).join(', ')}
            </Tag>
          ) : (
            'neither isolated nor frozen'
          ),
        ],
        ['Connections', number(view.neighbours.length)],
        ['Longest stall', milliseconds(view.stalledMs)],
        ['Clock offset', milliseconds(view.clockOffsetMs)],
      ]}
    />
    <details>
      <summary>Options</summary>
      <Facts
        facts={Object.entries(view.options).map(([name, value]) => [
          name,
          <code>{value === null ? 'none' : String(value)}</code>,
        ])}
      />
    </details>
  </>
)

/** What the node of the view and one other node believe of each other. A text says why a belief is not known. */
interface Pair {
  readonly id: string
  readonly name: string
  readonly ofOther: ViewedNode | string
  readonly byOther: ViewedNode | string
  readonly isConnected: boolean
}

const whyMissing = (view: ExaminedNode | undefined): string =>
  view === undefined ? 'no answer' : view.omitted.nodes > 0 ? 'not in the answer' : 'not known'

/** Doubts come first. */
function pairsOf({ views }: Examination, id: string): Pair[] {
  const viewsById = new Map(views.map((view) => [view.id, view]))
  const own = viewsById.get(id)
  const beliefs = new Map(own?.nodes.map((peer) => [peer.id, peer]))
  const names = new Map([...(own?.nodes ?? []), ...views].map((other) => [other.id, other.name]))
  names.delete(id)
  const pairs = [...names].map(([other, name]): Pair => {
    const view = viewsById.get(other)
    return {
      id: other,
      name: nodeLabel(other, name),
      ofOther: beliefs.get(other) ?? whyMissing(own),
      byOther: view?.nodes.find((peer) => peer.id === id) ?? whyMissing(view),
      isConnected: own?.neighbours.includes(other) === true || view?.neighbours.includes(id) === true,
    }
  })
  const gravityOf = (belief: Belief | string): number =>
    GRAVITY[typeof belief === 'string' ? 'neutral' : healthOfNode(belief).tone]
  const worstOf = ({ ofOther, byOther }: Pair): number => Math.min(gravityOf(ofOther), gravityOf(byOther))
  return pairs.sort((a, b) => worstOf(a) - worstOf(b) || compareText(a.name, b.name))
}

function beliefCell(belief: ViewedNode | string): VNode {
  if (typeof belief === 'string') return <span class="soft">{belief}</span>
  const { silentMs, head, behindMs } = belief
  const notes = [
    `silent ${duration(silentMs)}`,
    head && `has write ${head.version}`,
    behindMs > 0 && `behind for ${duration(behindMs)}`,
  ]
  return (
    <>
      <NodeHealth of={belief} /> <span class="soft since">{notes.filter(Boolean).join(', ')}</span>
    </>
  )
}

const PAIR_COLUMNS: readonly Column<Pair>[] = [
  {
    title: 'Other node',
    width: '2fr',
    narrow: '1fr',
    cell: ({ id, name }) => <NodeLink id={id} name={name} />,
  },
  { title: 'Its belief', width: '4fr', narrow: '8.5rem', cell: ({ ofOther }) => beliefCell(ofOther) },
  { title: 'Their belief', width: '4fr', narrow: '8.5rem', cell: ({ byOther }) => beliefCell(byOther) },
  {
    title: 'Connection',
    width: '1.4fr',
    cell: ({ isConnected }) => (isConnected ? 'direct' : <span class="soft">none</span>),
  },
]
