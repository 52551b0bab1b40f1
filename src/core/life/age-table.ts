import type { NodeId } from '../frame.ts'
import type { Life, Member } from './member.ts'

/**
 * The most rows for nodes that are unknown here. Their ages are passed on too, because a gateway may know fewer nodes than those behind it.
 * The number is limited, because anybody can invent them.
 */
const MAX_UNKNOWN = 256

export interface Age {
  readonly tags: readonly number[]
  /**
   * Which of the two `tags` is sent. After a collision of the first, here or at another node, it stays the second, because that node may
   * still be unable to resolve the first.
   */
  tag: number | undefined
  /** Undefined if no member has the tag. */
  member: Member | undefined
  /** Copies of fields of `member`. Members have many object shapes in V8, which makes a loop over them several times slower. */
  life: Life['is'] | undefined
  beat: number
  downPeriodMs: number
  /** The node has certainly lived at this time. */
  livedAt: number
  /** The highest age that the node has lately reached again and again without being suspected. */
  usualMs: number
  /** The neighbour that has reported `livedAt`. */
  via: NodeId | undefined
}

function copy(member: Member, row: Age): void {
  row.member = member
  row.life = member.life.is
  row.beat = member.lastBeat.beat
  row.downPeriodMs = member.downPeriodMs ?? 0
}

/** When each node was last known to live. Every probe changes most rows, so they are changed in place, and cost no `step`. */
export class AgeTable {
  readonly #tagsOf: (node: NodeId, incarnation: number) => readonly number[]
  readonly #all = new Set<Age>()
  readonly #byNode = new Map<NodeId, Age>()
  readonly #byTag = new Map<number, readonly Age[]>()

  constructor(tagsOf: (node: NodeId, incarnation: number) => readonly number[]) {
    this.#tagsOf = tagsOf
  }

  get all(): ReadonlySet<Age> {
    return this.#all
  }

  livedAt(node: NodeId): number {
    return this.#byNode.get(node)?.livedAt ?? -Infinity
  }

  usualMs(node: NodeId): number {
    return this.#byNode.get(node)?.usualMs ?? 0
  }

  /** Whether a member has the tag. */
  isTaken(tag: number): boolean {
    return this.#byTag.get(tag)?.[0]?.member !== undefined
  }

  /** The row of a tag that a neighbour has sent, which is added if there is room. Undefined if two members share the tag. */
  rowOf(tag: number): Age | undefined {
    const rows = this.#byTag.get(tag)
    if (rows === undefined)
      return this.#all.size - this.#byNode.size < MAX_UNKNOWN ? this.#add([tag], undefined) : undefined
    const row = rows.length === 1 ? rows[0] : undefined
    if (row?.tags[1] === tag) row.tag = tag
    return row
  }

  /** Call it with each change of a member. */
  follow(member: Member): void {
    const { node, life, lastBeat } = member
    const row = this.#byNode.get(node)
    if (life.is !== 'gone' && row?.member?.lastBeat.incarnation === lastBeat.incarnation) {
      copy(member, row)
      return
    }
    if (row !== undefined) this.delete(row)
    if (life.is === 'gone') return
    const tags = this.#tagsOf(node, lastBeat.incarnation)
    const unknown = tags.flatMap((tag) => this.#byTag.get(tag) ?? []).filter((each) => !each.member)
    for (const each of unknown) this.delete(each)
    this.#byNode.set(node, this.#add(tags, member, unknown[0]?.livedAt))
  }

  delete(row: Age): void {
    this.#all.delete(row)
    if (row.member !== undefined) this.#byNode.delete(row.member.node)
    for (const tag of row.tags) this.#index(tag, this.#byTag.get(tag)?.filter((each) => each !== row) ?? [])
  }

  #add(tags: readonly number[], member: Member | undefined, livedAt = -Infinity): Age {
    const row: Age = {
      tags,
      tag: undefined,
      member,
      life: undefined,
      beat: 0,
      downPeriodMs: 0,
      livedAt,
      usualMs: 0,
      via: undefined,
    }
    if (member !== undefined) copy(member, row)
    this.#all.add(row)
    for (const tag of tags) this.#index(tag, (this.#byTag.get(tag) ?? []).concat(row))
    return row
  }

  #index(tag: number, rows: readonly Age[]): void {
    if (rows.length === 0) this.#byTag.delete(tag)
    else this.#byTag.set(tag, rows)
    const isUnique = (each: number | undefined): boolean =>
      each !== undefined && this.#byTag.get(each)?.length === 1
    for (const row of rows) if (!isUnique(row.tag)) row.tag = row.tags.find(isUnique)
  }
}
