import type { Entry, NodeId } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { Diff, DownReason, EntryUpdate } from '../../tracker/types.ts'

/** The combined changes of one entry: what readers saw first, and what they will see. */
interface CombinedChange {
  readonly before: Entry<Json> | undefined
  readonly after: Entry<Json> | undefined
  /** For a removed entry: why its node went down, and the reason that the owner gave. */
  readonly reason: DownReason | undefined
  readonly ownerReason: string | undefined
}

/**
 * Collects the diffs of a freeze and combines them per node. An entry that came and went is left out; an entry that
 * changed many times changes once. Memory is proportional to the difference, not to the duration.
 */
export class HeldDiffs {
  readonly #byNode = new Map<NodeId, Map<string, CombinedChange>>()

  add({ node, joins, leaves, updates, reasons, reason }: Diff): void {
    const changes = this.#byNode.get(node) ?? new Map<string, CombinedChange>()
    for (const entry of leaves) {
      put(changes, { before: entry, after: undefined, reason, ownerReason: reasons?.get(entry.ref) })
    }
    for (const { entry, previous } of updates) put(changes, { before: previous, after: entry, ...GOES_ON })
    for (const entry of joins) put(changes, { before: undefined, after: entry, ...GOES_ON })
    if (changes.size > 0) this.#byNode.set(node, changes)
    else this.#byNode.delete(node)
  }

  /**
   * Removes and returns the next diff; undefined when nothing is left. There is one diff per node, in the order in
   * which the nodes first changed. Since a diff has only one reason, each reason for which entries went gets an
   * earlier diff of its own: all entries of an old incarnation go before any of a new one appears.
   */
  shift(): Diff | undefined {
    for (const [node, changes] of this.#byNode) {
      const gone = [...changes.values()].filter(({ after }) => after === undefined)
      const reason = gone.find((turn) => turn.reason !== undefined)?.reason
      const own = gone.filter((turn) => turn.reason === undefined)
      if (reason === undefined) {
        this.#byNode.delete(node)
        return diffOf(node, [...changes.values()], undefined)
      }
      // Removals by the owner come first: its node may be down afterwards.
      const first = own.length > 0 ? own : gone.filter((turn) => turn.reason === reason)
      for (const { before } of first) if (before !== undefined) changes.delete(keyOf(before))
      if (changes.size === 0) this.#byNode.delete(node)
      return diffOf(node, first, own.length > 0 ? undefined : reason)
    }
    return undefined
  }

  clear(): void {
    this.#byNode.clear()
  }
}

const GOES_ON = { reason: undefined, ownerReason: undefined } as const

const keyOf = ({ incarnation, ref, topic, key }: Entry<Json>): string =>
  `${incarnation}/${ref}\n${topic}\n${key}`

function put(changes: Map<string, CombinedChange>, turn: CombinedChange): void {
  const entry = turn.after ?? turn.before
  if (entry === undefined) return
  const key = keyOf(entry)
  const known = changes.get(key)
  const before = known === undefined ? turn.before : known.before
  // With equal incarnation and ref, the same version means the same entry (J6).
  if (before?.version === turn.after?.version) changes.delete(key)
  else changes.set(key, { ...turn, before })
}

function diffOf(node: NodeId, changes: readonly CombinedChange[], reason: DownReason | undefined): Diff {
  const joins: Entry<Json>[] = []
  const leaves: Entry<Json>[] = []
  const updates: EntryUpdate[] = []
  const reasons = new Map<number, string>()
  for (const { before, after, ownerReason } of changes) {
    if (before === undefined) {
      if (after !== undefined) joins.push(after)
    } else if (after === undefined) {
      leaves.push(before)
      if (ownerReason !== undefined) reasons.set(before.ref, ownerReason)
    } else updates.push({ entry: after, previous: before })
  }
  return Object.freeze({ node, joins, leaves, updates, reasons, reason })
}
