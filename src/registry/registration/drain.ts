import { setMaxListeners } from 'node:events'
import { outsideRequests } from '../../base/context.ts'
import { callAsOwner } from '../../base/owned-callbacks.ts'
import type { Lost, Participant } from '../../base/stop/participant.ts'
import type { Clock } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { sleep, waitAtMost } from '../../base/time/waits.ts'
import { queueMicrotask } from '../../base/timers.ts'
import { DRAIN_DEFAULTS, type DrainOptions } from './drain-options.ts'

type Until = NonNullable<DrainOptions['until']>

export interface DrainTimes {
  readonly graceMs: number
  readonly settleMs: number
}

export interface DrainReports {
  drainFailed(error: unknown): void
  drainCut(graceMs: number, lost: readonly Lost[]): void
}

/** Lateness of a timer that is normal, ms. */
const SLACK_MS = 50
/** The last participants get at least this share of `graceMs` to finish, and at most half. */
const LAST_SHARE = 0.1

/**
 * Waits for the work of its participants, with one deadline for all. After `begin`, it passes these phases:
 *
 * - `settling`: other nodes learn of the drain, and new work is still accepted, until the shortest `settleMs` has passed.
 * - `working`: the participants finish, except the last ones.
 * - `last`: those finish too.
 * - `over`: all have finished, or the shortest `graceMs` has passed and what was left is cut.
 */
export class Drain {
  readonly #clock: Clock
  readonly #reports: DrainReports
  #phase: 'open' | 'settling' | 'working' | 'last' | 'over' = 'open'
  readonly #participants = new Map<Participant, 'waiting' | 'finishing' | 'finished'>()
  readonly #untils = new Map<Until, Participant>()
  /** The times of each caller, and what cancels their timers. */
  readonly #limits = new Map<DrainTimes, () => void>()
  /** A service has no server, so only an `until` can tell when its calls have ended. Otherwise the drain takes all of `graceMs`. */
  #hasUnseenCalls = false
  #hasUntilForCalls = false
  #hasExpired = false
  readonly #stopping = new AbortController()
  /** Its signal goes to each `until`. */
  readonly #bound = new AbortController()
  readonly #over: PromiseWithResolvers<void> = outsideRequests(() => Promise.withResolvers())

  constructor(clock: Clock, reports: DrainReports) {
    this.#clock = clock
    this.#reports = reports
    // Each open stream may listen.
    setMaxListeners(0, this.#stopping.signal)
  }

  /** See `registry.stopping`. */
  get stopping(): AbortSignal {
    return this.#stopping.signal
  }

  /** Resolves in the phase `over`. */
  get over(): Promise<void> {
    return this.#over.promise
  }

  /** The shortest value of all callers. */
  shortest(time: keyof DrainTimes): number {
    return Math.min(...[...this.#limits.keys()].map((times) => times[time]))
  }

  /** One that comes late joins the present phase. Returns a function that removes it. */
  add(participant: Participant): () => void {
    this.#participants.set(participant, 'waiting')
    if (this.#phase !== 'open') participant.begin?.()
    this.#advance()
    return () => {
      this.#participants.delete(participant)
      this.#advance()
    }
  }

  /**
   * Adds a function of the program. It is called once, however often it is added.
   *
   * @param coversCalls - whether its end also tells that the services without a server have no open call
   */
  addUntil(until: Until, coversCalls: boolean): void {
    const { signal } = this.#bound
    this.#hasUntilForCalls ||= coversCalls
    if (this.#untils.has(until)) {
      this.#advance()
      return
    }
    // A function that gets no time cannot be blamed. It is called nevertheless, because it may close a server.
    let hadTime = false
    const finish = async (): Promise<void> => {
      hadTime = !signal.aborted
      try {
        await callAsOwner(until, signal)
      } catch (error) {
        if (!signal.aborted) this.#reports.drainFailed(error)
      }
    }
    const participant = { finish, cut: () => ({ untils: Number(hadTime) }) }
    this.#untils.set(until, participant)
    this.add(participant)
  }

  /** Both times count from now, and matter only if they end before those of other callers. Returns a function that takes them back. */
  limit(times: DrainTimes): () => void {
    if (this.#phase === 'over') return () => undefined
    const { graceMs, settleMs } = times
    const settling = new AbortController()
    const planLastCall = (): void => {
      const needs = [...this.#participants.keys()].map((each) => each.needsMs?.() ?? 0)
      const inMs = Math.max(0, graceMs / 2 - Math.max(graceMs * LAST_SHARE, ...needs))
      timers.push(setDeadline(this.#clock, () => this.#finishWhere(({ isLast }) => isLast), inMs))
    }
    const timers = [
      setDeadline(this.#clock, () => this.#expire(graceMs), graceMs),
      setDeadline(this.#clock, planLastCall, graceMs / 2),
    ]
    settle(this.#clock, Math.min(settleMs, graceMs), settling.signal).then(
      () => this.#settled(),
      () => undefined,
    )
    const cancel = (): void => {
      this.#limits.delete(times)
      settling.abort()
      for (const timer of timers) timer.cancel()
    }
    this.#limits.set(times, cancel)
    return cancel
  }

  /** Call `limit` first. */
  begin(hasUnseenCalls: boolean): void {
    this.#phase = 'settling'
    this.#hasUnseenCalls = hasUnseenCalls
    for (const participant of this.#participants.keys()) participant.begin?.()
  }

  /** For a process without services, which nobody calls. It does nothing while the process still has a server. */
  skipSettling(): void {
    const first = [...this.#participants.keys()].filter(({ isLast }) => isLast !== true)
    if (first.length > this.#untils.size) return
    this.stopAccepting()
    // Another listener of the same signal may still add an `until`.
    queueMicrotask(() => this.#untils.size === 0 && this.#settled())
  }

  /** Idempotent. Listeners of the program run inside it. */
  stopAccepting(): void {
    this.#stopping.abort()
  }

  /** Ends it at once. Servers that still accept stay as they are. The last participants keep their deadline. Idempotent. */
  end(): void {
    if (this.#phase === 'over') return
    this.#phase = 'over'
    this.#advance()
    for (const [participant, state] of this.#participants)
      if (state === 'finishing' && participant.isLast !== true && !this.#hasExpired) participant.cut()
    this.#bound.abort()
    this.#over.resolve()
  }

  /** For after `end`: waits for the requests that are still open, unless they have had their `graceMs` already. */
  async untilAnswered(graceMs: number): Promise<void> {
    const open = [...this.#participants.keys()].flatMap((each) => each.whenAnswered?.() ?? [])
    if (open.length > 0 && !this.#hasExpired) await waitAtMost(this.#clock, graceMs, Promise.all(open))
  }

  #settled(): void {
    if (this.#phase !== 'settling') return
    // In this order, because its listeners may still add participants.
    this.stopAccepting()
    this.#phase = 'working'
    this.#advance()
  }

  #advance(): void {
    if (this.#phase === 'over' && this.#unfinished().length === 0) this.#cancelLimits()
    if (this.#phase !== 'working' && this.#phase !== 'last') return
    this.#finishWhere(({ isLast }) => isLast !== true || this.#phase === 'last')
    const open = this.#unfinished()
    if (open.some(({ isLast }) => isLast !== true)) return
    if (this.#hasUnseenCalls && !this.#hasUntilForCalls) return
    this.#phase = 'last'
    if (open.length === 0) this.end()
    else this.#finishWhere(() => true)
  }

  #cancelLimits(): void {
    for (const cancel of this.#limits.values()) cancel()
  }

  /** After `end`, the deadline applies only to the last participants. */
  readonly #hasDeadline = ({ isLast }: Participant): boolean => this.#phase !== 'over' || isLast === true

  #unfinished(): Participant[] {
    return [...this.#participants.keys()].filter(
      (each) => this.#participants.get(each) !== 'finished' && this.#hasDeadline(each),
    )
  }

  #finishWhere(isDue: (participant: Participant) => boolean | undefined): void {
    // Each `until` comes first, because it may close a server, which fails if that is closed already.
    for (const participant of [...this.#untils.values(), ...this.#participants.keys()]) {
      if (this.#participants.get(participant) !== 'waiting' || isDue(participant) !== true) continue
      this.#participants.set(participant, 'finishing')
      void participant.finish().then(() => {
        if (this.#participants.has(participant)) this.#participants.set(participant, 'finished')
        this.#advance()
      })
    }
  }

  #expire(graceMs: number): void {
    this.#hasExpired = true
    this.#cancelLimits()
    if (this.#phase === 'settling') this.#bound.abort()
    this.stopAccepting()
    this.#finishWhere(this.#hasDeadline)
    const lost = this.#unfinished().map((each) => each.cut())
    this.#reports.drainCut(graceMs, lost)
    this.end()
  }
}

/** The drain of one registration. Ends early when `ended` aborts. Rejects with the error of `until`. */
export async function untilDrained(
  clock: Clock,
  { graceMs = DRAIN_DEFAULTS.graceMs, settleMs = DRAIN_DEFAULTS.settleMs, until }: DrainOptions,
  ended: AbortSignal,
): Promise<void> {
  if (ended.aborted) return
  const errors: unknown[] = []
  const drain = new Drain(clock, { drainFailed: (error) => errors.push(error), drainCut: () => undefined })
  const end = (): void => drain.end()
  ended.addEventListener('abort', end)
  drain.limit({ graceMs, settleMs })
  drain.begin(true)
  if (until !== undefined) drain.addUntil(until, true)
  await drain.over
  ended.removeEventListener('abort', end)
  if (errors.length > 0) throw errors[0]
}

/** Waits until calls that were sent before other nodes knew of the drain have been read. Rejects when the signal aborts. */
async function settle(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  let lateMs = Infinity
  while (lateMs > SLACK_MS) {
    const dueAt = clock.now() + ms
    await sleep(clock, ms, signal)
    lateMs = clock.now() - dueAt
  }
  // In a turn of the event loop, timers run before sockets are read: wait one more turn for them.
  await sleep(clock, 0, signal)
}
