import type { NodeId } from '../../../core/frame.ts'
import type { ListedEnd } from '../../../tracker/pubsub-port.ts'
import type { NodeInfo } from '../../../tracker/types.ts'
import { hasFigures, type ViewedPubSubs } from '../../../tracker/views/types.ts'
import { byName } from '../../../tracker/views/views.ts'
import { nameOf } from '../../observers/words.ts'
import { describeLoss } from '../journal/describe-loss.ts'
import type { Look } from './look.ts'
import type { PubSubMember, PubSubStatus } from './types.ts'

const MAX_LOSSES = 20
/** The ends of such a node stay known until it is purged. */
const ENDED: readonly NodeInfo['reason'][] = ['left', 'refused', 'replaced']

type Loss = PubSubStatus['losses'][number]
type Sender = PubSubMember['senders'][number]

/** The losses that the views tell of, by the name of the pubsub. The largest come first. */
export function recentLosses(look: Look): Map<string, Loss[]> {
  const byPubSub = new Map<string, Loss[]>()
  for (const view of look.views)
    for (const loss of view.pubsubs.losses) {
      const { name, node, reason, count, agoMs } = loss
      const text = describeLoss(loss, nameOf(view), node === null ? undefined : look.nameOf(node))
      byPubSub.getOrInsert(name, []).push({ node: view.id, reason, count, agoMs, text })
    }
  for (const losses of byPubSub.values()) losses.sort((a, b) => b.count - a.count)
  return byPubSub
}

/**
 * See `Registry.pubsubs`. The asking node knows who is a member, so one that does not answer is listed too. The figures come
 * from the views. Pure. Cost: proportional to the size of the views, plus the members.
 */
export function pubsubsOf(
  look: Look,
  nodes: readonly NodeInfo[],
  endsOf: (node: NodeId) => readonly ListedEnd[],
): PubSubStatus[] {
  const senders = new Map<string, Sender[]>()
  for (const view of look.views)
    for (const { name, node, ...figures } of view.pubsubs.links)
      senders.getOrInsert(`${node} ${name}`, []).push({ node: view.id, ...figures })
  const members = new Map<string, PubSubMember[]>()
  for (const node of nodes.filter(({ reason }) => !ENDED.includes(reason)).sort(byName))
    for (const [name, ends] of Map.groupBy(endsOf(node.id), (end) => end.name)) {
      const publishOnly = ends.every(({ role }) => role === 'sender')
      const subscribedOnly = ends.some((end) => end.subscribedOnly === true)
      const itsSenders = publishOnly ? [] : (senders.get(`${node.id} ${name}`) ?? [])
      members
        .getOrInsert(name, [])
        .push(memberOf(look, name, node, { publishOnly, subscribedOnly }, itsSenders))
    }
  const losses = recentLosses(look)
  return [...new Set([...members.keys(), ...losses.keys()])].sort().map((name) => {
    const all = members.get(name) ?? []
    const complete = all.every(({ node, unknown }) => unknown === null && !isCut(look.viewOf(node)?.pubsubs))
    return { name, members: all, complete, losses: losses.get(name)?.slice(0, MAX_LOSSES) ?? [] }
  })
}

function memberOf(
  look: Look,
  name: string,
  { id, name: nodeName }: NodeInfo,
  options: Pick<PubSubMember, 'publishOnly' | 'subscribedOnly'>,
  senders: readonly Sender[],
): PubSubMember {
  const own = look.viewOf(id)?.pubsubs.names.find((row) => row.name === name)
  const isKnown = own !== undefined || senders.length > 0
  const sumOf = (field: 'waiting' | 'waitingBytes' | 'dropped'): number | null =>
    isKnown ? senders.reduce((sum, sender) => sum + sender[field], 0) : null
  const behindMs = senders.reduce((most, sender) => Math.max(most, sender.behindMs), 0)
  return {
    node: id,
    nodeName,
    ...options,
    unknown: own === undefined ? whyUnknown(look, id) : null,
    behind: senders.some(({ behind }) => behind),
    waiting: sumOf('waiting'),
    waitingBytes: sumOf('waitingBytes'),
    behindMs: isKnown ? behindMs : null,
    dropped: sumOf('dropped'),
    lost: own?.lost ?? null,
    sockets: own?.sockets ?? null,
    streams: own?.streams ?? null,
    senders,
  }
}

function whyUnknown(look: Look, node: NodeId): string {
  if (look.viewOf(node) !== undefined) return 'its answer lacks this pubsub'
  return look.unanswered.find(({ id }) => id === node)?.why ?? 'it has only just joined'
}

/** Whether the links that a view left out may have figures. */
function isCut(view: ViewedPubSubs | undefined): boolean {
  const last = view?.links.at(-1)
  return view !== undefined && view.omittedLinks > 0 && (last === undefined || hasFigures(last))
}
