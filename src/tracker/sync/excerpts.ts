import { compareHeads, type Head, type NodeId, type Put, type Write } from '../../core/frame.ts'
import { writesSizeOf } from '../../core/heap-size.ts'
import type { Json } from '../../core/json.ts'
import { toPut } from '../../core/owner-state.ts'
import { HEARTBEAT_BYTES, splitExcerpt, type ExcerptPart, type ExcerptWrites } from '../../wire/excerpt.ts'
import { encodeHeartbeat, type ReceivedBeat } from '../../wire/gossip.ts'
import { WIRE_LIMITS } from '../../wire/limits.ts'
import type { Broadcaster } from '../gossip/broadcaster.ts'
import type { KnownNodes } from '../membership/known-nodes.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import { kindOf } from '../trust/entry-kinds.ts'
import type { Arriving } from '../trust/memory-budget.ts'

/** Every node forwards an excerpt. So an owner publishes at most this many bytes of excerpts per ms on average, however often it is asked. */
const BYTES_PER_MS = 100
/** Size of one requested owner in a heartbeat: its id, and the tag and length of the field, bytes. */
const REQUEST_BYTES = WIRE_LIMITS.maxOwnerBytes + 3

/** The parts of an excerpt. Gossip delivers them in any order. */
interface Parts {
  readonly head: Head
  readonly byRef: Map<number, Write<Json>>
  readonly reserved: Arriving
  grewAt: number
}

/**
 * Asks owners by gossip for their services and entries of the library, and answers such requests. A full node with a partial copy cannot
 * pass on these entries in a sync, because they do not match the digest. It can forward gossip, which the owner signs (C1, J7).
 */
export class Excerpts {
  readonly #options: ResolvedTrackerOptions
  readonly #known: KnownNodes
  readonly #broadcaster: Broadcaster
  readonly #toAsk = new Set<NodeId>()
  /**
   * The owners that this node has asked. An excerpt that another node asked for is ignored: it could replace a whole copy by a partial
   * one, although a sync is about to update that copy.
   */
  readonly #awaited = new Set<NodeId>()
  readonly #arriving = new Map<NodeId, Parts>()
  #isAsked = false
  #pausedUntil = -Infinity

  constructor(options: ResolvedTrackerOptions, known: KnownNodes, broadcaster: Broadcaster) {
    this.#options = options
    this.#known = known
    this.#broadcaster = broadcaster
  }

  /** The request goes out with the next tick, if writes of the owner are still missing. */
  ask(owner: NodeId): void {
    this.#toAsk.add(owner)
    this.#awaited.add(owner)
  }

  /** Returns the excerpt that this beat completes. */
  receive(author: NodeId, { head, wantedExcerpts, excerpt }: ReceivedBeat): ExcerptWrites | undefined {
    const { transport } = this.#options
    if (wantedExcerpts?.includes(transport.id) === true && transport.allows(author)) this.#isAsked = true
    return excerpt !== undefined && this.#awaited.has(author)
      ? this.#collect(author, head, excerpt)
      : undefined
  }

  tick(now: number): void {
    for (const owner of this.#awaited) {
      if (this.#known.isBehind(owner)) continue
      this.#awaited.delete(owner)
      this.#toAsk.delete(owner)
    }
    for (const [owner, { grewAt }] of this.#arriving)
      if (now - grewAt > this.#options.syncTimeoutMs) this.#release(owner)
    if (this.#toAsk.size > 0) this.#request()
    if (this.#isAsked && now >= this.#pausedUntil) this.#answer(now)
  }

  #collect(owner: NodeId, head: Head, { writes, total, leftOut }: ExcerptPart): ExcerptWrites | undefined {
    const order = compareHeads(head, this.#arriving.get(owner)?.head ?? head)
    if (order < 0) return undefined
    if (order > 0) this.#release(owner)
    const parts: Parts = this.#arriving.get(owner) ?? {
      head,
      byRef: new Map(),
      reserved: { application: 0, rest: 0 },
      grewAt: 0,
    }
    const added = writes.filter(({ ref }) => !parts.byRef.has(ref))
    if (added.length === 0 || !this.#known.budget.reserve(parts.reserved, 'rest', writesSizeOf(added)))
      return undefined
    for (const write of added) parts.byRef.set(write.ref, write)
    parts.grewAt = this.#options.clock.now()
    this.#arriving.set(owner, parts)
    if (parts.byRef.size < total) return undefined
    this.#release(owner)
    return { writes: [...parts.byRef.values()].sort((a, b) => a.version - b.version), leftOut }
  }

  #release(owner: NodeId): void {
    const parts = this.#arriving.get(owner)
    if (parts !== undefined) this.#known.budget.release(parts.reserved, 'rest')
    this.#arriving.delete(owner)
  }

  #request(): void {
    const most = Math.max(1, (this.#options.maxFrameBytes - HEARTBEAT_BYTES) / REQUEST_BYTES)
    const wantedExcerpts = [...this.#toAsk].slice(0, most)
    for (const owner of wantedExcerpts) this.#toAsk.delete(owner)
    this.#publish({ wantedExcerpts })
  }

  #answer(now: number): void {
    const { transport, maxFrameBytes } = this.#options
    const puts: Put<Json>[] = []
    let [leftOut, bytes] = [0, 0]
    for (const entry of this.#known.replica.entriesOf(transport.id)) {
      if (kindOf(entry.topic) === 'application') leftOut++
      else puts.push(toPut(entry))
    }
    for (const excerpt of splitExcerpt(puts, leftOut, maxFrameBytes)) bytes += this.#publish({ excerpt })
    this.#isAsked = false
    this.#pausedUntil = now + bytes / BYTES_PER_MS
  }

  /** Returns the length of the message. */
  #publish(addition: Parameters<typeof encodeHeartbeat>[1]): number {
    // Sends the pending writes first. Otherwise the head in this heartbeat would be ahead of them, and all nodes would see a gap.
    this.#broadcaster.flush()
    const message = encodeHeartbeat(this.#broadcaster.head(), addition)
    if (message.length <= this.#options.maxFrameBytes) void this.#broadcaster.send(message)
    return message.length
  }
}
