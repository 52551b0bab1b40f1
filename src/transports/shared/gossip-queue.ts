import Denque from 'denque'
import type { Clock } from '../../base/time/clock.ts'
import { LinkWindow } from '../../base/link-window.ts'

/** All neighbours may share one slow link, so the smallest window is small. Beats come in bursts, so they may hold it longer than a sync. */
const WINDOW = { firstBytes: 16 * 1024, leastBytes: 8 * 1024, queueMs: 1_000 }
/** A neighbour that is sent no more than this needs no receipt. */
const FREE_BYTES = 8 * 1024
/** A link in use gets a receipt this often at least, because it may have become slow. */
const CHECK_MS = 2_000
/** While one receipt is open, the next follows after so many bytes. A busy neighbour then answers several at once, and so shows its speed. */
const STEP_BYTES = 32 * 1024
/** Each is a stream, and libp2p allows 64 of them together with the probes. */
const MAX_OPEN_RECEIPTS = 32
/** Hints and heartbeats are no longer than this. They are never dropped, and need no room. */
const SMALL_BYTES = 256
/** After this wait, a small message overtakes the others. */
const MAX_WAIT_MS = 1_000
/** The most that waits for a neighbour that reads nothing. The queues of all neighbours share their messages. */
const MAX_WAITING_BYTES = 8 * 1024 * 1024
/**
 * Each time the neighbour is heard, it counts as running for so long. The rest of its silence may be a job that blocks it. Receipts
 * count more, because a neighbour that writes nothing sends little else.
 */
const RUNNING_MS = { message: 250, receipt: 500 }
/** Beats are overdue if the neighbour has run for so long, and for some round trips, without getting them. */
const OVERDUE_MS = 1_500
/**
 * A full link is left to the syncs for some time. Otherwise TCP loses so many packets that it stalls for longer than `downPeriodMs`. A
 * beat passes now and then, to show the neighbour that it needs a sync.
 */
const REST = { ms: 20_000, beatEveryMs: 4_000 }
/**
 * A short outage looks like a full link too. So a first rest ends when the link confirms a beat within two round trips and
 * `withinMs`. If the link is then found full again, it gets its whole rest. The beats of this trial use it for a `share` of the time.
 */
const TRIAL = { withinMs: 100, share: 1 / 4 }
/** A link with a larger window needs no rest. It is fast, and only its reader or the start of TCP holds it back. */
const SLOW_WINDOW_BYTES = 64 * 1024

/** The way to one neighbour. */
export interface GossipLink<Message> {
  readonly send: (message: Message) => void
  /** Resolves when all that was sent has left the queues of this process, so that nothing can overtake it. Never rejects. */
  readonly drained: () => Promise<unknown>
  /** Resolves when the neighbour has read all that has left, or cannot be asked. Never rejects. */
  readonly askReceipt: () => Promise<unknown>
}

interface Waiting<Message> {
  readonly message: Message
  readonly bytes: number
  /** The running time of the neighbour when the message was added. */
  readonly since: number
}

const isSmall = ({ bytes }: { readonly bytes: number }): boolean => bytes <= SMALL_BYTES

/**
 * Holds the gossip for one neighbour while its `LinkWindow` is full, and drops the beats that are overdue. One sync then replaces them
 * all, with only the last write of each entry.
 *
 * Only the time in which the neighbour is heard makes a beat overdue. So the jobs of a busy process, at either end, never cause a drop.
 * Such a process sees a change after the job that is running, or after the next one. But if a job lasts longer than half of
 * `downPeriodMs`, a neighbour may replace the connection, and a change may then arrive only after several more jobs.
 */
export class GossipQueue<Message> {
  readonly #clock: Clock
  readonly #link: GossipLink<Message>
  readonly #window: LinkWindow
  readonly #waiting = new Denque<Waiting<Message>>()
  #waitingBytes = 0
  #freeBytes = FREE_BYTES
  /** For how long the neighbour is known to have run, and when it was last heard. */
  #runningMs = 0
  #heardAt = -Infinity
  /** The running time at which each open receipt was requested. */
  readonly #askedSince = new Denque<number>()
  #askedAt = -Infinity
  #isDraining = false
  #rest = { until: -Infinity, nextBeatAt: -Infinity, mayEnd: false }

  constructor(clock: Clock, link: GossipLink<Message>) {
    this.#clock = clock
    this.#link = link
    this.#window = new LinkWindow(clock, link.askReceipt, WINDOW)
  }

  /** Whether the link was found full, and is resting or has just done so. */
  get isLinkFull(): boolean {
    return this.#clock.now() < this.#rest.until + REST.ms
  }

  /** Sends the message now, later or never. Messages keep their order for `MAX_WAIT_MS`. */
  add(message: Message, bytes: number): void {
    const added = { message, bytes, since: this.#runningMs }
    if (!isSmall(added) && !this.#takeTurn()) return
    if (this.#waitingBytes > MAX_WAITING_BYTES) this.#dropBeats()
    this.#waiting.push(added)
    this.#waitingBytes += bytes
    this.#sendWaiting()
    if (isSmall(added) && !this.#waiting.isEmpty())
      this.#clock.setTimer(() => this.#sendAt(this.#waiting.toArray().indexOf(added)), MAX_WAIT_MS)
  }

  /** Something else than a receipt has taken a round trip. That may have been before the link was full. */
  measured(ms: number): void {
    this.#window.measured(ms)
  }

  /** Something has arrived from the neighbour. */
  heard(kind: keyof typeof RUNNING_MS = 'message'): void {
    const now = this.#clock.now()
    this.#runningMs += Math.min(RUNNING_MS[kind], now - this.#heardAt)
    this.#heardAt = now
    const first = this.#waiting.peekFront()
    if (first === undefined) return
    const { roundTripMs, bytes } = this.#window
    const isOverdue = (since: number, roundTrips: number): boolean =>
      this.#runningMs - since > OVERDUE_MS + roundTrips * roundTripMs
    const isSlow = bytes <= SLOW_WINDOW_BYTES
    // While the window grows, a beat waits for several round trips.
    if (!isOverdue(first.since, 5) && !(isSlow && isOverdue(this.#askedSince.peekFront() ?? Infinity, 2)))
      return
    if (isSlow) {
      const mayEnd = !this.isLinkFull
      this.#rest = { until: now + REST.ms, nextBeatAt: now + (mayEnd ? 0 : REST.beatEveryMs), mayEnd }
    }
    this.#dropBeats()
  }

  /** Sends all that waits, whatever the window says. */
  flush(): void {
    while (!this.#waiting.isEmpty()) this.#sendAt(0)
  }

  /** Whether a beat may join the queue now. */
  #takeTurn(): boolean {
    const now = this.#clock.now()
    if (now >= this.#rest.until) return true
    if (now < this.#rest.nextBeatAt || !this.#askedSince.isEmpty()) return false
    this.#rest.nextBeatAt = now + REST.beatEveryMs
    return true
  }

  get #isOnTrial(): boolean {
    return this.#rest.mayEnd && this.#clock.now() < this.#rest.until
  }

  /** The link has confirmed a beat of the trial after this time. */
  #judgeTrial(tookMs: number): void {
    const now = this.#clock.now()
    if (tookMs <= 2 * this.#window.roundTripMs + TRIAL.withinMs) this.#rest.until = now
    else this.#rest.nextBeatAt = Math.min(this.#rest.nextBeatAt, now - tookMs + tookMs / TRIAL.share)
  }

  get #hasRoom(): boolean {
    return !this.#isDraining && this.#window.hasRoom && this.#askedSince.length < MAX_OPEN_RECEIPTS
  }

  #sendWaiting(): void {
    for (let next = this.#waiting.peekFront(); next !== undefined; next = this.#waiting.peekFront()) {
      if (!isSmall(next) && !this.#hasRoom) return
      if (!isSmall(next)) this.#count(next.bytes)
      this.#sendAt(0)
      if (this.#needsReceipt) void this.#askReceipt()
    }
  }

  #count(bytes: number): void {
    // The link is still empty, so this receipt shows the round trip.
    if (this.#freeBytes >= 0 && bytes > this.#freeBytes)
      void this.#window.ask().then(() => this.#sendWaiting())
    this.#freeBytes -= bytes
    if (this.#freeBytes < 0) this.#window.wrote(bytes)
  }

  #sendAt(index: number): void {
    const sent = index < 0 ? undefined : this.#waiting.removeOne(index)
    if (sent === undefined) return
    this.#waitingBytes -= sent.bytes
    this.#link.send(sent.message)
  }

  get #needsReceipt(): boolean {
    const isCheckDue = this.#clock.now() - this.#askedAt >= CHECK_MS
    const stepBytes = this.#isOnTrial ? 1 : (isCheckDue ? WINDOW.leastBytes : this.#window.bytes) / 2
    return (
      !this.#isDraining &&
      this.#window.unaskedBytes >= Math.min(stepBytes, this.#askedSince.isEmpty() ? Infinity : STEP_BYTES)
    )
  }

  async #askReceipt(): Promise<void> {
    const [askedAt, isTrial] = [this.#clock.now(), this.#isOnTrial && this.#askedSince.isEmpty()]
    this.#askedSince.push(this.#runningMs)
    this.#askedAt = askedAt
    this.#isDraining = true
    await this.#link.drained()
    this.#isDraining = false
    const receipt = this.#window.ask()
    this.#sendWaiting()
    await receipt
    this.#askedSince.shift()
    if (isTrial && this.#isOnTrial) this.#judgeTrial(this.#clock.now() - askedAt)
    this.#sendWaiting()
    this.heard('receipt')
  }

  #dropBeats(): void {
    const small = this.#waiting.toArray().filter(isSmall)
    this.#waiting.clear()
    this.#waitingBytes = 0
    for (const { message } of small) this.#link.send(message)
  }
}
