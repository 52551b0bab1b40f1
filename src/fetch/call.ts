import { channel } from 'node:diagnostics_channel'
import { backoff } from '../base/backoff.ts'
import { performance } from '../base/timers.ts'
import { outsideWrapper } from '../base/context.ts'
import { RollcallError, type RollcallErrorCode } from '../base/errors.ts'
import type { Timer } from '../base/time/clock.ts'
import { setDeadline } from '../base/time/deadline.ts'
import { systemClock } from '../base/time/system.ts'
import { MAX_TIMER_MS } from '../base/validation.ts'
import { SERVICE_DEFAULTS } from '../registry/definition/definition.ts'
import { nameOf } from '../registry/lookup/query.ts'
import type { CallOutcome, LookupError, ServicePick } from '../registry/api/lookups.ts'
import type { Registry } from '../registry/registry.ts'
import type { CallOptions, Instance, ServiceRef } from '../registry/api/types.ts'
import { CALL_CHANNELS, CallError, type Attempt, type AttemptEnd, type CallEvent } from './attempts.ts'
import { callOptionsFor, totalMs } from './declared-options.ts'
import type { OneService } from './one-service.ts'
import type { CallPlan } from './options.ts'
import { retryAfterMs } from './retry-after.ts'
import type { RetryBudget } from './retry-budget.ts'
import { heldTooLong } from './waiting.ts'
import { internalsOf } from '../tracker/internals.ts'

export interface CallContext {
  readonly registry: Registry
  readonly budgetOf: (service: string) => RetryBudget
  /** Defined for the calls of `createClient`, which wait for an instance. */
  readonly oneService: OneService | undefined
}

export interface CallRequest extends Pick<CallEvent, 'method' | 'path' | 'headers'> {
  readonly service: ServiceRef
  /** Finds the service again after a sync. Only then may a host name stand for it. */
  readonly findService: (() => ServiceRef | undefined) | undefined
  readonly plan: CallPlan
  /** Whether an instance may get the request although another one got it before. */
  readonly isRepeatable: boolean
  /** Whether its body is a stream, which takes any time. Then only `deadlineMs` limits the whole call. */
  readonly isStreamed: boolean
}

type OwnEvent = CallEvent & { readonly attempts: Attempt[]; error: Error | undefined }

/** The attempt that is running. */
interface Running {
  readonly pick: ServicePick
  readonly instance: Instance
  readonly options: CallOptions
  readonly startedAt: number
  /** Its start, or when it left the queue of an instance that was busy. */
  turnAt: number
  /** Since when it waits for the instance. Infinity while it waits for the source of its body, or in its pool. */
  waitingSince: number
  status: number | undefined
  /** Whether a broken connection says nothing about the instance. */
  isExcused: boolean
}

const MISSES = {
  noservice: ['ROLLCALL_CALL_NOSERVICE', 'found no instance'],
  noversion: ['ROLLCALL_CALL_NOVERSION', 'found no instance with a matching version'],
  nofunction: ['ROLLCALL_CALL_NOFUNCTION', 'found no instance with the function'],
  noinstance: ['ROLLCALL_CALL_NOINSTANCE', 'found no instance that is ready and matches the filters'],
} as const satisfies Record<LookupError, readonly [RollcallErrorCode, string]>

const NO_OTHER = ['ROLLCALL_CALL_FAILED', 'failed, and found no other instance'] as const

const STILL_BEHIND =
  'This process was paused, and its node has not caught up: call again, or give the call more time'

/** A request that was not sent goes to so many other instances, whatever its method and its retries. */
const MAX_FAILOVERS = 5

/** The pauses after which a waiting call connects again to an instance that it could not reach. */
const REDIAL_MS = { first: 200, most: 2_000 }

const CHANNELS = {
  start: channel(CALL_CHANNELS.start),
  attempt: channel(CALL_CHANNELS.attempt),
  end: channel(CALL_CHANNELS.end),
}

/** Statuses with which an instance says that it cannot serve, while another one may. */
const isUnavailable = (status: number): boolean => status >= 502 && status <= 504

/** Errors which say that this process or its machine has run out of something. */
const SHORTAGES: readonly unknown[] = ['EMFILE', 'ENFILE', 'ENOMEM', 'ENOBUFS']

const outcomeOf = (status = 0): CallOutcome => (isUnavailable(status) ? 'error' : 'ok')

/**
 * The decisions of one call: which instance is asked, for how long, and whether another attempt follows. It sends nothing.
 * `begin` starts an attempt. `answered`, `failed` or `end` says how it went.
 */
export class Call {
  readonly #context: CallContext
  #request: CallRequest
  /** Undefined until a subscriber or a failed attempt needs it. */
  #lazyEvent: OwnEvent | undefined
  #running: Running | undefined
  /** The pick for the next attempt, if `failed` has made it. */
  #next: ServicePick | undefined
  #deadline: number
  #retries = 0
  #failovers = 0
  #hasWaited = false
  /** A waiting call has used up its retries. Until this time, only an instance that was not tried gets the request. */
  #redialAt: number | undefined
  /** When the wait for an instance ends, while the call has no deadline. */
  #waitEndsAt: number | undefined

  constructor(context: CallContext, request: CallRequest) {
    this.#context = context
    this.#request = request
    this.#deadline = request.plan.deadline?.at ?? Infinity
    this.#publish('start')
  }

  get #event(): OwnEvent {
    const { service, method, path, headers } = this.#request
    return (this.#lazyEvent ??= {
      service: nameOf(service),
      method,
      path,
      headers,
      attempts: [],
      error: undefined,
    })
  }

  get servername(): string | undefined {
    return this.#request.plan.servername
  }

  /** Whether no attempt has ended. */
  get #isFresh(): boolean {
    return this.#lazyEvent === undefined || this.#lazyEvent.attempts.length === 0
  }

  /** Lets `deadlineMs` count from now, because the first attempt must wait. */
  startEarly(): void {
    this.#deadline = Math.min(this.#deadline, performance.now() + (this.#request.plan.deadlineMs ?? Infinity))
  }

  /** Chooses the instance for the next attempt. Undefined: call `wait` first. Throws a `CallError`, or as `registry.lookup`. */
  begin(): Instance | undefined {
    // A wrapper of `fetch` has held the call so long that its caller has given up.
    if (this.#request.plan.deadline !== undefined && this.#isFresh && !this.#hasWaited && this.#leftMs === 0)
      throw heldTooLong(this.#event.service)
    if (this.#hasWaited)
      this.#request = { ...this.#request, service: this.#request.findService?.() ?? this.#request.service }
    const pick = this.#next ?? this.#acquire()
    this.#next = undefined
    const { result } = pick
    const isUntried = this.#isUntried(pick)
    if (this.#redialAt !== undefined && performance.now() >= this.#redialAt) this.#redialAt = undefined
    const isUsable = result.ok && (isUntried || this.#redialAt === undefined)
    if ((!isUntried && this.#mayWaitForSync) || (!isUsable && this.#mayWaitForInstance)) {
      pick.release()
      return undefined
    }
    if (!isUsable) {
      pick.release()
      throw this.#missError(result.ok ? undefined : result.error)
    }
    this.#redialAt = undefined
    const startedAt = performance.now()
    const options = callOptionsFor(this.#request.plan, this.#request.path, result.service)
    this.#running = {
      pick,
      instance: result.service,
      options,
      startedAt,
      turnAt: startedAt,
      waitingSince: startedAt,
      status: undefined,
      isExcused: false,
    }
    if (this.#isFresh) {
      const { service, plan, isStreamed } = this.#request
      const sumMs = isStreamed ? Infinity : totalMs(options)
      this.#deadline = Math.min(this.#deadline, startedAt + (plan.deadlineMs ?? sumMs))
      this.#context.budgetOf(nameOf(service)).addCall(startedAt)
    }
    return result.service
  }

  /** @param miss - undefined if the lookup finds only instances that this call could not reach */
  #missError(miss: LookupError | undefined): RollcallError {
    const [{ registry, oneService }, { service, plan }] = [this.#context, this.#request]
    if (registry.closed) return new RollcallError('ROLLCALL_CLOSED')
    const [code, problem] = miss === undefined ? NO_OTHER : MISSES[miss]
    const causes = internalsOf(registry.tracker).thaw.isBehind
      ? [STILL_BEHIND]
      : ((miss && registry.whyMissed(service, plan.requirement, plan.lookup)) ?? [])
    return this.#error(code, [problem, ...causes, ...(oneService?.whyNoWait ?? [])].join('. '))
  }

  /** Whether a sync may bring an instance that this node has missed. A call waits for that once. */
  get #mayWaitForSync(): boolean {
    const { registry, oneService } = this.#context
    // The wait for an instance covers it.
    if (oneService?.mayWait === true) return false
    return !this.#hasWaited && this.#leftMs > 0 && internalsOf(registry.tracker).thaw.isBehind
  }

  get #mayWaitForInstance(): boolean {
    const { oneService } = this.#context
    return oneService?.mayWait === true && this.#waitLeftMs(oneService) > 0
  }

  /** The definition stands in for the instance, until one has set the deadline. */
  #waitLeftMs({ definition }: OneService): number {
    const { plan, path } = this.#request
    if (this.#deadline !== Infinity) return this.#leftMs
    this.#waitEndsAt ??= performance.now() + totalMs(callOptionsFor(plan, path, definition))
    return Math.min(MAX_TIMER_MS, Math.ceil(this.#waitEndsAt - performance.now()))
  }

  /** Waits for a change of the service. Or waits until this node has caught up, at most as long as an attempt would. */
  wait(then: () => void): Timer {
    const { registry, oneService } = this.#context
    const waitsIn = oneService?.mayWait === true ? oneService : undefined
    this.#hasWaited = true
    this.startEarly()
    const cancel = (): void => {
      stopWaiting()
      timer.cancel()
    }
    const end = (): void => {
      cancel()
      then()
    }
    const untilRedialMs = Math.ceil((this.#redialAt ?? Infinity) - performance.now())
    const limitMs =
      waitsIn === undefined
        ? Math.min(this.#request.plan.timeoutMs ?? SERVICE_DEFAULTS.timeoutMs, this.#leftMs)
        : Math.max(0, Math.min(this.#waitLeftMs(waitsIn), untilRedialMs))
    const timer = setDeadline(systemClock, end, limitMs)
    const stopWaiting = waitsIn?.wait(end) ?? internalsOf(registry.tracker).thaw.whenOver(end)
    return { cancel }
  }

  /** When the whole call times out, on the clock of `performance.now()`. It may be Infinity. */
  get deadline(): number {
    return this.#deadline
  }

  /** Time until the deadline, ms. */
  get #leftMs(): number {
    return Math.max(0, Math.ceil(this.#deadline - performance.now()))
  }

  /** When the running attempt times out, if it waits for the instance from `since` on. Default: from its start. */
  attemptDueAt(since = this.#running?.startedAt ?? 0): number {
    return Math.min(since + this.timeoutMs, this.#deadline)
  }

  /** That of the running attempt. */
  get timeoutMs(): number {
    return this.#running?.options.timeoutMs ?? 0
  }

  waitsFor(side: 'source' | 'queue' | 'instance'): void {
    if (this.#running !== undefined)
      this.#running.waitingSince = side === 'instance' ? performance.now() : Infinity
  }

  /**
   * The running attempt has got a connection. Returns when it times out.
   *
   * - Its time-out starts now if the instance has answered other calls meanwhile. Otherwise the wait counts, and so it does if the
   *   default deadline needs the time for a retry.
   * - If the wait has used up the time-out, the attempt gets a new one. That lasts until the deadline if no retry fits after it.
   * - It gets none at a silent instance while its first timer is still to fire and a retry is left: that retry needs the time.
   *
   * @param hasKeptPlace - whether its timer has already fired once in the queue
   */
  leftQueue(answeredAt: number, hasKeptPlace: boolean): number {
    const [running, now] = [this.#running, performance.now()]
    if (running === undefined) return Infinity
    if (answeredAt >= running.startedAt) running.turnAt = now
    running.waitingSince = running.turnAt
    const { isRepeatable, plan } = this.#request
    const needsTime =
      isRepeatable && plan.deadlineMs === undefined && this.#retries < running.options.retry.limit
    const dueAt = this.attemptDueAt(needsTime ? running.startedAt : running.turnAt)
    const isSilent = answeredAt < now - this.timeoutMs
    if (dueAt > now || (needsTime && isSilent && !hasKeptPlace)) return dueAt
    const newDueAt = this.attemptDueAt(now)
    const isLast = needsTime && this.#deadline - newDueAt <= running.options.retry.afterMs
    return isLast ? this.#deadline : newDueAt
  }

  /** A response begins. Returns the pause before the next attempt, ms. Undefined: the caller gets this response. */
  answered(status: number, retryAfter: string | readonly string[] | undefined): number | undefined {
    const running = this.#running
    if (running === undefined) return undefined
    running.status = status
    if (status >= 500 && status <= 599) {
      running.pick.note('server-error')
      // The caller may never read the body.
      if (isUnavailable(status)) running.pick.report('error')
    } else running.pick.endTrial?.(status >= 400 && status <= 499)
    if (status < 429 || !this.#request.isRepeatable) return undefined
    const askedMs = retryAfterMs(retryAfter, Date.now())
    const isWorthIt = isUnavailable(status) || (status === 429 && askedMs !== undefined)
    const pauseMs = isWorthIt ? this.#takeRetry(running, askedMs) : undefined
    if (pauseMs !== undefined) this.#endAttempt('answered')
    return pauseMs
  }

  /** If the connection of the running attempt breaks, that does not count against the instance. */
  excuse(): void {
    if (this.#running !== undefined) this.#running.isExcused = true
  }

  /**
   * The attempt failed. Returns the pause before the next one in ms, or the error of the call.
   *
   * @param isSent - whether the instance may have got the request
   */
  failed(
    why: 'unreachable' | 'reset' | 'timeout',
    isSent: boolean,
    error?: NodeJS.ErrnoException,
  ): number | CallError {
    const running = this.#running
    if (SHORTAGES.includes(error?.code)) this.excuse()
    this.#endAttempt(why, error)
    if (
      running !== undefined &&
      !isSent &&
      (this.#next !== undefined || this.failOver() || this.#mayWaitForSync)
    )
      return 0
    // If a response has begun, the caller has a part of it.
    const mayRetry = running?.status === undefined && (!isSent || this.#request.isRepeatable)
    const pauseMs = running !== undefined && mayRetry ? this.#takeRetry(running) : undefined
    if (pauseMs !== undefined) return pauseMs
    const { oneService } = this.#context
    if (running !== undefined && !isSent && oneService !== undefined && this.#mayWaitForInstance) {
      // No event says that a registered server listens again.
      const redialMs = backoff(REDIAL_MS.first, REDIAL_MS.most, this.#event.attempts.length - 1)
      const hasTime = 2 * redialMs < this.#waitLeftMs(oneService)
      this.#redialAt = hasTime ? performance.now() + redialMs : Infinity
      return 0
    }
    return why === 'timeout'
      ? this.#error('ROLLCALL_CALL_TIMEOUT', 'got no response in time')
      : this.#error('ROLLCALL_CALL_FAILED', 'failed')
  }

  /** The response is complete, or the call has ended with this error. Call it once. */
  end(error?: Error): void {
    this.#next?.release()
    this.#request.plan.deadline?.takeBack()
    const isObserved = error !== undefined || CHANNELS.attempt.hasSubscribers || CHANNELS.end.hasSubscribers
    // The usual end. Nobody would read the record of this attempt.
    if (!isObserved) {
      this.#running?.pick.report(outcomeOf(this.#running.status))
      return
    }
    this.#endAttempt(error === undefined ? 'answered' : 'aborted', error)
    this.#event.error = error
    this.#publish('end')
  }

  /** The instances of all attempts, including a running one. */
  get #tried(): Instance[] {
    const ended = this.#lazyEvent?.attempts.map(({ instance }) => instance) ?? []
    return this.#running === undefined ? ended : [...ended, this.#running.instance]
  }

  #acquire(avoided = this.#isFresh ? undefined : this.#tried): ServicePick {
    const { service, plan } = this.#request
    return this.#context.registry.acquire(service as string, plan.requirement, plan.lookup, avoided)
  }

  /**
   * Picks another instance for the next attempt, if there is one. That adds no load, so it is not a retry.
   *
   * @param avoided - default: all that were tried
   */
  failOver(isBetter: (instance: Instance) => boolean = () => true, avoided = this.#tried): boolean {
    if (this.#failovers === MAX_FAILOVERS || this.#leftMs === 0) return false
    const pick = this.#acquire(avoided)
    const { service } = pick
    if (service === undefined || avoided.some(({ id }) => id === service.id) || !isBetter(service)) {
      pick.release()
      return false
    }
    this.#failovers++
    this.#next = pick
    return true
  }

  #isUntried({ service }: ServicePick): boolean {
    if (service === undefined) return false
    return this.#isFresh || !this.#tried.some(({ id }) => id === service.id)
  }

  /** Returns the pause before a retry, if the limit, the deadline and the budget allow one. */
  #takeRetry({ options: { retry } }: Running, askedMs = 0): number | undefined {
    const pauseMs = Math.max(retry.afterMs, askedMs)
    if (this.#retries >= retry.limit || pauseMs >= this.#leftMs) return undefined
    if (!this.#context.budgetOf(this.#event.service).takeRetry(performance.now())) return undefined
    this.#retries++
    return pauseMs
  }

  #endAttempt(why: AttemptEnd, error?: Error): void {
    if (this.#running === undefined) return
    const { pick, instance, options, startedAt, turnAt, waitingSince, status, isExcused } = this.#running
    this.#running = undefined
    const ms = performance.now() - startedAt
    // A deadline of the caller says nothing about the instance. The source of a stream may have used up the time.
    const hadItsTime = !this.#request.isStreamed && ms - (turnAt - startedAt) >= options.timeoutMs - 1
    const isCutShort = why === 'timeout' && this.#leftMs <= 1 && !hadItsTime
    // The instance must have had most of the caller's time. An earlier attempt or a slow upload may have used it up.
    const wasSilent = status === undefined && this.#isFresh && waitingSince - startedAt < ms / 2
    const isOverdue = isCutShort || error?.name === 'TimeoutError'
    if (wasSilent && (isOverdue || why === 'aborted')) pick.note(isOverdue ? 'overdue' : 'abandoned')
    if (why === 'answered') pick.report(outcomeOf(status))
    else if (why === 'aborted' || isCutShort || isExcused) pick.release()
    else pick.report('error')
    const { incarnation = 0, revision } = pick
    this.#event.attempts.push({ instance, incarnation, revision, ms, why, status, error })
    this.#publish('attempt')
  }

  #publish(name: keyof typeof CHANNELS): void {
    if (CHANNELS[name].hasSubscribers) outsideWrapper(() => CHANNELS[name].publish(this.#event))
  }

  #error(code: RollcallErrorCode, problem: string): CallError {
    return new CallError(code, this.#event.service, problem, this.#event.attempts)
  }
}
