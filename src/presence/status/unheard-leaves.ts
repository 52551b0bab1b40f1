import { ChurnMap } from '../../base/churn-map.ts'
import { outsideRequests } from '../../base/context.ts'
import type { Timer } from '../../base/time/clock.ts'
import { inBackground } from '../../base/time/system.ts'
import type { Entry } from '../../core/frame.ts'
import type { Json } from '../../core/json.ts'
import { Monitor } from '../../tracker/monitors/monitor.ts'
import { CLAIM_TOPICS, NOTE_TOPICS } from '../../tracker/trust/entry-kinds.ts'
import type { Diff } from '../../tracker/types.ts'
import { isUserTopic } from '../arguments.ts'
import type { PresenceNode } from '../node.ts'
import { idOf, Notes } from '../notes.ts'
import { audienceOf } from './office.ts'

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
 * While an audience has lost its last listener, writes a reminder of each user who leaves this node. So the next listener can report
 * them (S8). It runs until the node closes, because users stay when their presence closes.
 */
export class UnheardLeaves {
  readonly #local: PresenceNode
  readonly #settleMs: number
  readonly #reminders: Notes
  /** The last leave of each key. While somebody listens, only the recent ones, which that listener may miss if it closes now. */
  readonly #leaves = new ChurnMap<string, Leave>()
  /** The audiences that have had a listener, and have none now. Each with the time at which it counts as gone for good. */
  readonly #vacant = new Map<Json | undefined, number>()
  /** When this node first saw each claim. */
  #claims = new Map<string, number>()
  /** When a new listener last had to learn of the leaves. */
  #takenAt = -Infinity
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
    if (joins.some(isClaim) || leaves.some(isClaim)) this.#reviewAudiences(leaves.filter(isClaim))
    if (!this.#isVacant && tracker.count(CLAIM_TOPICS.status) === 0) return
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

  get #isVacant(): boolean {
    return this.#vacant.size > 0 && Math.max(...this.#vacant.values()) > this.#local.clock.now()
  }

  /** A new listener may get the entries of this node only after a user has left, and so never see that user. */
  get #isUnheard(): boolean {
    return this.#isVacant || this.#local.clock.now() < this.#takenAt + this.#settleMs
  }

  /** A listener that began a short time ago may never have seen the recent leaves, also if this node saw it before the other one ended. */
  #reviewAudiences(ended: readonly Entry<Json>[]): void {
    const { tracker, clock, options } = this.#local
    const [now, wasVacant, claims] = [clock.now(), this.#isVacant, tracker.list(CLAIM_TOPICS.status)]
    this.#claims = new Map(claims.map(idOfClaim).map((id) => [id, this.#claims.get(id) ?? now]))
    const settled = claims.filter(
      (claim) => (this.#claims.get(idOfClaim(claim)) ?? now) + this.#settleMs <= now,
    )
    const unheard = new Set(ended.map(audienceOf)).difference(new Set(settled.map(audienceOf)))
    for (const audience of unheard) this.#vacant.set(audience, now + options.permdownPeriodMs)
    for (const claim of claims) this.#vacant.delete(audienceOf(claim))
    if (unheard.size > 0) for (const leave of this.#leaves.values()) this.#remindOf(leave)
    if (unheard.size > 0 || wasVacant) this.#takenAt = now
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
    const [now, isVacant, isUnheard] = [clock.now(), this.#isVacant, this.#isUnheard]
    for (const leave of this.#leaves.values()) {
      // The rate of writes may have refused it.
      if (isUnheard) this.#remindOf(leave)
      const keptMs = isUnheard && leave.monitor !== undefined ? options.permdownPeriodMs : this.#settleMs
      if (now < leave.at + keptMs) continue
      if (isVacant && leave.monitor === undefined) this.#warnOfLoss()
      this.#forget(leave.entry)
    }
    this.#hasWarned &&= isVacant
    if (this.#leaves.size > 0) this.#sweepSoon()
  }

  #warnOfLoss(): void {
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.#local.warn(
      'the last listener of the event status, or the last writer of a table of last seen, has closed. This node has no room for further users who leave, so the next one will not report them. Correct your table when presence.authoritative is true, as recordLastSeen does',
    )
  }
}

const isClaim = ({ topic }: Entry<Json>): boolean => topic === CLAIM_TOPICS.status

const idOfClaim = ({ node, incarnation, ref }: Entry<Json>): string => `${node} ${incarnation} ${ref}`
