import type { Entry, Frame, Head, NodeId, Put, Write } from './frame.ts'
import { join } from './join.ts'
import { WriteLog } from './write-log.ts'

/** How one frame changed the entries of an owner. Lists are in the owner's write order. */
export interface Change<V> {
  readonly joins: readonly Entry<V>[]
  readonly leaves: readonly Entry<V>[]
  readonly updates: readonly { readonly entry: Entry<V>; readonly previous: Entry<V> }[]
  /** Reasons for `leaves`, by ref, where the owner gave one. A snapshot has none. */
  readonly reasons?: ReadonlyMap<number, string> | undefined
}

/** Result of `receive`. When the frame starts a new incarnation, `leaves` has the entries of the old one. */
export type Received<V> =
  | { readonly kind: 'stale' }
  | { readonly kind: 'gap'; readonly have: number }
  | { readonly kind: 'applied'; readonly change: Change<V> }

/** Up to this many writes are sent as a delta even if a snapshot is shorter: only a delta has reasons of removals. */
const MIN_DELTA_WRITES = 128

/** The head of an unknown owner. It is below every real head. */
export const NO_HEAD: Head = Object.freeze({ incarnation: 0, version: 0 })

/**
 * The entries of one owner in a replica. They are always a state that the owner really had at `head` (J1).
 *
 * The owner keeps its own entries in the same way, so every node can answer `frameSince`.
 */
export class OwnerState<V> {
  readonly node: NodeId
  readonly #logLimit: number
  #head: Head | undefined
  /**
   * By ref. An update must not delete the key first: a Map walks over deleted keys until it is rehashed, so repeated
   * updates of one entry would get slow.
   */
  #entries = new Map<number, Entry<V>>()
  #log: WriteLog
  #topic = ''

  constructor(node: NodeId, logLimit: number) {
    this.node = node
    this.#logLimit = logLimit
    this.#log = new WriteLog(logLimit, 0)
  }

  /** Undefined before the first frame. */
  get head(): Head | undefined {
    return this.#head
  }

  get entries(): ReadonlyMap<number, Entry<V>> {
    return this.#entries
  }

  /** Oldest version for which `frameSince` can answer with a delta. */
  get horizon(): number {
    return this.#log.horizon
  }

  /** Number of remembered writes: less than twice the log limit, or than half the entries. */
  get logLength(): number {
    return this.#log.length
  }

  /**
   * Applies a frame. Cost: proportional to the frame, and for a snapshot also to the entries it replaces.
   *
   * @param isRepair - the entries held here are wrong, so a snapshot of the same version replaces them
   */
  receive(frame: Frame<V>, isRepair = false): Received<V> {
    const joined = join(isRepair ? undefined : this.#head, frame)
    switch (joined.kind) {
      case 'stale':
      case 'gap':
        return joined
      case 'extend':
        return { kind: 'applied', change: this.#extend(joined.head, joined.writes) }
      case 'replace':
        return { kind: 'applied', change: this.#replace(joined.head, this.#entriesOf(frame), isRepair) }
    }
  }

  /**
   * Returns the frame that a replica at `have` needs to catch up. The frame is empty when nothing is missing.
   *
   * It is a snapshot when `have` is empty, of another incarnation, or older than the log. It is also a snapshot when the
   * delta would have more than 128 writes and be longer than the snapshot. Cost: proportional to the frame.
   */
  frameSince(have: Head): Frame<V> {
    const { incarnation, version: to } = this.#head ?? NO_HEAD
    const from = have.incarnation === incarnation ? have.version : 0
    if (from >= to) return { incarnation, from: to, to, writes: [] }
    const isShort = this.#log.countSince(from) <= Math.max(MIN_DELTA_WRITES, this.#entries.size)
    if (from === 0 || from < this.#log.horizon || !isShort) {
      return { incarnation, from: 0, to, writes: Array.from(this.#entries.values(), toPut).sort(byVersion) }
    }
    return { incarnation, from, to, writes: this.writesSince(from) }
  }

  /** The last write to each ref after a version, as far as the log reaches back. */
  writesSince(from: number): Write<V>[] {
    const writes: Write<V>[] = []
    this.#log.forEachSince(from, (logged) => {
      if (logged.kind === 'remove') {
        writes.push(logged)
        return
      }
      const entry = this.#entries.get(logged.ref)
      // If the entry is gone or has another version, this put is outdated: a later write to its ref follows in the log.
      if (entry?.version === logged.version) writes.push(toPut(entry))
    })
    return writes
  }

  #extend(head: Head, writes: readonly Write<V>[]): Change<V> {
    const joins: Entry<V>[] = []
    const leaves: Entry<V>[] = []
    const updates: { entry: Entry<V>; previous: Entry<V> }[] = []
    let reasons: Map<number, string> | undefined
    for (const write of writes) {
      // A write whose ref equals its version creates the entry, so there is no previous one to look up.
      const previous = write.ref === write.version ? undefined : this.#entries.get(write.ref)
      if (write.kind === 'put') {
        const entry = this.#toEntry(head.incarnation, write)
        this.#entries.set(write.ref, entry)
        if (previous !== undefined && !isMoved(previous, entry)) updates.push({ entry, previous })
        else {
          if (previous !== undefined) leaves.push(previous)
          joins.push(entry)
        }
      } else if (previous !== undefined) {
        this.#entries.delete(write.ref)
        leaves.push(previous)
        if (write.reason !== undefined) (reasons ??= new Map()).set(write.ref, write.reason)
      }
      this.#log.append(write, this.#entries.size)
    }
    this.#head = head
    return { joins, leaves, updates, reasons }
  }

  #entriesOf({ incarnation, writes }: Frame<V>): Map<number, Entry<V>> {
    const entries = new Map<number, Entry<V>>()
    for (const write of writes)
      if (write.kind === 'put') entries.set(write.ref, this.#toEntry(incarnation, write))
    return entries
  }

  #replace(head: Head, after: Map<number, Entry<V>>, isRepair: boolean): Change<V> {
    const isSameIncarnation = this.#head?.incarnation === head.incarnation
    const before = this.#entries
    const joins: Entry<V>[] = []
    const leaves: Entry<V>[] = []
    const updates: { entry: Entry<V>; previous: Entry<V> }[] = []
    for (const [ref, entry] of after) {
      const previous = isSameIncarnation ? before.get(ref) : undefined
      if (previous === undefined) joins.push(entry)
      // J6: the same ref and version mean the same write, so the existing object stays. A repair also compares the content.
      else if (previous.version === entry.version && (!isRepair || isSame(previous, entry)))
        after.set(ref, previous)
      else if (isMoved(previous, entry)) {
        leaves.push(previous)
        joins.push(entry)
      } else updates.push({ entry, previous })
    }
    for (const entry of before.values()) if (!isSameIncarnation || !after.has(entry.ref)) leaves.push(entry)

    this.#head = head
    this.#entries = after
    this.#log = new WriteLog(this.#logLimit, head.version)
    return { joins, leaves, updates }
  }

  #toEntry(incarnation: number, { ref, version, topic, key, meta }: Put<V>): Entry<V> {
    // Most entries of an owner share a topic. One string for all of them saves memory.
    if (topic !== this.#topic) this.#topic = topic
    return { node: this.node, incarnation, ref, version, topic: this.#topic, key, meta }
  }
}

export const toPut = <V>({ version, ref, topic, key, meta }: Entry<V>): Put<V> => ({
  kind: 'put',
  version,
  ref,
  topic,
  key,
  meta,
})

/**
 * Whether an owner has given an entry another topic or key. Only a hostile owner does so. It counts as a removal and a new
 * entry, because readers follow an entry by its topic and key.
 */
const isMoved = (a: Entry<unknown>, b: Entry<unknown>): boolean => a.topic !== b.topic || a.key !== b.key

/** Whether two entries have the same content. Only for repairs, because it is slow. */
const isSame = (a: Entry<unknown>, b: Entry<unknown>): boolean =>
  JSON.stringify(toPut(a)) === JSON.stringify(toPut(b))

const byVersion = (a: Write<unknown>, b: Write<unknown>): number => a.version - b.version
