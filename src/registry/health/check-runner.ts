import { backoff } from '../../base/backoff.ts'
import { callAsOwner } from '../../base/owned-callbacks.ts'
import { hasTag } from '../../base/realms.ts'
import type { Clock, Timer } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { hasMethods } from '../../base/validation.ts'
import type { Check, ProbeRun } from './types.ts'

/** How long a call that has not settled keeps later runs from calling the check, ms. */
const HUNG_MS = { first: 5_000, most: 60_000 }

/** Result of one run. */
export type CheckResult = Pick<ProbeRun, 'result' | 'error'>

interface Run {
  readonly controller: AbortController
  readonly timer: Timer
  readonly onDone: (result: CheckResult) => void
}

/**
 * Runs a check with a deadline.
 *
 * A call may outlive its run. The next run then waits for that call before it calls the check again. If the call does not
 * settle in time, the next run times out as well. So calls do not pile up on a slow database. But a query on a dead connection
 * never settles, so a later run gives up on the call, after a pause that grows.
 *
 * A stall of this process does not count, unless the call of the check itself blocks.
 */
export class CheckRunner {
  readonly #check: Check
  readonly #timeoutMs: number
  readonly #clock: Clock
  #run: Run | undefined
  /** The latest call, until it settles. It may belong to an earlier run. */
  #open: { readonly givenUpAt: number } | undefined
  /** The calls in a row that have not settled. */
  #hungCalls = 0

  constructor(check: Check, timeoutMs: number, clock: Clock) {
    this.#check = check
    this.#timeoutMs = timeoutMs
    this.#clock = clock
  }

  /**
   * Starts a run. The previous one must have ended.
   *
   * @param onDone - called once, when the check settles or at the deadline. Never called after `cancel`
   */
  start(onDone: (result: CheckResult) => void): void {
    const run: Run = {
      controller: new AbortController(),
      timer: setDeadline(this.#clock, () => this.#expire(run), this.#timeoutMs),
      onDone,
    }
    this.#run = run
    if (this.#clock.now() >= (this.#open?.givenUpAt ?? -Infinity)) void this.#call(run)
  }

  /** Aborts the current run without a result. */
  cancel(): void {
    const run = this.#run
    this.#run = undefined
    run?.timer.cancel()
    run?.controller.abort()
  }

  async #call(run: Run): Promise<void> {
    const calledAt = this.#clock.now()
    const pauseMs = backoff(HUNG_MS.first, HUNG_MS.most, this.#hungCalls++)
    const call = (this.#open = { givenUpAt: calledAt + this.#timeoutMs + pauseMs })
    const settling = this.#settle(run.controller.signal)
    const blockedMs = this.#clock.now() - calledAt
    const result = await settling
    if (this.#open !== call) return
    this.#open = undefined
    this.#hungCalls = 0
    if (this.#run !== run) {
      // The call outlived its run. The current run, if there is one, has waited for it.
      if (this.#run !== undefined) void this.#call(this.#run)
      return
    }
    if (blockedMs < this.#timeoutMs) this.#end(run, result)
    else this.#expire(run)
  }

  async #settle(signal: AbortSignal): Promise<CheckResult> {
    try {
      const value = await callAsOwner(this.#check, signal)
      if (hasTag(value, 'Response')) checkResponse(value as Response)
      return { result: value === false ? 'probe-failed' : 'passed', error: undefined }
    } catch (error) {
      return { result: 'probe-failed', error }
    }
  }

  #expire(run: Run): void {
    const error = new DOMException(`the check did not settle within ${this.#timeoutMs} ms`, 'TimeoutError')
    this.#end(run, { result: 'probe-timeout', error })
    run.controller.abort(error)
  }

  #end(run: Run, result: CheckResult): void {
    this.#run = undefined
    run.timer.cancel()
    run.onDone(result)
  }
}

/** Throws unless the response is `ok`. A body that nobody reads would hold its connection, so it is cancelled. */
function checkResponse({ ok, status, body }: Response): void {
  // It rejects if the check is still reading. The body of `node-fetch` has no such method.
  if (hasMethods(body, ['cancel'])) body?.cancel().catch(() => undefined)
  if (!ok) throw new Error(`the response has status ${status}`)
}
