import { setMaxListeners } from 'node:events'
import { outsideRequests } from '../../base/context.ts'
import { callAsOwner } from '../../base/owned-callbacks.ts'
import { GracePeriod } from '../../base/stop/grace-period.ts'
import type { Lost, Participant } from '../../base/stop/participant.ts'
import type { Clock } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { sleep } from '../../base/time/waits.ts'
import { queueMicrotask } from '../../base/timers.ts'
import { DRAIN_DEFAULTS, type DrainOptions } from './drain-options.ts'

type Until = NonNullable<DrainOptions['until']>

export interface DrainTimes {
  readonly graceMs: number
  /** Requests without a response may extend `graceMs` up to this time. Default: they may not. */
  readonly longestMs?: number
  readonly settleMs: number
}

export interface DrainReports {
  drainFailed(error: unknown): void
  drainCut(graceMs: number, lost: readonly Lost[]): void
}

/** Lateness of a timer that is normal, ms. */
const SLACK_MS = 50

/**
 * Waits for the work of its participants, with one deadline for all. After `begin`, it passes these phases:
 *
 * - `settling`: other nodes learn of the drain, and new work is still accepted, until the shortest `settleMs` has passed.
 * - `working`: the participants finish. The last ones begin with that after the others, or at half of `graceMs`.
 * - `over`: all have finished, or the shortest `graceMs` has passed and what was left is cut.
 */
export class Drain {
  readonly #clock: Clock
  readonly #reports: DrainReports
  #phase: 'open' | 'settling' | 'working' | 'over' = 'open'
  readonly #participants = new Map<Participant, 'waiting' | 'finishing' | 'finished'>()
  readonly #untils = new Map<Until, Participant>()
  /** The times of each caller, and when its `graceMs` ends. */
  readonly #limits = new Map<DrainTimes, Pick<GracePeriod, 'endsAt' | 'latestEnd'>>()
  /** A service has no server, so only an `until` can tell when its calls have ended. Otherwise the drain takes all of `graceMs`. */
  #hasUnseenCalls = false
  #hasUntilForCalls = false
  #isLastDue = false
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

  /** When the first `graceMs` ends, by `clock.now()`. It is `Infinity` without a call of `limit`. */
  get deadline(): number {
    return Math.min(...this.#limits.values().map(({ endsAt }) => endsAt))
  }

  get leftMs(): number {
    return Math.max(0, this.deadline - this.#clock.now())
  }

  /** The shortest value of all callers. */
  get settleMs(): number | undefined {
    return this.#limits.size > 0 ? Math.min(...this.#limits.keys().map((each) => each.settleMs)) : undefined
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

  /**
   * Both times count from now, and matter only if they end before those of other callers. Returns a function that takes them back.
   *
   * @param skipsStalls - time in which this process is blocked does not count. A shutdown must count it, as its supervisor does.
   */
  limit(times: DrainTimes, skipsStalls = false): () => void {
    if (this.#bound.signal.aborted) return () => undefined
    const dropped = new AbortController()
    const signal = AbortSignal.any([dropped.signal, this.#bound.signal])
    const expire = (lastedMs: number): void => this.#expire(lastedMs)
    const period = skipsStalls ? undefined : new GracePeriod(this.#clock, times, this.#awaitedMs, expire)
    const timers = [
      period ?? setDeadline(this.#clock, () => expire(times.graceMs), times.graceMs),
      this.#clock.setTimer(() => this.#callLast(), times.graceMs / 2),
    ]
    signal.addEventListener('abort', () => timers.forEach((timer) => timer.cancel()), { once: true })
    settle(this.#clock, times, signal).then(
      () => this.#settled(),
      () => undefined,
    )
    const endsAt = this.#clock.now() + times.graceMs
    this.#limits.set(times, period ?? { endsAt, latestEnd: endsAt })
    return () => {
      this.#limits.delete(times)
      dropped.abort()
    }
  }

  /** Call `limit` first. */
  begin(hasUnseenCalls: boolean): void {
    this.#phase = 'settling'
    this.#hasUnseenCalls = hasUnseenCalls
    for (const participant of this.#participants.keys()) participant.begin?.()
  }

  /** For a process without services, which nobody calls. It does nothing while the process has a server or a proxy. */
  skipSettling(): void {
    if (this.#participants.size > this.#untils.size) return
    this.stopAccepting()
    // Another listener of the same signal may still add an `until`.
    queueMicrotask(() => this.#untils.size === 0 && this.#settled())
  }

  /** Idempotent. Listeners of the program run inside it. */
  stopAccepting(): void {
    this.#stopping.abort()
  }

  /** Ends it at once. Servers that still accept stay as they are, and so do the last participants. Idempotent. */
  end(): void {
    if (this.#phase === 'over') return
    for (const [participant, state] of this.#participants)
      if (state === 'finishing' && participant.isLast !== true) participant.cut()
    this.#conclude()
  }

  /** For after `end`: waits for the requests that are still open, within the deadline. Returns false if that time was too short. */
  async untilAnswered({ graceMs, longestMs = graceMs }: Omit<DrainTimes, 'settleMs'>): Promise<boolean> {
    const open = [...this.#participants.keys()].flatMap((each) => each.whenAnswered?.() ?? [])
    if (open.length === 0 || this.#hasExpired) return true
    const latestEnd = Math.min(...this.#limits.values().map((each) => each.latestEnd))
    const times = {
      graceMs: Math.min(graceMs, this.leftMs),
      longestMs: Math.min(longestMs, latestEnd - this.#clock.now()),
    }
    const late = Promise.withResolvers<boolean>()
    const period = new GracePeriod(this.#clock, times, this.#awaitedMs, () => late.resolve(false))
    const areAnswered = await Promise.race([Promise.all(open).then(() => true), late.promise])
    period.cancel()
    return areAnswered
  }

  readonly #awaitedMs = (): number =>
    this.#participants.keys().reduce((most, each) => Math.max(most, each.awaitedMs?.() ?? 0), 0)

  #settled(): void {
    if (this.#phase !== 'settling') return
    // In this order, because its listeners may still add participants.
    this.stopAccepting()
    this.#phase = 'working'
    this.#advance()
  }

  #callLast(): void {
    this.#isLastDue = true
    this.#advance()
  }

  #advance(): void {
    if (this.#phase !== 'working') return
    this.#finishWhere(({ isLast }) => isLast !== true || this.#isLastDue)
    const open = this.#unfinished()
    if (open.some(({ isLast }) => isLast !== true)) return
    if (this.#hasUnseenCalls && !this.#hasUntilForCalls) return
    if (open.length === 0) this.end()
    else if (!this.#isLastDue) this.#callLast()
  }

  #unfinished(): Participant[] {
    return [...this.#participants.keys()].filter((each) => this.#participants.get(each) !== 'finished')
  }

  #finishWhere(isDue: (participant: Participant) => boolean): void {
    // Each `until` comes first, because it may close a server, which fails if that is closed already.
    for (const participant of [...this.#untils.values(), ...this.#participants.keys()]) {
      if (this.#participants.get(participant) !== 'waiting' || !isDue(participant)) continue
      this.#participants.set(participant, 'finishing')
      void participant.finish().then(() => {
        if (this.#participants.has(participant)) this.#participants.set(participant, 'finished')
        this.#advance()
      })
    }
  }

  #expire(graceMs: number): void {
    this.#hasExpired = true
    if (this.#phase === 'settling') this.#bound.abort()
    this.stopAccepting()
    this.#finishWhere(() => true)
    const lost = this.#unfinished().map((each) => each.cut())
    this.#reports.drainCut(graceMs, lost)
    this.#conclude()
  }

  #conclude(): void {
    this.#phase = 'over'
    this.#bound.abort()
    this.#over.resolve()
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
  drain.limit({ graceMs, settleMs }, true)
  drain.begin(true)
  if (until !== undefined) drain.addUntil(until, true)
  await drain.over
  ended.removeEventListener('abort', end)
  if (errors.length > 0) throw errors[0]
}

/** Waits until calls that were sent before other nodes knew of the drain have been read. Rejects when the signal aborts. */
async function settle(clock: Clock, { graceMs, settleMs }: DrainTimes, signal: AbortSignal): Promise<void> {
  const [usualMs, longestMs] = [Math.min(settleMs, graceMs / 2), Math.min(2 * settleMs, graceMs / 2)]
  const beganAt = clock.now()
  await sleep(clock, usualMs, signal)
  const tookMs = clock.now() - beganAt
  // A process that was blocked may have announced the drain late.
  if (tookMs > usualMs + SLACK_MS && tookMs < longestMs) await sleep(clock, longestMs - tookMs, signal)
  // In a turn of the event loop, timers run before sockets are read: wait one more turn for them.
  await sleep(clock, 0, signal)
}
