import type { NodeId } from '../../../src/core/frame.ts'
import {
  cluster,
  SimNode,
  simAddress,
  type SimNodeOptions,
  type SimulatedNetwork,
} from '../../../src/testing/index.ts'
import { peekSync } from '../../wire/peek.ts'
import { PERIODS } from '../observer.ts'

export const TOPIC = 'lobby'

/** The names of the nodes in the tests of Phoenix. */
export const NAMES = ['primary', 'node1', 'node2'] as const

/** Starts a node that joins the others. */
export const startNode = (
  net: SimulatedNetwork,
  name: string,
  options: SimNodeOptions = {},
): Promise<SimNode> =>
  SimNode.start({
    net,
    name,
    join: [simAddress('primary'), simAddress('node1')],
    options: { ...PERIODS, ...options },
  })

/** Starts nodes, and waits until each sees all others as up. */
export async function startNodes(
  net: SimulatedNetwork,
  count: 1 | 2 | 3,
  options: SimNodeOptions = {},
): Promise<[SimNode, SimNode, SimNode]> {
  const nodes = await cluster(count, { net, names: NAMES, ...PERIODS, ...options })
  return nodes as [SimNode, SimNode, SimNode]
}

/** Keys of the visible entries of a topic, sorted. */
export const list = (node: SimNode, topic = TOPIC): string[] =>
  node.tracker
    .list(topic)
    .map(({ key }) => key)
    .sort()

/** All changes of entries that a node has reported, in order: `+key`, `-key (reason)`, `~key`. */
export const changes = (node: SimNode): string[] =>
  node
    .events('diff')
    .flatMap(({ payload: [{ joins, leaves, updates, reason }] }) => [
      ...leaves.map((entry) => ({
        entry,
        text: `-${entry.key}${reason === undefined ? '' : ` (${reason})`}`,
      })),
      ...joins.map((entry) => ({ entry, text: `+${entry.key}` })),
      ...updates.map(({ entry }) => ({ entry, text: `~${entry.key}` })),
    ])
    .filter(({ entry }) => entry.topic !== '$node')
    .map(({ text }) => text)

/** A node as the observer sees it. Undefined if it is unknown or was purged. */
export const infoOf = (observer: SimNode, id: NodeId) => {
  const info = observer.tracker.nodes().find((node) => node.id === id)
  return (
    info && { status: info.status, reason: info.reason, incarnation: info.incarnation, entries: info.entries }
  )
}

/** Records the frames that syncs deliver from now on, as `owner to receiver`. */
export function recordFrames(net: SimulatedNetwork): string[] {
  const frames: string[] = []
  net.tap(({ kind, payload, to, delaysMs }) => {
    if (kind !== 'sync' || payload === undefined || delaysMs.length === 0) return
    const message = peekSync(payload)
    if (message?.$case === 'chunk' && message.value.head !== undefined)
      frames.push(`${message.value.owner} to ${to}`)
  })
  return frames
}
