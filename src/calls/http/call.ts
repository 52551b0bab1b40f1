import { channel } from 'node:diagnostics_channel'
import { backoff } from '../../base/backoff.ts'
import { RollcallError, type RollcallErrorCode } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { MAX_TIMER_MS } from '../../base/validation.ts'
import { SERVICE_DEFAULTS } from '../../registry/definition/definition.ts'
import { nameOf } from '../../registry/lookup/query.ts'
import type { CallSelector } from '../../registry/lookup/selector.ts'
import type { CallOutcome, LookupError, LookupHit, ServicePick } from '../../registry/api/lookups.ts'
import type { Registry } from '../../registry/registry.ts'
import type { CallOptions, Instance, ServiceRef } from '../../registry/api/types.ts'
import { CALL_CHANNELS, CallError, type Attempt, type AttemptEnd, type CallEvent } from './attempts.ts'
import { callOptionsFor, totalMs } from './declared-options.ts'
import type { OneService } from './one-service.ts'
import { followsOwner, type CallPlan } from './options.ts'
import type { QueueCutoff } from './queue-cutoff.ts'
import { retryAfterMs } from './retry-after.ts'
import type { RetryBudget } from './retry-budget.ts'
import type { Slots, Wish } from './slots.ts'

export interface CallContext {
  readonly registry: Registry
  readonly clock: Clock
  readonly budgetOf: (service: string) => RetryBudget
  readonly cutoffOf: (service: string) => QueueCutoff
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
  /** Whether its body can be sent only once. */
  readonly isStreamed: boolean
  /** Whether its body is a stream or long, and so takes any time. Then only `deadlineMs` limits the whole call. */
  readonly isUpload: boolean
}

type OwnEvent = CallEvent & { readonly attempts: Attempt[]; error: Error | undefined }

/** The attempt that is running. */
interface Running {
  readonly pick: ServicePick
  readonly instance: Instance
  readonly options: CallOptions
  readonly startedAt: number
  /** Whether it has waited for a slot. */
  readonly hasQueued: boolean
  /** Since when it waits for the instance. Infinity while it waits for the source of its body. */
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

const MORE_ROOM = 'Raise deadlineMs or pool.connections'

/** A request that was not sent goes to so many other instances, whatever its method and its retries. */
const MAX_FAILOVERS = 5

/** The pauses after which a waiting call connects again to an instance that it could not reach. */
const REDIAL_MS = { first: 200, most: 2_000 }

/**
 * The pauses before a call that got 421 looks for the owner of its key again, ms. News of a handover is sent at once, so the first
 * one is usually enough. A real `fetch` makes a second call, and the two together have three repeats as well.
 */
const OWNER_PAUSES_MS = { usual: [50, 100, 200], ofRealFetch: [150] }

const NONE: readonly string[] = []

let calls = 0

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
 * `choose` and `begin` start an attempt. `answered`, `failed` or `end` says how it went.
 */
export class Call {
  readonly #context: CallContext
  #request: CallRequest
  /** Undefined until a subscriber or a failed attempt needs it. */
  #lazyEvent: OwnEvent | undefined
  #running: Running | undefined
  /** The instance for the next attempt, if `failOver` has chosen it. */
  #next: LookupHit | undefined
  readonly #order = ++calls
  readonly #startedAt: number
  #deadline: number
  /** The time that a default deadline may still gain, if a host does not answer a connection. */
  #spareMs = 0
  /** An instance has asked not to be called again before this time. */
  #askedUntil = 0
  #retries = 0
  /** Repeats after a 421. They do not use up `retry.limit`. */
  #misdirections = 0
  #failovers = 0
  #hasWaited = false
  /** Whether the next `wait` is for a sync of this node, and not for an instance. */
  #waitsForSync = false
  /** A waiting call has used up its retries. Until this time, only an instance that was not tried gets the request. */
  #redialAt: number | undefined
  /** When the wait for an instance ends, while the call has no deadline. */
  #waitEndsAt: number | undefined
  /** When the wait for a slot ends, while the call has no deadline. */
  #queueEndsAt: number | undefined

  constructor(context: CallContext, request: CallRequest) {
    this.#context = context
    this.#request = request
    this.#startedAt = context.clock.now()
    this.#deadline = request.plan.deadlineAt ?? this.#startedAt + (request.plan.deadlineMs ?? Infinity)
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

  get #now(): number {
    return this.#context.clock.now()
  }

  get #selector(): CallSelector {
    const { service, plan } = this.#request
    return this.#context.registry.internals.lookups.selectorOfCalls(service, plan.requirement, plan.lookup)
  }

  /** Chooses the instance for the next attempt. Undefined: call `wait` first. Throws a `CallError`, or as `registry.lookup`. */
  choose(): Wish | undefined {
    if (this.#hasWaited)
      this.#request = { ...this.#request, service: this.#request.findService?.() ?? this.#request.service }
    const [selector, tried] = [this.#selector, this.#tried]
    const result = this.#next ?? selector.choose(this.#request.plan.lookup?.key, tried)
    this.#next = undefined
    const isUntried = result.ok && !tried.includes(result.service.id)
    if (this.#redialAt !== undefined && this.#now >= this.#redialAt) this.#redialAt = undefined
    const isUsable = result.ok && (isUntried || this.#redialAt === undefined)
    // With only a part of the instances, a lookup names the wrong owner of a key. So `owner` also waits after a hit.
    this.#waitsForSync = selector.query.isAgreed ? this.#expectsSync : !isUntried && this.#mayWaitForSync
    if (this.#waitsForSync || (!isUsable && this.#mayWaitForInstance)) return undefined
    if (!isUsable) throw this.#missError(result.ok ? undefined : result.error)
    this.#redialAt = undefined
    return { selector, chosen: result, avoided: isUntried ? tried : NONE, order: this.#order }
  }

  /**
   * Waits for a slot until the deadline. If the call has none yet, it waits as long as all attempts at the chosen
   * instance could take.
   */
  queue(
    slots: Slots,
    wish: Wish,
    wake: (free: LookupHit | undefined) => void,
    expired: (error: Error) => void,
  ): Timer {
    const { plan, path } = this.#request
    this.#queueEndsAt ??= this.#now + totalMs(callOptionsFor(plan, path, wish.chosen.service))
    const endsAt = this.#deadline === Infinity ? this.#queueEndsAt : this.#deadline
    const problem = `found no free connection in time. ${MORE_ROOM}`
    const expire = (): void => expired(this.#error('ROLLCALL_CALL_TIMEOUT', problem))
    const timer = setDeadline(this.#context.clock, expire, Math.max(0, Math.ceil(endsAt - this.#now)))
    const leave = slots.wait(wish, wake)
    return {
      cancel() {
        timer.cancel()
        leave()
      },
    }
  }

  /** Starts an attempt. Throws a `CallError` if the deadline has passed, or if a wait for a slot has left too little time. */
  begin({ selector }: Wish, hit: LookupHit): void {
    const { service, plan, path, isUpload } = this.#request
    const startedAt = this.#now
    if (startedAt >= this.#deadline)
      throw this.#error('ROLLCALL_CALL_TIMEOUT', 'reached its deadline before it was sent')
    const hasQueued = this.#queueEndsAt !== undefined
    if (hasQueued && plan.deadlineMs !== undefined) this.#checkTimeLeft(plan.deadlineMs)
    const options = callOptionsFor(plan, path, hit.service)
    this.#queueEndsAt = undefined
    this.#running = {
      pick: selector.pickOf(hit, plan.lookup?.key),
      instance: hit.service,
      options,
      startedAt,
      hasQueued,
      waitingSince: startedAt,
      status: undefined,
      isExcused: false,
    }
    if (!this.#isFresh) return
    if (plan.deadlineMs === undefined && !isUpload) {
      this.#deadline = startedAt + totalMs(options)
      this.#spareMs = options.timeoutMs
    }
    this.#context.budgetOf(nameOf(service)).addCall(startedAt)
  }

  #checkTimeLeft(deadlineMs: number): void {
    const leftMs = this.#leftMs
    if (!this.#cutoff.refuses(leftMs, deadlineMs, this.#now)) return
    const problem = `was not sent, because its wait for a free connection has left it only ${leftMs} ms`
    throw this.#error('ROLLCALL_CALL_TIMEOUT', `${problem}. ${MORE_ROOM}`)
  }

  get #cutoff(): QueueCutoff {
    return this.#context.cutoffOf(nameOf(this.#request.service))
  }

  /** @param miss - undefined if the lookup finds only instances that this call could not reach */
  #missError(miss: LookupError | undefined): RollcallError {
    const [{ registry, oneService }, { service, plan }] = [this.#context, this.#request]
    if (registry.closed) return new RollcallError('ROLLCALL_CLOSED')
    const [code, problem] = miss === undefined ? NO_OTHER : MISSES[miss]
    const causes = !registry.internals.local.knowledge.has('caughtUp')
      ? [STILL_BEHIND]
      : ((miss && registry.internals.lookups.whyMissed(service, plan.requirement, plan.lookup)) ?? [])
    return this.#error(code, [problem, ...causes, ...(oneService?.whyNoWait ?? [])].join('. '))
  }

  /** Whether a sync may bring an instance that this node has missed. A call waits for that once. */
  get #mayWaitForSync(): boolean {
    // A call of `createClient` waits for an instance anyway, also for one that a sync brings.
    return this.#context.oneService?.mayWait !== true && this.#expectsSync
  }

  get #expectsSync(): boolean {
    return (
      !this.#hasWaited && !this.#context.registry.internals.local.knowledge.has('calls') && this.#leftMs > 0
    )
  }

  get #mayWaitForInstance(): boolean {
    const { oneService } = this.#context
    return oneService?.mayWait === true && this.#waitLeftMs(oneService) > 0
  }

  /**
   * How long the call may still wait for an instance, ms. The default deadline comes from the first instance. Until
   * there is one, the time-out and the retries of the definition set the limit.
   */
  #waitLeftMs({ definition }: OneService): number {
    const { plan, path } = this.#request
    if (this.#deadline !== Infinity) return this.#leftMs
    this.#waitEndsAt ??= this.#now + totalMs(callOptionsFor(plan, path, definition))
    return Math.min(MAX_TIMER_MS, Math.ceil(this.#waitEndsAt - this.#now))
  }

  /** Waits for a change of the service. Or waits until this node has synced, at most as long as an attempt would. */
  wait(then: () => void): Timer {
    const { registry, oneService } = this.#context
    const waitsIn = this.#waitsForSync ? undefined : oneService
    this.#hasWaited = true
    const cancel = (): void => {
      stopWaiting()
      timer.cancel()
    }
    const end = (): void => {
      cancel()
      then()
    }
    const untilRedialMs = Math.ceil((this.#redialAt ?? Infinity) - this.#now)
    const limitMs =
      waitsIn === undefined
        ? Math.min(this.#request.plan.timeoutMs ?? SERVICE_DEFAULTS.timeoutMs, this.#leftMs)
        : Math.max(0, Math.min(this.#waitLeftMs(waitsIn), untilRedialMs))
    const timer = setDeadline(this.#context.clock, end, limitMs)
    const stopWaiting = waitsIn?.wait(end) ?? registry.internals.local.knowledge.when('calls', end)
    return { cancel }
  }

  /** When the whole call times out, on the clock of the registry. It may be Infinity. */
  get deadline(): number {
    return this.#deadline
  }

  /** Time until the deadline, ms. */
  get #leftMs(): number {
    return Math.max(0, Math.ceil(this.#deadline - this.#now))
  }

  /** When the running attempt times out. */
  get dueAt(): number {
    const { waitingSince = 0, options } = this.#running ?? {}
    return Math.min(waitingSince + (options?.timeoutMs ?? 0), this.#deadline)
  }

  /** If the running attempt has no connection by then, half of the time is left for another instance. */
  get connectDueAt(): number {
    return Math.min(this.dueAt, ((this.#running?.startedAt ?? 0) + this.#deadline + this.#spareMs) / 2)
  }

  /** When the body of the response times out. */
  get bodyDueAt(): number {
    return this.#request.plan.deadlineMs === undefined ? Infinity : this.#deadline
  }

  waitsFor(side: 'source' | 'instance'): void {
    if (this.#running !== undefined) this.#running.waitingSince = side === 'instance' ? this.#now : Infinity
  }

  /** A response begins. Returns the pause before the next attempt, ms. Undefined: the caller gets this response. */
  answered(status: number, retryAfter: string | readonly string[] | undefined): number | undefined {
    const running = this.#running
    if (running === undefined) return undefined
    running.status = status
    if (status >= 500 && status <= 599) {
      running.pick.note('server-error')
      // The failure is reported now, because a caller that never reads the body would never end the call.
      if (isUnavailable(status)) running.pick.report('error')
    } else running.pick.endTrial?.(status >= 400 && status <= 499)
    if (status === 421) return this.#seekOwner()
    if (status < 429 || !this.#request.isRepeatable) return undefined
    const askedMs = retryAfterMs(retryAfter, this.#context.clock.wallNow())
    if (!isUnavailable(status) && (status !== 429 || askedMs === undefined)) return undefined
    this.#askedUntil = Math.max(this.#askedUntil, this.#now + (askedMs ?? 0))
    // A 429 limits this caller, and another instance would give the same answer. So the retry waits for `Retry-After`,
    // even if it goes elsewhere.
    const pauseMs = this.#takeRetry(running, status === 429 ? askedMs : 0)
    if (pauseMs !== undefined) this.#endAttempt('answered')
    return pauseMs
  }

  /** The instance has not acted on the request (RFC 9110, section 15.5.20), so its method and the option `retry` do not matter. */
  #seekOwner(): number | undefined {
    const { plan, isStreamed } = this.#request
    const pausesMs = plan.fetch === 'real' ? OWNER_PAUSES_MS.ofRealFetch : OWNER_PAUSES_MS.usual
    const pauseMs = pausesMs[this.#retries + this.#misdirections]
    if (!followsOwner(plan) || isStreamed || pauseMs === undefined || pauseMs >= this.#leftMs)
      return undefined
    // The one repeat of every `fetch` needs no budget.
    const isFree = plan.fetch === 'own' && this.#misdirections === 0
    if (!isFree && !this.#context.budgetOf(this.#event.service).takeRetry(this.#now)) return undefined
    this.#misdirections++
    this.#endAttempt('answered')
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
    const failsOver =
      running !== undefined && !isSent && (this.#next !== undefined || this.failOver(why === 'timeout'))
    this.#endAttempt(why, error)
    if (failsOver || (running !== undefined && !isSent && this.#mayWaitForSync)) return 0
    // Once a response has begun, the caller has a part of it, and the request cannot be repeated.
    const mayRetry = running?.status === undefined && (!isSent || this.#request.isRepeatable)
    const pauseMs = running !== undefined && mayRetry ? this.#takeRetry(running) : undefined
    if (pauseMs !== undefined) return pauseMs
    const { oneService } = this.#context
    if (running !== undefined && !isSent && oneService !== undefined && this.#mayWaitForInstance) {
      // The instance is registered, but could not be reached. No event will say that it listens again, so the waiting
      // call tries it again after a pause.
      const redialMs = backoff(REDIAL_MS.first, REDIAL_MS.most, this.#event.attempts.length - 1)
      const hasTime = 2 * redialMs < this.#waitLeftMs(oneService)
      this.#redialAt = hasTime ? this.#now + redialMs : Infinity
      return 0
    }
    return why === 'timeout'
      ? this.#error(
          'ROLLCALL_CALL_TIMEOUT',
          `got no ${running?.status === undefined ? 'response' : 'whole response'} in time`,
        )
      : this.#error('ROLLCALL_CALL_FAILED', 'failed')
  }

  /** The response is complete, or the call has ended with this error. Call it once. */
  end(error?: Error): void {
    const isObserved = error !== undefined || CHANNELS.attempt.hasSubscribers || CHANNELS.end.hasSubscribers
    // Most calls succeed, and nobody subscribes to their events. They skip the record of the attempt.
    if (!isObserved) {
      this.#running?.pick.report(outcomeOf(this.#running.status))
      return
    }
    this.#endAttempt(error === undefined ? 'answered' : 'aborted', error)
    this.#event.error = error
    this.#publish('end')
  }

  /** The ids of the instances of all attempts, including a running one. */
  get #tried(): readonly string[] {
    const ended = this.#isFresh ? NONE : this.#event.attempts.map(({ instance }) => instance.id)
    return this.#running === undefined ? ended : [...ended, this.#running.instance.id]
  }

  #findUntried(): LookupHit | undefined {
    const tried = this.#tried
    const result = this.#selector.choose(this.#request.plan.lookup?.key, tried)
    return result.ok && !tried.includes(result.service.id) ? result : undefined
  }

  /**
   * Chooses another instance for a request that was not sent, if there is one. That adds no load, so it is not a retry.
   *
   * @param hasLostTime - it has waited in vain for a connection
   */
  failOver(hasLostTime: boolean): boolean {
    const spareMs = hasLostTime ? this.#spareMs : 0
    if (this.#failovers === MAX_FAILOVERS || this.#deadline + spareMs <= this.#now) return false
    this.#next = this.#findUntried()
    if (this.#next === undefined) return false
    this.#failovers++
    this.#deadline += spareMs
    this.#spareMs -= spareMs
    return true
  }

  /** Returns the pause before a retry, if the limit, the deadline and the budget allow one. */
  #takeRetry({ options: { retry } }: Running, leastMs = 0): number | undefined {
    if (this.#retries >= retry.limit) return undefined
    const askedMs = Math.ceil(this.#askedUntil - this.#now)
    const ownMs = Math.max(retry.afterMs, leastMs)
    const pauseMs = askedMs > ownMs && this.#findUntried() === undefined ? askedMs : ownMs
    if (pauseMs >= this.#leftMs || !this.#context.budgetOf(this.#event.service).takeRetry(this.#now))
      return undefined
    this.#retries++
    return pauseMs
  }

  #endAttempt(why: AttemptEnd, error?: Error): void {
    if (this.#running === undefined) return
    const { pick, instance, options, startedAt, hasQueued, waitingSince, status, isExcused } = this.#running
    this.#running = undefined
    const now = this.#now
    const ms = now - startedAt
    const { deadlineMs } = this.#request.plan
    if (hasQueued && deadlineMs !== undefined && why === 'timeout' && this.#leftMs <= 1)
      this.#cutoff.ranOut(ms, deadlineMs, now)
    // If the deadline of the call ends an attempt before the time-out of that attempt, the instance may have answered
    // in time. So that is not reported as its error.
    const hadItsTime = status !== undefined || now - waitingSince >= options.timeoutMs - 1
    const isCutShort = why === 'timeout' && this.#leftMs <= 1 && !hadItsTime
    // A call that is given up counts against the instance only if it waited for this instance for at least half of its
    // time. Otherwise a queue, an earlier attempt or a slow upload has used that time.
    const wasSilent = status === undefined && this.#isFresh && waitingSince <= (this.#startedAt + now) / 2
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
    if (CHANNELS[name].hasSubscribers) CHANNELS[name].publish(this.#event)
  }

  #error(code: RollcallErrorCode, problem: string): CallError {
    return new CallError(code, this.#event.service, problem, this.#event.attempts)
  }
}
