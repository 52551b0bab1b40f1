import type { Frame, NodeId } from '../../core/frame.ts'
import { entrySizeOf } from '../../core/heap-size.ts'
import type { Json } from '../../core/json.ts'
import type { Change } from '../../core/owner-state.ts'
import { HAS_FIXED_PACE, type PaceMark, type ResolvedTrackerOptions } from '../options.ts'
import type { Timer } from '../../base/time/clock.ts'
import { kindOf, NOTE_TOPICS, type EntryKind } from '../trust/entry-kinds.ts'
import { Pace } from './pace.ts'

/** Decides when unsent writes go out, if they do not wait for the next tick. */
export class FlushSchedule {
  readonly #options: ResolvedTrackerOptions
  readonly #flush: () => void
  /**
   * Services have their own pace, so that busy presences do not delay them. Levers have none. Undefined: only
   * `flushIntervalMs` spaces the beats.
   */
  readonly #paces: Readonly<Record<Exclude<EntryKind, 'library'>, Pace>> | undefined
  /** The paces of the unsent writes. */
  readonly #waiting = new Set<Pace>()
  /** Estimated size of the unsent entries. */
  #bytes = 0
  #next: { readonly at: number; readonly timer: Timer } | undefined
  #flushedAt = -Infinity

  /** @param flush - sends the unsent writes */
  constructor(options: ResolvedTrackerOptions & PaceMark, flush: () => void) {
    this.#options = options
    this.#flush = flush
    const { broadcastPeriodMs } = options
    if (options.flush === 'eager' && options[HAS_FIXED_PACE] !== true)
      this.#paces = { application: new Pace(broadcastPeriodMs), service: new Pace(broadcastPeriodMs) }
  }

  /** Whether a paced beat follows the last one within a period. Then a tick need not send the writes. */
  get replacesTick(): boolean {
    if (this.#paces === undefined || this.#next === undefined) return false
    return this.#next.at <= this.#flushedAt + this.#options.broadcastPeriodMs
  }

  /** This node changed its entries. */
  wrote({ joins, leaves, updates }: Change<Json>): void {
    if (this.#options.flush === 'period') return
    for (const entry of joins) this.#add(entry.topic, entrySizeOf(entry))
    for (const { entry } of updates) this.#add(entry.topic, entrySizeOf(entry))
    for (const { topic } of leaves) this.#add(topic, 0)
    // A beat that is too large for gossip makes every other node sync. A few long metas can cause that well below `MANY_WRITES`.
    if (this.#bytes >= this.#options.maxFrameBytes / 2) this.hurry()
  }

  /** Flushes as soon as `flushIntervalMs` allows. */
  hurry(): void {
    this.#flushAt(-Infinity)
  }

  /** Another node sent a beat. */
  heard(author: NodeId, { from, writes }: Frame<Json>): void {
    // A snapshot does not make its author count as a writer, because a new node sends snapshots even if it writes nothing.
    if (this.#paces === undefined || from === 0 || writes.length === 0) return
    const now = this.#options.clock.now()
    this.#paces.application.heard(author, now)
    if (writes.some((write) => write.kind === 'put' && kindOf(write.topic) === 'service'))
      this.#paces.service.heard(author, now)
  }

  /** All writes were sent, for whatever reason. */
  flushed(now: number): void {
    this.cancel()
    this.#flushedAt = now
    for (const pace of this.#waiting) pace.sent(now)
    this.#waiting.clear()
    this.#bytes = 0
  }

  cancel(): void {
    this.#next?.timer.cancel()
    this.#next = undefined
  }

  #add(topic: string, bytes: number): void {
    this.#bytes += bytes
    const kind = topic === NOTE_TOPICS.visits ? 'application' : kindOf(topic)
    const pace = kind === 'library' ? undefined : this.#paces?.[kind]
    if (pace !== undefined) this.#waiting.add(pace)
    this.#flushAt(pace?.dueAt ?? -Infinity)
  }

  #flushAt(dueAt: number): void {
    const { clock, flushIntervalMs } = this.#options
    const at = Math.max(dueAt, this.#flushedAt + flushIntervalMs)
    if (this.#next !== undefined && this.#next.at <= at) return
    this.cancel()
    const fire = (): void => {
      this.#next = undefined
      this.#flush()
    }
    this.#next = { at, timer: clock.setTimer(fire, Math.max(0, at - clock.now())) }
  }
}
