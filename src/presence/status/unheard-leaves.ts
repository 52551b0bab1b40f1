import { ChurnMap } from '../../base/churn-map.ts'
import { outsideRequests } from '../../base/context.ts'
import type { Timer } from '../../base/time/clock.ts'
import { inBackground } from '../../base/time/system.ts'
import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { Monitor } from '../../tracker/monitors/monitor.ts'
import { CANDIDACY_TOPICS, NOTE_TOPICS } from '../../tracker/trust/entry-kinds.ts'
import type { Diff } from '../../tracker/types.ts'
import { isUserTopic } from '../arguments.ts'
import type { PresenceNode } from '../node.ts'
import { idOf, Notes } from '../notes.ts'
import { audienceOf } from './election.ts'

const SWEEP_MS = 1_000
/** The part of the room for notes that these reminders may fill. The audiences that still listen need the rest. */
const ROOM = 3 / 4

interface Leave {
  readonly entry: Entry<Json>
  /** By `clock.now()`, and in ms since the epoch. */
  readonly at: number
  readonly since: number
  /** That of its reminder, once it is written. */
  monitor?: Monitor
}

const followed = new WeakSet<object>()

/**
 * While an audience is unheard, writes a reminder of each user who has left this node, so that its next listener can report them (R8).
 * It runs until the node closes, because users stay when their presence closes.
 *
 * An audience is unheard from the end of one of its candidacies until this node has known another one for a settling time, or for
 * `permdownPeriodMs` if none comes. A younger listener does not count, because it may get this node's entries only after the leave.
 */
export class UnheardLeaves {
  readonly #local: PresenceNode
  readonly #settleMs: number
  readonly #reminders: Notes
  /** The last leave of each key. While somebody listens, only the recent ones, which that listener may miss if it closes now. */
  readonly #leaves = new ChurnMap<string, Leave>()
  /** When this node first saw each candidacy. */
  #candidacies = new Map<string, number>()
  /** When each unheard audience last lost a candidacy. */
  readonly #endedAt = new Map<Json | undefined, number>()
  #unheardUntil = -Infinity
  #hasWarned = false
  #sweep: Timer | undefined

  /** Idempotent. */
  static follow(local: PresenceNode, graceMs: number): void {
    if (followed.has(local.tracker)) return
    followed.add(local.tracker)
    const leaves = new UnheardLeaves(local, graceMs)
    local.tracker.on('diff', (diff) => leaves.#apply(diff)).once('close', () => leaves.#sweep?.cancel())
  }

  private constructor(local: PresenceNode, graceMs: number) {
    this.#local = local
    this.#settleMs = local.options.downPeriodMs + graceMs
    this.#reminders = new Notes(local, NOTE_TOPICS.reminders, this.#settleMs)
    this.#reviewAudiences([])
  }

  #apply({ node, joins, leaves }: Diff): void {
    const { tracker, clock } = this.#local
    if (tracker.closed) return
    if (joins.some(isCandidacy) || leaves.some(isCandidacy)) this.#reviewAudiences(leaves.filter(isCandidacy))
    if (!this.#isUnheard && tracker.count(CANDIDACY_TOPICS.status) === 0) return
    const isOwn = node === tracker.id
    if (!isOwn && this.#leaves.size === 0) return
    // If a user has moved on and left there, the reminder needs that later time.
    for (const entry of leaves.filter((each) =>
      isOwn ? isUserTopic(each.topic) : this.#leaves.has(idOf(each)),
    )) {
      const leave = { entry, at: clock.now(), since: Math.floor(clock.wallNow()) }
      this.#forget(entry)
      this.#leaves.set(idOf(entry), leave)
      if (this.#isUnheard) this.#remindOf(leave)
      this.#sweepSoon()
    }
    if (isOwn && this.#leaves.size > 0) for (const entry of joins) this.#forget(entry)
  }

  get #isUnheard(): boolean {
    return this.#local.clock.now() < this.#unheardUntil
  }

  #reviewAudiences(ended: readonly Entry<Json>[]): void {
    const { tracker, clock, options } = this.#local
    const [now, candidacies] = [clock.now(), tracker.list(CANDIDACY_TOPICS.status)]
    const seenAt = (candidacy: Entry<Json>): number => this.#candidacies.get(idOfCandidacy(candidacy)) ?? now
    this.#candidacies = new Map(candidacies.map((candidacy) => [idOfCandidacy(candidacy), seenAt(candidacy)]))
    for (const candidacy of ended) this.#endedAt.set(audienceOf(candidacy), now)
    this.#unheardUntil = -Infinity
    for (const [audience, endedAt] of this.#endedAt) {
      const oldest = Math.min(
        ...candidacies.filter((candidacy) => audienceOf(candidacy) === audience).map(seenAt),
      )
      const until = Math.min(oldest + this.#settleMs, endedAt + options.permdownPeriodMs)
      if (until <= now) this.#endedAt.delete(audience)
      this.#unheardUntil = Math.max(this.#unheardUntil, until)
    }
    if (this.#isUnheard) for (const leave of this.#leaves.values()) this.#remindOf(leave)
  }

  #remindOf(leave: Leave): void {
    if (leave.monitor !== undefined || !this.#local.progress.canAddNote(ROOM)) return
    const monitor = new Monitor()
    if (this.#reminders.tellOf(leave.entry, { since: leave.since }, monitor) !== undefined)
      leave.monitor = monitor
  }

  #forget(entry: Entry<Json>): void {
    const leave = this.#leaves.get(idOf(entry))
    this.#leaves.delete(idOf(entry))
    leave?.monitor?.close()
  }

  #sweepSoon(): void {
    const clock = inBackground(this.#local.clock)
    this.#sweep ??= outsideRequests(() => clock.setTimer(() => this.#onSweep(), SWEEP_MS))
  }

  #onSweep(): void {
    const { tracker, clock, options } = this.#local
    this.#sweep = undefined
    if (tracker.closed) return
    const [now, isUnheard] = [clock.now(), this.#isUnheard]
    for (const leave of this.#leaves.values()) {
      // The rate of writes may have refused it.
      if (isUnheard) this.#remindOf(leave)
      const keptMs = isUnheard && leave.monitor !== undefined ? options.permdownPeriodMs : this.#settleMs
      if (now < leave.at + keptMs) continue
      if (isUnheard && leave.monitor === undefined) this.#warnOfLoss()
      this.#forget(leave.entry)
    }
    this.#hasWarned &&= isUnheard
    if (this.#leaves.size > 0) this.#sweepSoon()
  }

  #warnOfLoss(): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.#local.warn(
      'the last listener of the event status, or the last writer of a table of last seen, has closed. This node has no room for further users who leave, so the next one may not report them. Correct your table when presence.authoritative is true, as recordLastSeen does',
    )
  }
}

const isCandidacy = ({ topic }: Entry<Json>): boolean => topic === CANDIDACY_TOPICS.status

const idOfCandidacy = ({ node, incarnation, ref }: Entry<Json>): string => `${node} ${incarnation} ${ref}`
