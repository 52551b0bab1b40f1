import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import { noteOn, PARTIAL_SUMS, waysOf } from '../../registry/api/describe-member.ts'
import type { PubSubMember, PubSubStatus } from '../../registry/operations/doctor/types.ts'
import { counted, duration, nodeLabel, number } from '../data/format.ts'
import { hrefOf } from '../data/route.ts'
import { wordMatcher } from '../data/words.ts'
import { FilterBar } from '../ui/filter-bar.tsx'
import { usePage } from '../ui/page-context.ts'
import { Empty, Link, NodeLink, Panel, Tag, ViewTitle } from '../ui/parts.tsx'
import { SurveyAge, SurveyDoubt } from '../ui/survey-age.tsx'
import { Table, type Column } from '../ui/table.tsx'
import { useSurvey } from '../ui/use-survey.ts'

type Figures = Pick<PubSubMember, 'waiting' | 'waitingBytes' | 'behindMs' | 'dropped'>
type Member = PubSubMember & { readonly name: string }
type Pair = PubSubMember['senders'][number] & { readonly from: string; readonly to: Member }

const figure = (value: number | null): string => (value === null ? '?' : number(value))
const age = (ms: number | null): string => (ms === null ? '?' : duration(ms))
const loss = (count: number | null): VNode | string =>
  count === null || count === 0 ? figure(count) : <strong class="error">{number(count)}</strong>
const linkTo = ({ node, nodeName }: Member): VNode => <NodeLink id={node} name={nodeLabel(node, nodeName)} />

const FIGURES: readonly Column<Figures>[] = [
  { title: 'Waiting', width: '1fr', cell: ({ waiting }) => figure(waiting) },
  { title: 'Bytes', width: '1.2fr', cell: ({ waitingBytes }) => figure(waitingBytes) },
  { title: 'Oldest', width: '1fr', cell: ({ behindMs }) => age(behindMs) },
  { title: 'Dropped', width: '1.2fr', narrow: '6.8rem', cell: ({ dropped }) => loss(dropped) },
]

const MEMBERS: readonly Column<Member>[] = [
  {
    title: 'Pubsub',
    width: '1.8fr',
    narrow: '1fr',
    cell: ({ name }) => <Link href={hrefOf('pubsubs', name)}>{name}</Link>,
  },
  { title: 'Member', width: '1.8fr', narrow: '1fr', cell: linkTo },
  ...FIGURES,
  { title: 'Lost', width: '1.2fr', narrow: '6.8rem', cell: ({ lost }) => loss(lost) },
  { title: 'Ways', width: '2fr', cell: waysOf },
  {
    title: 'Note',
    width: '3.6fr',
    isSecondLine: true,
    cell: (member) => (
      <bdi title={noteOn(member)}>
        {member.behind ? <Tag tone="warn">{noteOn(member)}</Tag> : noteOn(member)}
      </bdi>
    ),
  },
]

const PAIRS: readonly Column<Pair>[] = [
  {
    title: 'From',
    width: '2fr',
    narrow: '1fr',
    cell: ({ node, from }) => <NodeLink id={node} name={from} />,
  },
  { title: 'To', width: '2fr', narrow: '1fr', cell: ({ to }) => linkTo(to) },
  ...FIGURES,
  { title: 'Way', width: '1fr', narrow: '1fr', cell: ({ way }) => way ?? 'none' },
]

/** What the filter searches beside the names. */
const valuesOf = (member: Member): string[] => [
  member.node,
  ...[member.waiting, member.waitingBytes, member.dropped, member.lost].map(figure),
  age(member.behindMs),
  waysOf(member),
  noteOn(member),
]

const rankOf = ({ behind, dropped, lost }: Member): number =>
  2 * Number(behind) + Number(Boolean(dropped || lost))

/** The members of all pubsubs, or the members and pairs of the one with this name. */
export function PubSubsView({ name }: { readonly name: string }): VNode {
  const page = usePage()
  const survey = useSurvey(() => page.api.pubsubs(name), page)
  return (
    <>
      <ViewTitle title={name || 'Pubsubs'}>
        <SurveyAge survey={survey} />
      </ViewTitle>
      <SurveyDoubt survey={survey} />
      {survey.value && <Answer pubsubs={survey.value} hasPairs={name !== ''} />}
    </>
  )
}

function Answer({
  pubsubs,
  hasPairs,
}: {
  readonly pubsubs: readonly PubSubStatus[]
  readonly hasPairs: boolean
}): VNode {
  const q = usePage().route.params['q']
  const [members, shown, pairs] = useMemo(() => {
    const all = pubsubs.flatMap(({ name, members }) => members.map((member): Member => ({ ...member, name })))
    const names = new Map(all.map(({ node, nodeName }) => [node, nodeName]))
    const hasWords = wordMatcher(q)
    const found = all
      .filter((member) => hasWords([member.name, nodeLabel(member.node, member.nodeName)], valuesOf(member)))
      .sort((a, b) => rankOf(b) - rankOf(a))
    const pairsOf = (to: Member): Pair[] =>
      to.senders
        .filter(({ node }) => node !== to.node)
        .map((sender) => ({ ...sender, from: nodeLabel(sender.node, names.get(sender.node) ?? ''), to }))
    return [all, found, hasPairs ? found.flatMap(pairsOf) : []] as const
  }, [pubsubs, q])
  const losses = pubsubs.flatMap((pubsub) => pubsub.losses)
  return (
    <>
      <div class="panel">
        <FilterBar
          hint="pubsub, member, note"
          result={`${q ? `${number(shown.length)} of ` : ''}${counted(members.length, 'member')}`}
        />
        <Table
          label="Members"
          columns={MEMBERS}
          rows={shown}
          keyOf={({ node, name }) => `${node} ${name}`}
          empty={q ? 'No member matches the filter. Change it, or clear it.' : 'There is no member.'}
        />
        {pubsubs.some(({ complete }) => !complete) && <p class="soft">{PARTIAL_SUMS}</p>}
      </div>
      <Panel title="Recent losses">
        {losses.length === 0 ? (
          <Empty>No node tells of a loss in the last 10 minutes.</Empty>
        ) : (
          <ol class="lines scrolls" tabIndex={0} aria-label="Losses">
            {losses.map(({ count, agoMs, text }) => (
              <li>
                <time class={`dot ${count > 0 ? 'bad' : 'warn'}`}>{duration(agoMs)} ago</time>{' '}
                <bdi>{text}</bdi>
              </li>
            ))}
          </ol>
        )}
      </Panel>
      {hasPairs && (
        <Panel title="Pairs">
          <Table
            label="Pairs"
            columns={PAIRS}
            rows={pairs}
            keyOf={({ node, to }) => `${node} ${to.node}`}
            empty="No sender tells of another member."
          />
        </Panel>
      )}
    </>
  )
}
