import type { Timer } from '../../base/time/clock.ts'
import type { Load } from '../../base/time/load.ts'
import type { SharedTicks } from '../../base/time/ticker.ts'
import { TokenBucket } from '../../base/token-bucket.ts'
import type { NodeId } from '../../core/frame.ts'
import type { Age } from '../../core/life/age-table.ts'
import type { Evidence } from '../../core/life/evidence.ts'
import { OF_DOWN_PERIOD } from '../../core/life/deadlines.ts'
import type { Member } from '../../core/life/member.ts'
import type { Membership } from '../../core/membership.ts'
import { isLarge } from '../../core/scale.ts'
import {
  beatMark,
  DEAD_MARK,
  encodeRows,
  NO_MARK,
  readRows,
  tagsOf,
  type AgeRow,
  type Ages,
} from '../../wire/ages.ts'
import type { ResolvedTrackerOptions } from '../options.ts'
import { DRIFT, LinkClocks } from './link-clocks.ts'
import { MissedBeats } from './missed-beats.ts'

/** No member makes this node probe more often than the down period of the profile `local` does, ms. */
const MIN_PERIOD_MS = 800
/** A node without load may send so many extra pings for fresh ages in one probe period. Twice as many may go out at once. */
const EXTRA_PINGS = 16
/** The usual age of a node (`usualMs`) falls by this part of the time that passes. So a past peak stops delaying its suspicion. */
const FADING = 1 / 8

/**
 * What a neighbour has sent about a node. `isLater`: the node has lived later than was known here. `isNews`: the node was overdue here,
 * and this age ends that, or is lower by more than an eighth of the down period.
 */
interface ReadRow {
  readonly livedAt: number
  readonly mark: number
  readonly peer: NodeId
  readonly isLater: boolean
  readonly isNews: boolean
}

export interface AgePorts {
  readonly load: Load
  readonly ticks: SharedTicks
  readonly incarnation: () => number
  readonly beat: () => number
  /** Resolves when the peer has answered a new ping, or its time is over. */
  readonly ping: (peer: NodeId) => Promise<unknown>
  readonly sync: (peer: NodeId) => void
  readonly weigh: (node: NodeId, evidence: Evidence) => void
}

/**
 * Writes the ages into pings and pongs, and reads those of the neighbours. It does so in a cluster of any size, because a
 * neighbour may know more nodes than this one, and rely on the ages.
 *
 * Where nodes have many paths to each other, the usual probes spread an age within a few seconds. Along a chain of gateways, each
 * link could add a quarter of the down period. So when a node is overdue, this one pings the neighbour that last told of it. And
 * when it gets news of an overdue node, it pings each neighbour to which it has sent the overdue age.
 */
export class AgeExchange {
  /** Number of members that were up and overdue at the last `#look`. */
  overdue = 0
  readonly #options: ResolvedTrackerOptions
  readonly #membership: Membership
  readonly #ports: AgePorts
  readonly #clocks: LinkClocks
  readonly #missed: MissedBeats
  readonly #budget: TokenBucket
  /** Neighbours that have sent ages on their present connection, and when they last got some. Only they get rows. */
  readonly #readers = new Map<NodeId, number>()
  /** Neighbours that are to get a ping, and those that have not answered the last one yet. */
  readonly #untold = new Set<NodeId>()
  readonly #pinged = new Set<NodeId>()
  #own: { readonly incarnation: number; readonly tags: readonly number[]; isShared?: true } | undefined
  #periodMs: number
  /**
   * The age above which a node is overdue, as a part of the down period. It is lower after many deaths, because nodes are then suspected
   * sooner, so fresh ages must arrive sooner too.
   */
  #overdueAge: number = OF_DOWN_PERIOD.overdue
  #lookTimer: Timer | undefined
  #pingTimer: Timer | undefined
  #isClosed = false

  constructor(options: ResolvedTrackerOptions, membership: Membership, ports: AgePorts) {
    const seconds = options.probePeriodMs / 1_000
    this.#options = options
    this.#membership = membership
    this.#ports = ports
    this.#clocks = new LinkClocks(options, ports.incarnation(), () => this.spread())
    this.#missed = new MissedBeats(options, ports)
    this.#budget = new TokenBucket(EXTRA_PINGS / seconds, 2 * seconds)
    this.#periodMs = options.downPeriodMs
  }

  /** Whether this node sends probes only for their ages, and judges by them. In a small cluster, the heartbeats are frequent enough. */
  get #isActive(): boolean {
    return isLarge(this.#membership.counts)
  }

  /**
   * The down period within which the links must carry the ages. Between two nodes, the longer of their periods counts,
   * and any link may lie between them. So the shortest period that applies anywhere is the second shortest of the
   * cluster.
   */
  get periodMs(): number {
    return this.#isActive ? this.#periodMs : Infinity
  }

  get #ownTags(): readonly number[] {
    const incarnation = this.#ports.incarnation()
    if (this.#own?.incarnation !== incarnation)
      this.#own = { incarnation, tags: tagsOf(this.#options.transport.id, incarnation) }
    return this.#own.tags
  }

  connected(peer: NodeId): void {
    this.#pingSoon([peer])
  }

  disconnected(peer: NodeId): void {
    this.#readers.delete(peer)
    this.#untold.delete(peer)
  }

  /** For the ping or pong that goes to the peer now. */
  write(peer: NodeId): Ages {
    const now = this.#options.clock.now()
    const timestamps = this.#clocks.timestampsFor(peer, now)
    this.#untold.delete(peer)
    const isReader = this.#readers.has(peer)
    if (isReader) this.#readers.set(peer, now)
    return Object.assign(
      timestamps,
      encodeRows(isReader ? this.#rows(this.#clocks.trustedSince(peer), now) : []),
    )
  }

  read(peer: NodeId, ages: Ages): void {
    const [now, ownTags] = [this.#options.clock.now(), this.#ownTags]
    const sentAt = this.#clocks.read(peer, ages, now)
    if (!this.#readers.has(peer) && this.#options.transport.neighbours().includes(peer))
      this.#readers.set(peer, Infinity)
    if (ages.rows.length === 0) return
    // These ages were sent long ago, so the link has stalled and works again. A ping gets fresh ones.
    if (now - sentAt > OF_DOWN_PERIOD.exchange * this.#periodMs) this.#pingSoon([peer])
    if (sentAt === -Infinity) return
    let overdueSince = Infinity
    readRows(ages, (tag, ageMs, mark) => {
      if (tag === ownTags[1] && this.#own !== undefined) this.#own.isShared = true
      const row = tag === ownTags[0] || tag === ownTags[1] ? undefined : this.#membership.ages.rowOf(tag)
      if (row !== undefined)
        overdueSince = Math.min(overdueSince, this.#take(row, sentAt - ageMs, mark, peer, now))
    })
    if (overdueSince === Infinity) return
    for (const [other, toldAt] of this.#readers)
      if (other !== peer && toldAt > overdueSince) this.#pingSoon([other])
  }

  /** Sends the ages to all neighbours now. */
  spread(): void {
    this.#pingSoon([...this.#readers.keys()])
  }

  /** Looks for overdue nodes: now, and then at least eight times in a down period while this node is active. */
  watch(): void {
    if (this.#lookTimer !== undefined || this.#isClosed) return
    // If a node is almost overdue, look twice as often. Its fresh age may have to cross several links before the node is suspected.
    const isClose = this.#look(this.#options.clock.now()) > this.#overdueAge - OF_DOWN_PERIOD.step / 2
    if (!this.#isActive) return
    const again = (): void => {
      this.#lookTimer = undefined
      this.watch()
    }
    const ms = OF_DOWN_PERIOD.step * this.#periodMs * (isClose ? 1 / 2 : 1)
    this.#lookTimer = this.#ports.ticks.within(1, ms + 1, again) ?? this.#options.clock.setTimer(again, ms)
  }

  /** A member with this down period has come up. Returns true if the links must carry the ages more often now. */
  serve(downPeriodMs = Infinity): boolean {
    const beforeMs = this.#periodMs
    if (downPeriodMs >= beforeMs || beforeMs <= MIN_PERIOD_MS || !this.#isActive) return false
    this.#lookTimer?.cancel()
    this.#lookTimer = undefined
    this.watch()
    return this.#periodMs < beforeMs
  }

  close(): void {
    this.#isClosed = true
    this.#lookTimer?.cancel()
    this.#pingTimer?.cancel()
    this.#missed.close()
  }

  #rows(since: number, now: number): AgeRow[] {
    const [table, ownTags] = [this.#membership.ages, this.#ownTags]
    if (this.#own !== undefined && ownTags[0] !== undefined && table.isTaken(ownTags[0]))
      this.#own.isShared = true
    const ownTag = ownTags.slice(this.#own?.isShared === true ? 1 : 0).find((tag) => !table.isTaken(tag))
    const rows: AgeRow[] = ownTag === undefined ? [] : [[ownTag, 0, beatMark(this.#ports.beat())]]
    for (const row of table.all) {
      const { livedAt } = row
      const tag = row.tag === ownTags[0] ? row.tags[1] : row.tag
      if (tag === undefined || livedAt < since || now - livedAt > this.#periodOf(row)) continue
      rows.push([tag, (1 + DRIFT) * (now - livedAt), this.#markOf(row)])
    }
    return rows
  }

  #markOf(row: Age): number {
    // A firewall that refuses dials makes a living node look dead. If an age shows that the node has lived since, its
    // death is not passed on, although only an answer brings it back here.
    if (row.member?.life.is === 'dead') return row.livedAt < row.member.life.since ? DEAD_MARK : NO_MARK
    return row.life === 'up' && !this.#missed.has(row) ? beatMark(row.beat) : NO_MARK
  }

  /**
   * Records an age that `peer` has sent. If it is a fresh age of an overdue node, returns when that node became overdue, otherwise Infinity.
   */
  #take(row: Age, livedAt: number, mark: number, peer: NodeId, now: number): number {
    const { life, livedAt: before } = row
    const overdueMs = this.#overdueAge * this.#periodOf(row)
    const isFresher = now - livedAt <= overdueMs || livedAt > before + OF_DOWN_PERIOD.step * this.#periodMs
    const isNews = now - before > overdueMs && before > -Infinity && isFresher
    if (livedAt > before) {
      if (life === 'up' && now - before < this.#periodOf(row)) {
        // The usual age rises by at most one step at a time. Otherwise a single outage would raise it so far that the
        // next one is suspected late.
        const risenMs = Math.min(now - before, row.usualMs + OF_DOWN_PERIOD.step * this.#periodOf(row))
        row.usualMs = Math.max(risenMs, row.usualMs - FADING * (livedAt - before))
      }
      row.livedAt = livedAt
      row.via = peer
    }
    this.#judge(row, { livedAt, mark, peer, isLater: livedAt > before, isNews }, now)
    return isNews ? before + overdueMs : Infinity
  }

  /** Passes a row to `step` if it can change the state of the member. Most rows only refresh the age of a node that is up, and skip that. */
  #judge(row: Age, { livedAt, mark, peer, isLater, isNews }: ReadRow, now: number): void {
    const { member, life } = row
    const isActive = this.#isActive
    const isCurrent = isActive && this.#missed.compare(row, mark, peer, isNews, now)
    if (member === undefined) return
    const isDoubted = isActive && (life === 'suspected' || (life === 'down' && isCurrent))
    // This node has missed the hint about a death: its own neighbours have died too, or it has only just learned of the node.
    const hasMissedHint =
      mark === DEAD_MARK &&
      member.proof.lostAt === undefined &&
      ((isDoubted && now - row.livedAt > this.#overdueAge * this.#periodOf(row)) || this.#isHearsay(member))
    if (hasMissedHint) this.#ports.weigh(member.node, { is: 'markedDead' })
    else if (isDoubted || (life === 'joining' && isLater))
      this.#ports.weigh(member.node, { is: 'lived', at: livedAt, via: peer })
  }

  /** Whether the member has come up for the first time, and has given no sign of life since. */
  #isHearsay(member: Member): boolean {
    const { life, answeredAt } = member
    return answeredAt === undefined && 'upAt' in life && life.upAt > this.#membership.heardAt(member)
  }

  /** The shortest time after which any observer takes the node down. */
  #periodOf({ downPeriodMs }: Age): number {
    return Math.max(this.#periodMs, downPeriodMs)
  }

  /**
   * Counts overdue members, asks for their ages, and updates `#periodMs`. Returns the highest age of a member that is not suspected, as a
   * part of its down period.
   */
  #look(now: number): number {
    const ownMs = this.#options.downPeriodMs
    let [shortestMs, secondMs, highest] = [ownMs, Infinity, 0]
    this.overdue = 0
    this.#overdueAge = this.#membership.haveManyDied(now) ? OF_DOWN_PERIOD.step : OF_DOWN_PERIOD.overdue
    for (const row of this.#membership.ages.all) {
      const { life, livedAt, via, downPeriodMs } = row
      const age = (now - livedAt) / this.#periodOf(row)
      if (life === undefined && age > 1) this.#membership.ages.delete(row)
      if (life !== 'up' && life !== 'suspected') continue
      const itsMs = Math.max(Math.min(MIN_PERIOD_MS, ownMs), downPeriodMs || ownMs)
      secondMs = Math.min(secondMs, Math.max(shortestMs, itsMs))
      shortestMs = Math.min(shortestMs, itsMs)
      if (life === 'up' && age < 1) highest = Math.max(highest, age)
      if (age <= this.#overdueAge) continue
      this.overdue++
      if (age < 1 - OF_DOWN_PERIOD.ask && via !== undefined && this.#readers.has(via)) this.#pingSoon([via])
    }
    this.#periodMs = secondMs === Infinity ? ownMs : secondMs
    return highest
  }

  #pingSoon(peers: readonly NodeId[], delayMs = 0): void {
    if (!this.#isActive || this.#isClosed) return
    for (const peer of peers) this.#untold.add(peer)
    if (this.#untold.size > 0) this.#pingTimer ??= this.#options.clock.setTimer(() => this.#ping(), delayMs)
  }

  #ping(): void {
    const now = this.#options.clock.now()
    // If other nodes have a shorter down period, this one must ping more often for them. So each ping then takes less
    // of the budget.
    const cost = this.#ports.load.stretch * Math.min(1, this.#periodMs / this.#options.downPeriodMs)
    this.#pingTimer = undefined
    for (const peer of this.#untold) {
      if (this.#pinged.has(peer)) continue
      if (!this.#budget.take(cost, now)) {
        this.#pingSoon([], Math.ceil(this.#budget.waitMs(cost, now)))
        return
      }
      this.#untold.delete(peer)
      this.#pinged.add(peer)
      void this.#ports.ping(peer).then(() => {
        this.#pinged.delete(peer)
        this.#pingSoon([])
      })
    }
  }
}
