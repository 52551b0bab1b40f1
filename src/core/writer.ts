import type { Frame, NodeId, Put, Remove, Write } from './frame.ts'
import type { Change } from './owner-state.ts'
import type { Replica } from './replica.ts'

/** A write without its version. A put without a `ref` creates an entry. */
export type Draft<V> =
  | (Omit<Put<V>, 'version' | 'ref'> & { readonly ref: number | undefined })
  | Omit<Remove, 'version'>

/**
 * Writes this node's own entries. Nothing else may do so: every version must be used exactly once (J6).
 *
 * Own writes enter the replica as frames, in the same way as the writes of other nodes.
 */
export class Writer<V> {
  readonly #replica: Replica<V>
  readonly #node: NodeId
  #incarnation: number
  #version = 0
  /** Version up to which `takeFrame` has returned the writes. */
  #taken = 0
  /** Version after the last step that had a removal with a reason. */
  #lastReason = 0

  constructor(replica: Replica<V>, node: NodeId, incarnation: number) {
    this.#replica = replica
    this.#node = node
    this.#incarnation = incarnation
    replica.receive(node, { incarnation, from: 0, to: 0, writes: [] })
    replica.show(node)
  }

  get incarnation(): number {
    return this.#incarnation
  }

  get version(): number {
    return this.#version
  }

  /** Number of entries. */
  get size(): number {
    return this.#state().entries.size
  }

  /** Number of writes that `takeFrame` has not returned yet. */
  get pending(): number {
    return this.#version - this.#taken
  }

  /** Applies all drafts in one step. Returns the change, and the refs in the order of the drafts. */
  write(drafts: readonly Draft<V>[]): { readonly change: Change<V>; readonly refs: readonly number[] } {
    const from = this.#version
    const writes = drafts.map((draft, index): Write<V> => {
      const version = from + index + 1
      if (draft.kind === 'remove') return { kind: 'remove', version, ref: draft.ref, reason: draft.reason }
      const { topic, key, meta } = draft
      return { kind: 'put', version, ref: draft.ref ?? version, topic, key, meta }
    })
    const change = this.#join({ incarnation: this.#incarnation, from, to: from + writes.length, writes })
    this.#version = from + writes.length
    if (drafts.some((draft) => draft.kind === 'remove' && draft.reason !== undefined))
      this.#lastReason = this.#version
    return { change, refs: writes.map((write) => write.ref) }
  }

  /**
   * Returns all writes since the last call as one frame. Without new writes it is a heartbeat.
   *
   * @param maxEntries - if this node has at most so many entries, the frame is a snapshot. New removals still go out as a delta, because a
   * snapshot lacks their reasons
   */
  takeFrame(maxEntries = 0): Frame<V> {
    const state = this.#state()
    const [incarnation, from, to] = [this.#incarnation, this.#taken, this.#version]
    this.#taken = to
    // After many removals, `frameSince` would choose the shorter snapshot. That would lose their reasons, so send the delta.
    if (from > 0 && from >= state.horizon && from < this.#lastReason)
      return { incarnation, from, to, writes: state.writesSince(from) }
    const frame = state.frameSince({ incarnation, version: from })
    const isSmall = state.entries.size <= maxEntries && frame.writes.every(({ kind }) => kind === 'put')
    return isSmall ? state.frameSince({ incarnation: 0, version: 0 }) : frame
  }

  /**
   * Continues in a higher incarnation with the same entries, refs and versions. Used to refute a peer that knows a later
   * incarnation of this node. Other nodes start again from a snapshot (J4).
   */
  reincarnate(incarnation: number): Change<V> {
    const { writes } = this.#state().frameSince({ incarnation: 0, version: 0 })
    this.#incarnation = incarnation
    this.#taken = 0
    return this.#join({ incarnation, from: 0, to: this.#version, writes })
  }

  #state() {
    const state = this.#replica.state(this.#node)
    if (state === undefined) throw new Error(`the replica has no state of its own node ${this.#node}`)
    return state
  }

  #join(frame: Frame<V>): Change<V> {
    const received = this.#replica.receive(this.#node, frame)
    // J6: this is the only writer, so its next write always fits.
    if (received.kind !== 'applied')
      throw new Error(`the node's own writes up to version ${frame.to} were not applied: ${received.kind}`)
    return received.change
  }
}
