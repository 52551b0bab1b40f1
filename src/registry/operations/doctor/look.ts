import type { NodeId } from '../../../core/frame.ts'
import type { ExaminedNode, Survey, UnansweredNode, ViewedNode } from '../../../tracker/views/types.ts'
import { nameOf } from '../../observers/words.ts'
import type { OwnFacts } from './own-facts.ts'
import type { Finding } from './types.ts'

/** Time for a write to reach all nodes, even if the broadcast period is very short. */
const MIN_PAUSE_MS = 1_000

const SILENCES: readonly (UnansweredNode['reason'] | undefined)[] = ['timeout', 'unreachable', 'dead']

/** Time between two surveys. A write waits for up to one period, and gets a second one to arrive. */
export const pauseMsOf = ({ broadcastPeriodMs }: { readonly broadcastPeriodMs: number }): number =>
  Math.max(MIN_PAUSE_MS, 2 * broadcastPeriodMs)

/** Finds one kind of problem. It must show in the earlier look and in the later one. Pure. */
export type Check = (earlier: Look, later: Look) => Finding[]

/** What one node believes of another. */
export interface Opinion {
  readonly viewer: ExaminedNode
  readonly row: ViewedNode
}

/** A survey, and what the asking node knew at that time. */
export interface Observation extends Survey {
  readonly own?: OwnFacts
}

/** An observation with indexes. */
export class Look {
  readonly views: readonly ExaminedNode[]
  readonly unanswered: readonly UnansweredNode[]
  readonly own: OwnFacts | undefined
  readonly #views = new Map<NodeId, ExaminedNode>()
  readonly #unanswered: ReadonlyMap<NodeId, UnansweredNode>
  /** By the node that they are about, then by viewer. */
  readonly #opinions = new Map<NodeId, Map<NodeId, Opinion>>()

  constructor({ views, unanswered, own }: Observation) {
    this.own = own
    this.views = views
    this.unanswered = unanswered
    this.#unanswered = new Map(unanswered.map((node) => [node.id, node]))
    for (const viewer of views) {
      this.#views.set(viewer.id, viewer)
      for (const row of viewer.nodes) {
        this.#opinions.getOrInsertComputed(row.id, () => new Map()).set(viewer.id, { viewer, row })
      }
    }
  }

  viewOf(node: NodeId): ExaminedNode | undefined {
    return this.#views.get(node)
  }

  /** Also for a node that did not answer. */
  nameOf(id: NodeId): string {
    return nameOf(this.viewOf(id) ?? this.#unanswered.get(id) ?? { id, name: '' })
  }

  /** Whether the node gave no sign of life. */
  isSilent(node: NodeId): boolean {
    return SILENCES.includes(this.#unanswered.get(node)?.reason)
  }

  /** Undefined if the view of the viewer does not list the node. */
  rowOf(viewer: NodeId, node: NodeId): ViewedNode | undefined {
    return this.#opinions.get(node)?.get(viewer)?.row
  }

  opinionsOf(node: NodeId): Opinion[] {
    return [...(this.#opinions.get(node)?.values() ?? [])]
  }
}

/** The later views for which a condition holds in both looks. */
export const lasting = (earlier: Look, later: Look, holds: (view: ExaminedNode) => boolean): ExaminedNode[] =>
  later.views.filter((view) => {
    const before = earlier.viewOf(view.id)
    return before !== undefined && holds(before) && holds(view)
  })

/** The items by key, the largest group first. */
export function groupBy<Item, Key>(items: readonly Item[], keyOf: (item: Item) => Key): [Key, Item[]][] {
  return [...Map.groupBy(items, keyOf)].sort(([, a], [, b]) => b.length - a.length)
}
