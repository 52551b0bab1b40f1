import type { Clock, Random, Timer } from '../../base/time/clock.ts'
import { TokenBucket } from '../../base/token-bucket.ts'
import type { ResolvedTrackerOptions } from '../options.ts'

/** A node may send so many repair messages at once, and as many again in each `downPeriodMs`. */
const REPAIR_BUDGET = 64

/** The kinds of repair messages, the most urgent first, and how much of the budget each must leave for those before it. */
const RESERVES = {
  lost: 0,
  beat: 0,
  answer: 16,
  silent: 16,
  request: 16,
  challenge: 16,
  late: 32,
} as const
export type RepairKind = keyof typeof RESERVES
const KINDS = Object.keys(RESERVES)

export interface Repair {
  readonly kind: RepairKind
  /** What it is about: a node id, or a word. */
  readonly subject: string
  /** Wait before sending, because another node may send the same meanwhile. Undefined: `add` sends at once if the budget allows. */
  readonly delayMs?: number | undefined
  /** Writes and sends the message when its turn has come. Returns false if it is no longer needed. */
  readonly send: () => boolean
}

interface Waiting extends Pick<Repair, 'kind' | 'send'> {
  readonly dueAt: number
}

const byUrgency = (a: Waiting, b: Waiting): number => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind)

/**
 * Sends all gossip with which a node reacts to trouble: hints, challenges, beat requests, and the answers to them. Every node
 * receives each of these messages several times, so on a slow cluster they would cause the next ones. The queue holds one message
 * for each subject, and sends within one budget, like the broadcast queue of memberlist.
 */
export class RepairQueue {
  readonly #clock: Clock
  readonly #random: Random
  readonly #budget: TokenBucket
  readonly #waiting = new Map<string, Waiting>()
  #next: { readonly at: number; readonly timer: Timer } | undefined
  #isSending = false
  #isClosed = false

  constructor({
    clock,
    random,
    downPeriodMs,
  }: Pick<ResolvedTrackerOptions, 'clock' | 'random' | 'downPeriodMs'>) {
    this.#random = random
    this.#clock = clock
    this.#budget = new TokenBucket((1_000 * REPAIR_BUDGET) / downPeriodMs, downPeriodMs / 1_000)
  }

  /** Of two messages about one subject, the more urgent one stays, or else the newer one. It is due at the earlier of their two times. */
  add({ kind, subject, delayMs, send }: Repair): void {
    if (this.#isClosed) return
    const other = this.#waiting.get(subject)
    const dueAt = Math.min(this.#clock.now() + (delayMs ?? 0), other?.dueAt ?? Infinity)
    const added = { kind, send, dueAt }
    this.#waiting.set(
      subject,
      other !== undefined && byUrgency(other, added) < 0 ? { ...other, dueAt } : added,
    )
    if (delayMs === undefined && !this.#isSending) this.#sendDue(dueAt)
    else this.#wakeAt(dueAt)
  }

  /**
   * Another node has sent a repair message. That takes a token here too, but only from the part of the budget that _late_ hints may use. So
   * all nodes together send no more _late_ hints than one of them may.
   */
  heard(): void {
    const now = this.#clock.now()
    if (this.#budget.waitMs(1 + RESERVES.late, now) === 0) this.#budget.take(1, now)
  }

  close(): void {
    this.#isClosed = true
    this.#next?.timer.cancel()
    this.#waiting.clear()
  }

  #wakeAt(at: number): void {
    if (at >= (this.#next?.at ?? Infinity)) return
    this.#next?.timer.cancel()
    this.#next = {
      at,
      timer: this.#clock.setTimer(() => this.#sendDue(at), Math.max(0, at - this.#clock.now())),
    }
  }

  /** @param plannedAt - a timer may fire slightly early */
  #sendDue(plannedAt: number): void {
    this.#next?.timer.cancel()
    this.#next = undefined
    this.#isSending = true
    const now = Math.max(plannedAt, this.#clock.now())
    const due = [...this.#waiting].filter(([, { dueAt }]) => dueAt <= now)
    due.sort(([, a], [, b]) => byUrgency(a, b) || a.dueAt - b.dueAt)
    for (const [subject, { kind, send }] of due) {
      const waitMs = this.#budget.waitMs(1 + RESERVES[kind], now)
      if (waitMs > 0) {
        // Up to twice as long. Nodes that have heard the same messages would otherwise all send at the same moment.
        this.#wakeAt(now + Math.ceil(waitMs * (1 + this.#random.next())))
        break
      }
      if (this.#waiting.delete(subject) && send()) this.#budget.take(1, now)
    }
    this.#isSending = false
    let nextAt = Infinity
    for (const { dueAt } of this.#waiting.values()) if (dueAt > now) nextAt = Math.min(nextAt, dueAt)
    this.#wakeAt(nextAt)
  }
}
