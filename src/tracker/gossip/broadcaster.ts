import type { Frame, NodeId, SignedHead } from '../../core/frame.ts'
import { metaSizeOf } from '../../core/heap-size.ts'
import type { Json } from '../../core/json.ts'
import { OF_DOWN_PERIOD } from '../../core/life/deadlines.ts'
import type { Membership } from '../../core/membership.ts'
import type { Change } from '../../core/owner-state.ts'
import type { Writer } from '../../core/writer.ts'
import { encodeBeat } from '../../wire/gossip.ts'
import type { TrafficCounter } from '../traffic-counter.ts'
import { heartbeatPeriods, type ResolvedTrackerOptions } from '../options.ts'
import { SLOW, type MeasuredLoad } from '../../base/time/load.ts'
import type { OwnHead } from '../trust/own-head.ts'
import { FlushSchedule } from './flush-schedule.ts'
import { Heartbeats } from './heartbeats.ts'
import { ENOUGH_NEIGHBOURS, reachOf, type Reach } from './reach.ts'
import type { RepairQueue } from './repair-queue.ts'

/**
 * So many beats after a node has started, and after it has joined, are snapshots if it has few entries. Most other nodes do not know it
 * yet. After a delta, each of them would have to sync, and a cluster that starts at once would be busy with that.
 */
const FIRST_BEATS = 6
const FEW_ENTRIES = 16
/**
 * This many writes wait neither for the next tick nor for their pace. More may not fit into one beat, and then all
 * other nodes have to sync.
 */
const MANY_WRITES = 500
/**
 * An owner with many entries needs more than `MANY_WRITES` for an early beat: one write for so many entries, or enough to fill half a beat.
 * Each beat costs every node a hash over all blocks of the owner, so a large owner should send fewer.
 */
const ENTRIES_PER_WRITE = 20
/** So many writes cause an early beat, however large the owner is. A beat with so many blocks each receiver for about 10 ms. */
const MOST_WRITES = 2_000

/** Most challenges that one beat answers. Each takes 4 bytes. */
const MAX_ANSWERS = 512

/** Only a plain beat may be left to few forwarders. */
type BeatKind = 'plain' | 'urgent' | 'goodbye'

export interface BroadcasterParts {
  readonly writer: Writer<Json>
  readonly ownHead: OwnHead
  readonly traffic: TrafficCounter
  readonly membership: Membership
  readonly load: MeasuredLoad
  readonly queue: RepairQueue
}

/**
 * Publishes the beats of this node.
 *
 * - Writes go out with the next tick (`flush: 'period'`) or when `FlushSchedule` says (`flush: 'eager'`, or many writes).
 * - Without writes there are heartbeats, when `Heartbeats` says.
 * - Most beats are left to few forwarders, because each copy costs its receiver as much CPU as the message itself.
 */
export class Broadcaster {
  readonly #options: ResolvedTrackerOptions
  readonly #writer: Writer<Json>
  readonly #ownHead: OwnHead
  readonly #traffic: TrafficCounter
  readonly #membership: Membership
  readonly #load: MeasuredLoad
  readonly #queue: RepairQueue
  readonly #schedule: FlushSchedule
  readonly #heartbeats: Heartbeats
  #beat = 0
  /** Number of the last beat that may be a snapshot. */
  #lastFirstBeat = FIRST_BEATS
  /** The frame of the last beat. The goodbye repeats it. */
  #lastFrame: Frame<Json> | undefined
  /** How the queued answer must be sent. One beat answers all who have asked, so this combines their demands. */
  #owed: { readonly kind: BeatKind; readonly restartsHeartbeats: boolean } | undefined
  /** The challenges that the answer in the queue will repeat. */
  readonly #challenges = new Set<number>()
  /** When the last beat was sent that every node forwards to all. */
  #floodedAt = -Infinity
  /** Since when every beat has had writes. */
  #writingSince = Infinity
  /** The last beat had writes, and may have missed some nodes. */
  #mayHaveMissed = false
  /** Writes that fill half a beat, judged by the last beat with many of them. */
  #fittingWrites = MANY_WRITES
  /** If the first sync has not ended by this time, it counts as slow. Infinity unless this node waits for it. */
  #firstSyncDueAt = Infinity
  /** When this node got its first neighbour, and the number of its last beat before that. */
  #connected: { readonly at: number; readonly beat: number } | undefined
  /** The next beat is the introduction: the first beat after the first sync. See `introduce`. */
  #isNew = false
  /** The neighbours that got the last beat, if they were few and no early heartbeat follows it. If one fails, others may miss that beat. */
  #carriers: readonly NodeId[] = []
  /** One of the `#carriers` has failed, so another beat is flooded as soon as there are enough neighbours. */
  #mustRepeat = false
  #missedAt = -Infinity
  #stopped = false

  constructor(
    options: ResolvedTrackerOptions,
    { writer, ownHead, traffic, membership, load, queue }: BroadcasterParts,
  ) {
    this.#options = options
    this.#writer = writer
    this.#ownHead = ownHead
    this.#traffic = traffic
    this.#membership = membership
    this.#load = load
    this.#queue = queue
    this.#schedule = new FlushSchedule(options, () => this.flush())
    this.#heartbeats = new Heartbeats(options, membership, load)
  }

  get #hasRareHeartbeats(): boolean {
    return this.#heartbeats.rarity > 1
  }

  /**
   * Whether a new node under load skips its periodic beats until its first sync, after which `introduce` sends the same entries anyway. It
   * waits for half a heartbeat interval at most, because the first sync may never come.
   */
  get #awaitsIntroduction(): boolean {
    const { clock, broadcastPeriodMs } = this.#options
    if (this.#load.knowsCluster || !this.#load.hasDelays || this.#connected === undefined) return false
    // Once a beat has gone out over a connection, other nodes may hold entries of this one. Later changes must not
    // wait, or those nodes would show outdated entries.
    if (this.#beat > this.#connected.beat && this.#writer.pending > 0) return false
    return clock.now() < this.#connected.at + (heartbeatPeriods(this.#options) / 2) * broadcastPeriodMs
  }

  /** The signed head of this node's present state. */
  head(left = false): SignedHead {
    // Rounded up, so that the promise is never shorter than meant.
    const promiseMs = Math.ceil(this.#heartbeats.maxPeriods * this.#options.broadcastPeriodMs)
    return this.#ownHead.sign({ beat: this.#beat, promiseMs, left })
  }

  /** Number of the last beat in this incarnation. */
  get beat(): number {
    return this.#beat
  }

  /** Called once per broadcast period. */
  tick(): void {
    // A listener of the same tick may have closed the tracker. Nothing may follow the goodbye.
    if (this.#stopped || this.#awaitsIntroduction) return
    if (this.#needsShortBeat()) this.#answer(undefined, 'urgent', false)
    if (this.#mustRepeat && this.#options.transport.neighbours().length >= ENOUGH_NEIGHBOURS) {
      this.#mustRepeat = false
      this.floodBeatWithin(0)
    }
    if (this.#writer.pending > 0) {
      if (!this.#schedule.replacesTick) this.#flush()
      return
    }
    const now = this.#options.clock.now()
    const isMissed = now < this.#missedAt + this.#options.permdownPeriodMs
    if (this.#heartbeats.takeDue(now))
      void this.#publish(this.#takeFrame(), this.#mayHaveMissed || isMissed ? 'urgent' : 'plain')
  }

  /** A full link drops long beats. So under load, a node that keeps writing also sends heartbeats, which are never dropped. */
  #needsShortBeat(): boolean {
    const { clock, broadcastPeriodMs } = this.#options
    const distanceMs = (this.#heartbeats.maxPeriods / 2 - 0.5) * broadcastPeriodMs
    return this.#load.stretch >= SLOW && clock.now() - this.#writingSince >= distanceMs
  }

  /** The application wrote something. */
  wrote(change: Change<Json>): void {
    // A listener may have flushed the change already.
    if (this.#stopped || this.#writer.pending === 0) return
    this.#schedule.wrote(change)
    if (this.#hasManyWrites()) this.#schedule.hurry()
  }

  /** Another node sent a beat. */
  heard(author: NodeId, frame: Frame<Json>): void {
    this.#schedule.heard(author, frame)
  }

  /** Sends pending writes now, whatever the option `flush` says. */
  flush(): void {
    if (this.#writer.pending > 0 && !this.#stopped) this.#flush()
  }

  /**
   * Sends a beat now, because another node suspects this one. Many hints may arrive at once, so there is at most one
   * such beat per `probeTimeoutMs`, unless `downPeriodMs` leaves no time for that.
   *
   * @param isAccused - the hint calls this node silent or lost. In a small cluster, early heartbeats then follow
   */
  answerHint(isAccused: boolean): void {
    const { clock, probeTimeoutMs, downPeriodMs } = this.#options
    if (this.#stopped) return
    const pauseMs = Math.min(probeTimeoutMs, OF_DOWN_PERIOD.step * downPeriodMs)
    const waitMs = this.#floodedAt + pauseMs - clock.now()
    if (this.#hasRareHeartbeats) {
      // With rare heartbeats, no other beat follows soon, and the neighbours need one that comes after the hint. So
      // within the pause, the answer is delayed and not dropped.
      this.#answer(waitMs > 0 ? waitMs : undefined, 'urgent', false)
    } else if (waitMs <= 0) this.#answer(undefined, 'urgent', isAccused)
  }

  /** Repeats the number in a beat, after this time at the latest. */
  answerChallenge(challenge: number, delayMs: number, kind: BeatKind): void {
    if (this.#challenges.size < Math.min(MAX_ANSWERS, this.#options.maxFrameBytes / 8))
      this.#challenges.add(challenge)
    this.#answer(delayMs, kind, false)
  }

  /** Publishes any gossip message of this node. */
  send(message: Uint8Array): Promise<void> {
    this.#traffic.send(message)
    return this.#options.transport.publish(message)
  }

  /**
   * Other nodes wait for a sign of life of this one. Sends a beat after at most `withinMs`. In a small cluster, heartbeats follow as after
   * a write.
   */
  beatAtRandomWithin(withinMs: number, kind: BeatKind): void {
    this.#answer(this.#options.random.next() * withinMs, kind, !this.#hasRareHeartbeats)
  }

  /** Sends one beat to all nodes, after this time at the latest. */
  floodBeatWithin(delayMs: number): void {
    this.#answer(delayMs, 'urgent', false)
  }

  /**
   * A node that is no neighbour has missed the heartbeats, so few forwarders do not reach it. Heartbeats then take every path for
   * `permdownPeriodMs`. A gateway needs this signal: all its own dials work, so `reachOf` sees no firewall.
   */
  missed(): void {
    this.#missedAt = this.#options.clock.now()
  }

  /** A neighbour has not answered a probe, or its connection is lost. */
  failed(peer: NodeId): void {
    this.#mustRepeat ||= this.#carriers.includes(peer)
  }

  /** This node had no neighbour until now, so nobody has heard its last beats. */
  connected(): void {
    const { knowsCluster, stretch } = this.#load
    this.#connected ??= { at: this.#options.clock.now(), beat: this.#beat }
    if (!knowsCluster) {
      this.#lastFirstBeat = this.#beat + FIRST_BEATS
      this.#firstSyncDueAt = this.#options.clock.now() + this.#options.probeTimeoutMs / 2
    }
    // For a new node, `introduce` usually comes first, and replaces this beat. Under load, a new node leaves it to `introduce` entirely.
    if (knowsCluster) this.#answer(0, 'plain', true)
    else if (stretch === 1) this.#answer(this.#options.probeTimeoutMs, 'plain', false)
  }

  /**
   * The first sync has told who is in the cluster, so the next beat can promise the rare heartbeats of a large one. It takes every
   * path: a seed to which all nodes connect at once would pass it on to only a few, and each of the others would need another sync.
   */
  introduce(): void {
    this.#lastFirstBeat = this.#beat + FIRST_BEATS
    this.#isNew = true
    this.#firstSyncDueAt = Infinity
    this.#answer(0, 'urgent', true)
  }

  /** One beat answers all who have asked. */
  #answer(delayMs: number | undefined, kind: BeatKind, restartsHeartbeats: boolean): void {
    const owed = {
      kind: this.#owed?.kind === 'urgent' ? 'urgent' : kind,
      restartsHeartbeats: restartsHeartbeats || this.#owed?.restartsHeartbeats === true,
    }
    const send = (): boolean => {
      this.#owed = undefined
      const isNeedless = this.#awaitsIntroduction && owed.kind === 'plain' && this.#challenges.size === 0
      if (this.#stopped || isNeedless) return false
      // Under load, a full link may drop a long beat. So pending writes go out first, and the answer follows in a short
      // beat of its own.
      if (this.#load.stretch >= SLOW && !this.#isNew) this.flush()
      const answers = [...this.#challenges]
      this.#challenges.clear()
      if (owed.restartsHeartbeats || this.#writer.pending > 0) this.#flush(owed.kind, answers)
      else void this.#publish(this.#takeFrame(), owed.kind, answers)
      return true
    }
    this.#owed = owed
    this.#queue.add({ kind: 'beat', subject: 'beat', delayMs, send })
  }

  /** This node has a new incarnation. Its beats count from 1. */
  newIncarnation(): void {
    this.#beat = 0
    this.#lastFirstBeat = FIRST_BEATS
    this.#flush()
  }

  /**
   * Sends the goodbye: a last beat with `left`. Resolves when the neighbours have received it.
   *
   * It repeats the writes of the beat before, because it may overtake that beat. They say why entries ended.
   */
  async leave(): Promise<void> {
    this.stop()
    const last = this.#writer.pending === 0 ? this.#lastFrame : undefined
    await this.#publish(last ?? this.#takeFrame(), 'goodbye')
    await this.#options.transport.flush()
  }

  stop(): void {
    this.#stopped = true
    this.#schedule.cancel()
  }

  #hasManyWrites(): boolean {
    const { pending } = this.#writer
    return (
      pending >= MANY_WRITES &&
      pending >= Math.min(this.#fittingWrites, this.#writer.size / ENTRIES_PER_WRITE)
    )
  }

  /** While many nodes start, most have only a seed as neighbour. So a write takes every path, unless this node keeps writing. */
  #reachFor({ to }: Frame<Json>): Reach {
    const reach = reachOf(this.#options, this.#membership)
    const isSingleWrite = to !== this.#lastFrame?.to && this.#writingSince === Infinity
    return reach === 'any' && isSingleWrite && this.#load.areManyStarting ? 'some' : reach
  }

  #takeFrame(): Frame<Json> {
    return this.#writer.takeFrame(this.#beat < this.#lastFirstBeat ? FEW_ENTRIES : 0)
  }

  #flush(kind: BeatKind = 'plain', answers: readonly number[] = []): void {
    const now = this.#options.clock.now()
    this.#schedule.flushed(now)
    this.#heartbeats.restart(now)
    void this.#publish(this.#takeFrame(), kind, answers)
    // While nodes join, a beat may have taken every path: an introduction does, and so does a single write. It then
    // needs no early heartbeats after it, because the syncs of the joining nodes find what they have missed.
    const isJoining = this.#isNew || this.#load.areManyStarting
    this.#isNew = false
    if (!isJoining || !this.#heartbeats.isSparing || this.#floodedAt < now) return
    this.#heartbeats.rest(now)
    const neighbours = this.#options.transport.neighbours()
    if (neighbours.length < ENOUGH_NEIGHBOURS) this.#carriers = neighbours
  }

  async #publish(frame: Frame<Json>, kind: BeatKind, answers: readonly number[] = []): Promise<void> {
    this.#beat++
    this.#carriers = []
    const now = this.#options.clock.now()
    // The first sync is slow, so the cluster may be large and busy. This beat gets no early heartbeats after it,
    // because the introduction will repeat it.
    if (now >= this.#firstSyncDueAt) this.#heartbeats.rest(now)
    const reach = kind === 'plain' ? this.#reachFor(frame) : 'some'
    if (reach === 'some') this.#floodedAt = now
    const isDelta = frame.from > 0 && frame.writes.length > 0
    this.#mayHaveMissed = reach === 'any' && isDelta
    this.#writingSince = isDelta ? Math.min(this.#writingSince, now) : Infinity
    this.#lastFrame = frame
    const beat = { ...frame, head: this.head(kind === 'goodbye'), fewForwarders: reach !== 'some', answers }
    // A frame that is too large for gossip is replaced by its head. The other nodes see the gap and fetch the frame
    // by a sync.
    const { maxFrameBytes, maxSyncChunkBytes } = this.#options
    const maxMetaUnits = Math.max(maxFrameBytes, maxSyncChunkBytes)
    const whole = encodeBeat(beat, maxFrameBytes, maxMetaUnits)
    if (frame.writes.length >= MANY_WRITES) {
      const fullness = Math.max((whole?.length ?? Infinity) / maxFrameBytes, metaSizeOf(frame) / maxMetaUnits)
      this.#fittingWrites = Math.min(MOST_WRITES, frame.writes.length / (2 * fullness))
    }
    const bytes = whole ?? encodeBeat({ ...beat, from: frame.to, writes: [] }, maxFrameBytes)
    if (bytes !== undefined) await this.send(bytes)
  }
}
