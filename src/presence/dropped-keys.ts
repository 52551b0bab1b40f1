import type { Timer } from '../base/time/clock.ts'
import type { Entry, NodeId } from '../core/frame.ts'
import type { Json } from '../core/json.ts'
import type { PresenceNode } from './node.ts'
import { idOf } from './notes.ts'

type Local = Pick<PresenceNode, 'clock' | 'progress'>

const MIN_CHECK_MS = 250
const NO_FIELDS = Object.freeze({})

interface Dropped {
  /** Without their metas, which took the room. */
  readonly entries: Map<string, Entry<Json>>
  /** At the last check, the node had all entries of the owner again, or the owner was down. */
  isOver: boolean
}

/**
 * The keys whose entries a full node has dropped. As far as it knows, these users are still there. It learns who has left only
 * when it has the entries of their owner again, or when the owner goes down.
 */
export class DroppedKeys {
  readonly #local: Local
  readonly #checkMs: number
  readonly #onKnown: (entry: Entry<Json>) => void
  readonly #owners = new Map<NodeId, Dropped>()
  #timer: Timer | undefined

  /** @param onKnown - called for each key, at least `graceMs` after the tracker shows the truth about it again */
  constructor(local: Local, graceMs: number, onKnown: (entry: Entry<Json>) => void) {
    this.#local = local
    this.#checkMs = Math.max(MIN_CHECK_MS, graceMs)
    this.#onKnown = onKnown
  }

  /** Remembers the key of an entry that has left, if the node has dropped it. */
  noteLeave(entry: Entry<Json>): void {
    if (!this.#local.progress.lacksEntriesOf(entry.node)) return
    const entries = this.#owners.get(entry.node)?.entries ?? new Map<string, Entry<Json>>()
    this.#owners.set(entry.node, {
      entries: entries.set(idOf(entry), { ...entry, meta: NO_FIELDS }),
      isOver: false,
    })
    this.#timer ??= this.#local.clock.setTimer(this.#check, this.#checkMs)
  }

  noteJoin(entry: Entry<Json>): void {
    this.#owners.get(entry.node)?.entries.delete(idOf(entry))
  }

  all(): Entry<Json>[] {
    return [...this.#owners.values()].flatMap(({ entries }) => [...entries.values()])
  }

  has(entry: Entry<Json>): boolean {
    for (const { entries } of this.#owners.values()) if (entries.has(idOf(entry))) return true
    return false
  }

  close(): void {
    this.#timer?.cancel()
    this.#owners.clear()
  }

  readonly #check = (): void => {
    const known: Entry<Json>[][] = []
    for (const [node, dropped] of this.#owners) {
      const wasOver = dropped.isOver
      dropped.isOver = !this.#local.progress.lacksEntriesOf(node)
      if (wasOver && dropped.isOver && this.#owners.delete(node)) known.push([...dropped.entries.values()])
    }
    this.#timer = this.#owners.size > 0 ? this.#local.clock.setTimer(this.#check, this.#checkMs) : undefined
    for (const entry of known.flat()) this.#onKnown(entry)
  }
}
