import { createHash } from 'node:crypto'
import { RollcallError } from '../../base/errors.ts'
import { inBackground } from '../../base/time/system.ts'
import type { NodeId } from '../../core/frame.ts'
import type { NodeInfo } from '../../tracker/types.ts'
import type { Presence, ReporterRole } from '../presence.ts'
import { COMPARISON, isAboutData, MARK_SLOTS, MAX_MARK_OWNER, type Mark, type Table } from './table.ts'
import type { TopicFilter } from './topics.ts'

/** Longest time between two renewals of a mark, ms. */
const RENEW_MS = 5_000
/** Pause after the table has rejected a mark, ms. Each error costs the pool a connection. */
const REJECTED_MS = 60_000

/** A mark whose owner is not up in this cluster. */
interface Stray extends Mark {
  readonly isKnown: boolean
  /** Since it became a stray. So its owner still runs. */
  readonly isRenewed: boolean
}

/**
 * Finds out whether another cluster writes the same table. While a cluster has users, its reporter keeps a mark there.
 *
 * The name of a cluster cannot tell two clusters apart: a server without `join` has the same name as the others. So a mark names
 * the node that wrote it. It is that of another cluster if this node does not know its owner, or if the owner renews it although
 * it is down here, as across a network split. A writer may not delete rows, so the marks share a few slots.
 *
 * After a restart of all servers, the mark of the earlier ones counts as that of another cluster until it expires. By default,
 * that is before the first comparison. Nobody renews it, so it is never reported.
 */
export class Marks {
  /** Time between two calls of `tick`, ms. */
  readonly periodMs: number
  readonly #presence: Presence
  readonly #role: ReporterRole
  readonly #table: Table
  readonly #isWanted: TopicFilter
  readonly #owner: number
  /** A mark must last until the next reporter has noticed that the host of its owner is lost. */
  readonly #lifeMs: number
  /** The owners that have left the cluster, for as long as their marks can last. The tracker forgets such a node at once. */
  readonly #departed = new Set<number>()
  /** At the last reading. */
  #strays: readonly Stray[] = []
  #readAt = -Infinity
  /** Until then, the lack of other marks proves nothing. */
  #unsureUntil = -Infinity
  #rejectedUntil = -Infinity
  #hasTicked = true

  constructor(
    presence: Presence,
    role: ReporterRole,
    table: Table,
    isWanted: TopicFilter,
    comparePeriodMs: number,
  ) {
    this.periodMs = Math.min(comparePeriodMs, RENEW_MS)
    this.#presence = presence
    this.#role = role
    this.#table = table
    this.#isWanted = isWanted
    const { tracker } = presence
    this.#owner = ownerOf(tracker.id)
    this.#lifeMs = 2 * this.periodMs + tracker.downPeriodMs
    tracker.on('node_purged', this.#onPurged)
    presence.once('close', () => tracker.off('node_purged', this.#onPurged))
  }

  /** Whether `refresh` has work. A cluster without users has nothing to protect, and only follows the marks that it has found. */
  get isDue(): boolean {
    return this.#hasTicked && this.#role.isReporting() && (this.#hasOthers || this.#hasUsers)
  }

  tick(): void {
    this.#hasTicked = this.#presence.clock.now() >= this.#rejectedUntil
  }

  /** Reads the marks, and renews that of this node, at most once for each tick. Never rejects. */
  async refresh(): Promise<void> {
    if (!this.isDue) return
    this.#hasTicked = false
    try {
      const slot = await this.#read()
      if (this.#hasUsers && slot !== undefined) await this.#table.saveMark(slot, this.#owner, this.#lifeMs)
    } catch (error) {
      // The rows of users are saved without a mark. If the database is away, their statements report that.
      if (isAboutData(error as RollcallError)) this.#rejectedUntil = this.#presence.clock.now() + REJECTED_MS
    }
  }

  /** Whether another cluster may have users in the table. False if the table cannot hold marks. Rejects as `Table`. */
  async isShared(): Promise<boolean> {
    try {
      await this.#read()
    } catch (error) {
      if (!isAboutData(error as RollcallError)) throw error
    }
    return this.#hasOthers || this.#presence.clock.now() < this.#unsureUntil
  }

  get #hasUsers(): boolean {
    return !this.#presence.closed && this.#presence.topics().some(this.#isWanted)
  }

  get #hasOthers(): boolean {
    return this.#strays.some(({ isKnown, isRenewed }) => !isKnown || isRenewed)
  }

  /** Returns the slot for the mark of this node. Undefined if all are taken. */
  async #read(): Promise<number | undefined> {
    const marks = await this.#table.marks()
    this.#judge(marks)
    const own = marks.find(({ owner }) => owner === this.#owner)
    return own?.slot ?? MARK_SLOTS.find((slot) => !marks.some((mark) => mark.slot === slot))
  }

  #judge(marks: readonly Mark[]): void {
    const now = this.#presence.clock.now()
    // All marks expire while the database is away, and the other cluster needs a moment to renew its own.
    if (this.#hasOthers && now - this.#readAt > 3 * this.periodMs) this.#unsureUntil = now + 2 * RENEW_MS
    this.#readAt = now
    const statuses = new Map(this.#presence.tracker.nodes().map(({ id, status }) => [ownerOf(id), status]))
    const wasActive = this.#strays.some(({ isRenewed }) => isRenewed)
    this.#strays = marks
      .filter(({ owner }) => statuses.get(owner) !== 'up')
      .map((mark) => {
        const before = this.#strays.find(({ owner }) => owner === mark.owner)
        const isRenewed = before !== undefined && (before.isRenewed || before.expiresAt < mark.expiresAt)
        return { ...mark, isRenewed, isKnown: statuses.has(mark.owner) || this.#departed.has(mark.owner) }
      })
    if (!wasActive && this.#strays.some(({ isRenewed }) => isRenewed)) this.#report()
  }

  readonly #onPurged = ({ node }: { readonly node: NodeInfo }): void => {
    const owner = ownerOf(node.id)
    this.#departed.add(owner)
    inBackground(this.#presence.clock).setTimer(() => this.#departed.delete(owner), this.#lifeMs)
  }

  #report(): void {
    const text =
      `another cluster writes the table ${this.#table.name} too, so comparisons set nobody offline. ` +
      'Give each cluster a table of its own with the option table. If all servers should be one cluster, check their options join, cluster and secret, and the network between them'
    this.#presence.reportProblem(COMPARISON.topic, new RollcallError('ROLLCALL_LAST_SEEN_SHARED', text))
  }
}

const ownerOf = (node: NodeId): number =>
  createHash('sha256').update(node).digest().readUInt32BE() % MAX_MARK_OWNER
