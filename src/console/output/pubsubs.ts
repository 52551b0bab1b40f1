import type { PubSubMember, PubSubStatus } from '../../registry/operations/doctor/types.ts'
import { noteOn, PARTIAL_SUMS, waysOf } from '../../registry/api/describe-member.ts'
import { printable, printTable, type Columns } from './table.ts'

type Figures = Pick<PubSubMember, 'waiting' | 'waitingBytes' | 'behindMs' | 'dropped'>

const figure = (value: number | null): string => String(value ?? '?')
const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`

const FIGURES: Columns<Figures> = {
  waiting: ({ waiting }) => figure(waiting),
  bytes: ({ waitingBytes }) => figure(waitingBytes),
  oldest: ({ behindMs }) => (behindMs === null ? '?' : seconds(behindMs)),
  dropped: ({ dropped }) => figure(dropped),
}

const MEMBER: Columns<PubSubMember & { readonly name: string }> = {
  pubsub: ({ name }) => name,
  member: ({ node, nodeName }) => nodeName || node,
  ...FIGURES,
  lost: ({ lost }) => figure(lost),
  ways: waysOf,
  note: noteOn,
}

const PAIR: Columns<PubSubMember['senders'][number] & { readonly from: string; readonly to: string }> = {
  from: ({ from }) => from,
  to: ({ to }) => to,
  ...FIGURES,
  way: ({ way }) => way ?? 'none',
}

/** Formats a table of the members, and the recent losses. With `hasPairs`, a table of the pairs stands between them. */
export function printPubSubs(pubsubs: readonly PubSubStatus[], width: number, hasPairs: boolean): string {
  const members = pubsubs.flatMap(({ name, members }) => members.map((member) => ({ ...member, name })))
  const names = new Map(members.map(({ node, nodeName }) => [node, nodeName || node]))
  const nameOf = (node: string): string => names.get(node) ?? node
  const pairs = (hasPairs ? members : []).flatMap(({ node: to, senders }) =>
    senders.flatMap((row) => (row.node === to ? [] : { ...row, from: nameOf(row.node), to: nameOf(to) })),
  )
  const losses = pubsubs.flatMap(({ losses }) =>
    losses.map(({ agoMs, text }) => printable(`${seconds(agoMs)} ago, ${text}`)),
  )
  return [
    members.length === 0 ? '(no pubsubs)' : printTable(members, MEMBER, width),
    ...(pairs.length === 0 ? [] : [printTable(pairs, PAIR, width)]),
    ...(losses.length === 0 ? [] : [['Recent losses:', ...losses].join('\n')]),
    ...(pubsubs.every(({ complete }) => complete) ? [] : [PARTIAL_SUMS]),
  ].join('\n\n')
}
