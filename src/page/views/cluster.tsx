import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import type { Examination } from '../../registry/operations/doctor/types.ts'
import { counted, type Tone } from '../data/format.ts'
import { graphOf, type GraphNode, type Status } from '../data/graph.ts'
import { endOf, labelsOf } from '../data/labels.ts'
import { hrefOf } from '../data/route.ts'
import { usePage } from '../ui/page-context.ts'
import { Empty, Panel, Tag, ViewTitle } from '../ui/parts.tsx'
import { SurveyDoubt } from '../ui/survey-age.tsx'
import { Calls } from './calls.tsx'
import { DoctorControl, Findings } from './findings.tsx'

/** The findings of the doctor, a picture of the connections, and the calls. */
export function ClusterView(): VNode {
  const { doctor } = usePage()
  const { value: examination, isAsking, doubt } = doctor
  const waiting = (
    <Empty>{isAsking ? 'The doctor asks every node for its view.' : 'The doctor has no result yet.'}</Empty>
  )
  return (
    <>
      <ViewTitle title="Cluster">
        <DoctorControl />
      </ViewTitle>
      <SurveyDoubt survey={doctor} />
      <div class="columns">
        <Panel title="Findings">
          {examination === undefined ? (
            waiting
          ) : examination.findings.length === 0 ? (
            <Empty>
              {doubt ? <Tag tone="neutral">out of date</Tag> : <Tag tone="good">healthy</Tag>} The doctor
              found nothing wrong.
            </Empty>
          ) : (
            <Findings findings={examination.findings} />
          )}
        </Panel>
        <Panel title="Connections">{examination ? <Picture examination={examination} /> : waiting}</Panel>
      </div>
      {examination && (
        <Panel title="Calls">
          <Calls examination={examination} />
        </Panel>
      )}
    </>
  )
}

const RADIUS = 150
/** With more nodes, names point away from the centre, and the nodes are too small for a finger. */
const MAX_ROOMY_NODES = 20

/** The sign is inside a node, for people who do not see its colour. */
const LOOKS: Readonly<Record<Status, { readonly tone: Tone; readonly sign: string; readonly text: string }>> =
  {
    trusted: { tone: 'good', sign: '', text: 'nobody doubts it' },
    doubted: { tone: 'warn', sign: '!', text: 'some doubt it' },
    lost: { tone: 'warn', sign: '!!', text: 'half or more doubt it' },
    dead: { tone: 'bad', sign: '×', text: 'dead' },
    mute: { tone: 'neutral', sign: '?', text: 'no answer' },
  }

const pointAt = (angle: number, radius = RADIUS): readonly [number, number] => [
  radius * Math.sin(angle),
  -radius * Math.cos(angle),
]

function Picture({ examination }: { readonly examination: Examination }): VNode {
  const { nodes, links, omitted } = useMemo(() => graphOf(examination), [examination])
  const pathOf = (isDoubted: boolean): string =>
    links
      .filter((link) => link.isDoubted === isDoubted)
      .map(({ from, to }) => `M${pointAt(from.angle).join()}L${pointAt(to.angle).join()}`)
      .join('')
  const labels = useMemo(() => labelsOf(nodes), [nodes])
  const isRoomy = nodes.length <= MAX_ROOMY_NODES
  return (
    <>
      <svg
        class={isRoomy ? 'graph' : 'graph dense'}
        viewBox={isRoomy ? '-270 -205 540 410' : '-240 -240 480 480'}
        role="group"
        aria-label={`${counted(nodes.length, 'node')} with ${counted(links.length, 'connection')}`}
      >
        <path class="link" d={pathOf(false)} />
        <path class="link doubted" d={pathOf(true)} />
        {nodes.map((node, at) => (
          <Dot key={node.id} node={node} label={labels[at] ?? ''} isRoomy={isRoomy} />
        ))}
      </svg>
      <p class="legend">
        {Object.values(LOOKS).map(({ tone, sign, text }) => (
          <span class={tone}>{`${sign} ${text} `.trimStart()}</span>
        ))}
      </p>
      <p class="soft">
        A dashed line is a connection that one end doubts or does not know.
        {omitted > 0 && ` The picture leaves out ${counted(omitted, 'node')} with the least doubt.`}
      </p>
    </>
  )
}

function Dot({
  node,
  label,
  isRoomy,
}: {
  readonly node: GraphNode
  readonly label: string
  readonly isRoomy: boolean
}): VNode {
  const { id, name, zone, status, doubters, hasAnswered, angle } = node
  const { tone, sign } = LOOKS[status]
  const title = [
    name,
    zone,
    status === 'dead' && 'dead',
    doubters > 0 && `doubted by ${counted(doubters, 'node')}`,
    !hasAnswered && 'did not answer',
  ]
    .filter(Boolean)
    .join(', ')
  const [x, y] = pointAt(angle)
  const isLeft = angle > Math.PI
  const [labelX, labelY] = pointAt(angle, RADIUS + (isRoomy ? 20 + 12 * Math.abs(Math.cos(angle)) : 9))
  const turn = isRoomy ? 0 : (angle * 180) / Math.PI + (isLeft ? 90 : -90)
  return (
    <a href={hrefOf('nodes', id)} class={tone} aria-label={title}>
      <title>{title}</title>
      <circle cx={x} cy={y} r={isRoomy ? 12 : tone === 'good' ? 4 : 7} />
      <text class="sign" x={x} y={y}>
        {sign}
      </text>
      <text
        transform={`translate(${labelX} ${isRoomy && zone !== '' ? labelY - 7 : labelY}) rotate(${turn})`}
        text-anchor={isRoomy && Math.abs(x) < 1 ? 'middle' : isLeft ? 'end' : 'start'}
      >
        {label}
        {isRoomy && (
          <tspan class="zone" x={0} dy={14}>
            {endOf(zone)}
          </tspan>
        )}
      </text>
    </a>
  )
}
