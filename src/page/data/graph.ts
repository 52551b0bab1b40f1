import type { Examination } from '../../registry/operations/doctor/types.ts'
import { compareText, nodeLabel } from './format.ts'
import { isDead, isDoubt } from './node-health.ts'

/** More nodes do not fit on the circle. Those in doubt are drawn first. */
const MAX_NODES = 100

/**
 * The gravest first. `dead`: it did not answer, and another node has proof of its death. `lost`: at least half of the others doubt
 * it. `doubted`: some do. `mute`: none does, but it did not answer.
 */
const STATUSES = ['dead', 'lost', 'doubted', 'mute', 'trusted'] as const

export type Status = (typeof STATUSES)[number]

export interface GraphNode {
  readonly id: string
  readonly name: string
  readonly zone: string
  readonly status: Status
  /** Number of nodes that suspect it or have it as down. */
  readonly doubters: number
  readonly hasAnswered: boolean
  /** Place on the circle, in radians. The nodes of one zone are together. */
  readonly angle: number
}

export interface Graph {
  readonly nodes: readonly GraphNode[]
  /** `isDoubted`: one end doubts the other, or does not know of the connection. */
  readonly links: readonly { readonly from: GraphNode; readonly to: GraphNode; readonly isDoubted: boolean }[]
  /** Number of nodes that are not drawn. */
  readonly omitted: number
}

/**
 * Who is connected to whom, and who is in doubt. Cost: one pass over all views.
 *
 * It has only the nodes that the asking node knows. That node forgets one that says goodbye, while another that has missed
 * the goodbye takes it for dead.
 */
export function graphOf({ views, unanswered }: Examination): Graph {
  const viewsById = new Map(views.map((view) => [view.id, view]))
  const doubters = new Map<string, Set<string>>()
  const dead = new Set<string>()
  for (const view of views) {
    for (const belief of view.nodes.filter(isDoubt)) {
      const { id } = belief
      if (isDead(belief) && !viewsById.has(id)) dead.add(id)
      doubters.set(id, (doubters.get(id) ?? new Set<string>()).add(view.id))
    }
  }
  const all = [...unanswered, ...views].map(({ id, name, zone }) => {
    const [count, hasAnswered] = [doubters.get(id)?.size ?? 0, viewsById.has(id)]
    const others = views.length - Number(hasAnswered)
    return {
      id,
      name: nodeLabel(id, name),
      zone: zone ?? '',
      status: dead.has(id) ? ('dead' as const) : statusOf(count, others, hasAnswered),
      doubters: count,
      hasAnswered,
    }
  })
  const drawn = all
    .sort((a, b) => STATUSES.indexOf(a.status) - STATUSES.indexOf(b.status))
    .slice(0, MAX_NODES)
    .sort((a, b) => compareText(a.zone, b.zone) || compareText(a.name, b.name))
  const nodes = drawn.map((node, at) => ({ ...node, angle: (2 * Math.PI * (at + 0.5)) / drawn.length }))
  const links = nodes.flatMap((from, at) =>
    nodes.slice(at + 1).flatMap((to) => {
      const ends = [
        viewsById.get(from.id)?.neighbours.includes(to.id),
        viewsById.get(to.id)?.neighbours.includes(from.id),
      ]
      if (!ends.includes(true)) return []
      const isDoubted =
        ends.includes(false) ||
        doubters.get(from.id)?.has(to.id) === true ||
        doubters.get(to.id)?.has(from.id) === true
      return [{ from, to, isDoubted }]
    }),
  )
  return { nodes, links, omitted: all.length - nodes.length }
}

function statusOf(doubters: number, others: number, hasAnswered: boolean): Status {
  if (doubters === 0) return hasAnswered ? 'trusted' : 'mute'
  return 2 * doubters >= others ? 'lost' : 'doubted'
}
