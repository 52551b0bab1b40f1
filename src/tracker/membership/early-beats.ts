import { compareHeads, type Head, type NodeId } from '../../core/frame.ts'
import { ENTRY_BYTES } from '../../core/heap-size.ts'
import type { ReceivedBeat } from '../../wire/gossip.ts'
import { usageOf } from '../trust/usage.ts'

/** Estimated memory for the beats of all owners together. A node with a low `maxReplicaBytes` gives them an eighth of that. */
const MAX_BYTES = 16 * 1024 * 1024
/** Most beats that are kept of one owner. An owner with `flush: 'eager'` sends so many in ten seconds. */
const MAX_BEATS = 512

export interface EarlyBeat {
  readonly beat: ReceivedBeat
  readonly via: NodeId
  readonly bytes: number
}

/**
 * Keeps the latest beats that cannot be applied yet, because earlier writes of their owner are missing. A sync takes some round trips,
 * and the owner goes on writing. If its beats were dropped meanwhile, each sync would end with a new gap.
 */
export class EarlyBeats {
  readonly #maxBytes: number
  /** Each list is in the order of the versions. The owner whose beat was added most recently comes last. */
  readonly #beats = new Map<NodeId, EarlyBeat[]>()
  #bytes = 0

  constructor(maxReplicaBytes: number) {
    this.#maxBytes = Math.min(MAX_BYTES, maxReplicaBytes / 8)
  }

  /** Without room, the oldest beats go first: the sync is most likely to bring their writes. */
  add(owner: NodeId, via: NodeId, beat: ReceivedBeat): void {
    if (beat.writes.length === 0) return
    const { application, service, library } = usageOf(beat.writes).size
    const bytes = application + service + library + ENTRY_BYTES * beat.writes.length
    const beats = this.#beats.get(owner) ?? []
    const before = beats.findLastIndex((each) => compareHeads(each.beat.head, beat.head) <= 0)
    beats.splice(before + 1, 0, { beat, via, bytes })
    this.#beats.delete(owner)
    this.#beats.set(owner, beats)
    this.#bytes += bytes
    if (beats.length > MAX_BEATS) this.#shift(owner)
    for (const each of this.#beats.keys()) {
      if (this.#bytes <= this.#maxBytes) return
      while (this.#bytes > this.#maxBytes && this.#shift(each) !== undefined);
    }
  }

  /** Removes and returns the beat that continues the head. Forgets those that the head has passed. */
  takeNext(owner: NodeId, held: Head): EarlyBeat | undefined {
    for (let next = this.#beats.get(owner)?.[0]; next !== undefined; next = this.#beats.get(owner)?.[0]) {
      const { head, from } = next.beat
      const isNews = compareHeads(head, held) > 0
      if (isNews && (head.incarnation !== held.incarnation || from > held.version)) return undefined
      this.#shift(owner)
      if (isNews) return next
    }
    return undefined
  }

  forget(owner: NodeId): void {
    while (this.#shift(owner) !== undefined);
  }

  #shift(owner: NodeId): EarlyBeat | undefined {
    const beats = this.#beats.get(owner)
    const first = beats?.shift()
    this.#bytes -= first?.bytes ?? 0
    if (beats?.length === 0) this.#beats.delete(owner)
    return first
  }
}
