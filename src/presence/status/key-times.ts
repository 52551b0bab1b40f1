import { ChurnMap } from '../../base/churn-map.ts'
import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import type { PresenceNode } from '../node.ts'
import { NOTE_TOPICS } from '../../tracker/trust/entry-kinds.ts'
import type { Diff } from '../../tracker/types.ts'
import { idOf, readNote } from '../notes.ts'

type Local = Pick<PresenceNode, 'tracker' | 'clock' | 'options' | 'knowledge'>

interface Times {
  readonly cameAt: number
  /** The latest time at which a connection that has ended since was known to be open. */
  seenAt: number
}

/**
 * When each online key came and was last seen, by the wall clock of this node. `since` comes from here.
 *
 * If a leave arrives late, it counts from the last moment at which this node knew better. So a report errs towards the
 * past, and of two reports of one leave, the later time is the better one.
 */
export class KeyTimes {
  readonly #local: Local
  readonly #times = new ChurnMap<string, Times>()
  /** The last tick at which this node was not behind after a pause. */
  #awakeAt: number

  constructor(local: Local) {
    this.#local = local
    this.#awakeAt = this.now
  }

  get now(): number {
    return Math.floor(this.#local.clock.wallNow())
  }

  tick(): void {
    this.#awakeAt = this.#upToDateAt
  }

  came(entry: Entry<Json>): void {
    this.#times.set(idOf(entry), { cameAt: this.now, seenAt: this.#upToDateAt })
  }

  cameAt(entry: Entry<Json>): number {
    return this.#times.get(idOf(entry))?.cameAt ?? this.now
  }

  /** When a key left that has no entry. */
  leftAt(entry: Entry<Json>): number {
    return this.#times.get(idOf(entry))?.seenAt ?? this.now
  }

  /**
   * The time of a leave of which another node reminds this one. Two nodes see a leave up to a beat apart, and that must not move
   * a time that was reported already.
   *
   * @param told - comes from the other node, so it may be no number. It lies in the future if that node's clock is ahead
   * @param known - the time that this node has for the leave
   */
  remindedAt(told: Json | undefined, known: number | undefined): number {
    if (typeof told !== 'number') return known ?? this.now
    const at = Math.min(Math.max(0, told), this.now)
    return known !== undefined && at <= known + this.#local.options.broadcastPeriodMs ? known : at
  }

  forget(entry: Entry<Json>): void {
    this.#times.delete(idOf(entry))
  }

  apply({ node, joins, leaves, reason }: Diff): void {
    // The users of a silent node leave only after `downPeriodMs`. They count as last seen when their node was last
    // heard.
    const silenceMs = reason === 'silent' ? Math.ceil(this.#local.tracker.silenceOf(node)) : 0
    const seenAt = Math.min(this.#upToDateAt, this.now - silenceMs)
    const visits = joins.flatMap((entry) => (entry.topic === NOTE_TOPICS.visits && readNote(entry)) || [])
    for (const entry of leaves.concat(visits)) {
      const times = this.#times.get(idOf(entry))
      if (times !== undefined) times.seenAt = Math.max(times.seenAt, seenAt)
    }
  }

  get #upToDateAt(): number {
    return this.#local.knowledge.has('caughtUp') ? this.now : this.#awakeAt
  }
}
