import { toError } from '../base/errors.ts'
import type { Clock, Timer } from '../base/time/clock.ts'
import { withStalls } from '../base/time/deadline.ts'
import { checkOption } from '../base/validation.ts'
import { afterImmediates, afterPromises } from './after-promises.ts'
import { Cpu } from './cpu.ts'
import { TimerHeap, VirtualTimer } from './timer-heap.ts'
import type { TimerOwner } from './timer-heap.ts'

/** The start of virtual wall clocks: 2025-01-01T00:00:00Z. The value is arbitrary but must not change. */
export const VIRTUAL_WALL_START = 1_735_689_600_000

/**
 * A clock with virtual time. Time passes only in `advance`, which runs the due timers in a fixed order. All promises
 * settle between two callbacks, so a run depends only on its inputs.
 *
 * A whole cluster shares one clock. `node()` returns a clock for one node, which can be stalled or killed.
 */
export class VirtualClock implements Clock {
  readonly #timers = new TimerHeap()
  #now = 0
  #wallOffset = VIRTUAL_WALL_START
  #order = 0
  #advancing = false
  #afterWork = afterPromises
  /** Number of callbacks that have run: a measure of the cost of a run. */
  #steps = 0

  now(): number {
    return this.#now
  }

  wallNow(): number {
    return this.#wallOffset + this.#now
  }

  get steps(): number {
    return this.#steps
  }

  /** Moves the wall clock by `ms`, which may be negative. `now` and all timers are unaffected. */
  jumpWall(ms: number): void {
    this.#wallOffset += ms
  }

  setTimer(callback: () => void, ms: number): Timer {
    return this.schedule(callback, ms, undefined)
  }

  /** @internal From now on, `setImmediate` takes no virtual time either. That makes each step slower. */
  waitForImmediates(): void {
    this.#afterWork = afterImmediates
  }

  /** Creates the clock of one node. */
  node(): NodeClock {
    return new NodeClock(this)
  }

  /** Like `setTimer`, for a timer of this node. */
  schedule(callback: () => void, ms: number, owner: TimerOwner | undefined): Timer {
    const due = this.#now + (ms > 0 ? ms : 0)
    const timer = new VirtualTimer(due, (this.#order += 1), callback, owner)
    this.#timers.push(timer)
    return timer
  }

  /**
   * Lets `ms` virtual ms pass. If a callback throws, the clock stops at that time and the promise rejects with the
   * error. Throws if an earlier call is still running.
   */
  advance(ms: number): Promise<void> {
    if (this.#advancing)
      throw new Error('the virtual clock is already advancing; await the earlier call first')
    this.#advancing = true
    const end = this.#now + ms
    return new Promise<void>((resolve, reject) => {
      const step = (): void => {
        try {
          if (this.#runNext(end)) {
            this.#afterWork(step)
            return
          }
        } catch (error) {
          reject(toError(error))
          return
        }
        this.#now = end
        resolve()
      }
      // Promises of the caller settle first.
      this.#afterWork(step)
    }).finally(() => {
      this.#advancing = false
    })
  }

  /** Runs the next due callback. Returns false if nothing is due until `end`. */
  #runNext(end: number): boolean {
    for (;;) {
      const timer = this.#timers.peek()
      if (timer === undefined || timer.due > end) return false
      this.#timers.pop()
      const { callback } = timer
      if (callback === undefined || timer.owner?.killed === true) continue
      this.#now = Math.max(this.#now, timer.due)
      const heldUntil = timer.owner?.stalledUntil ?? 0
      if (heldUntil > this.#now) {
        timer.due = heldUntil
        this.#timers.push(timer)
        continue
      }
      this.#steps += 1
      callback()
      return true
    }
  }
}

/** The clock of one node. It has its own wall clock, and it can simulate a process that stalls or is killed. */
export class NodeClock implements Clock, TimerOwner {
  readonly #clock: VirtualClock
  #wallOffset = 0
  #stalledUntil = 0
  #killed = false
  #cpu: Cpu | undefined

  constructor(clock: VirtualClock) {
    this.#clock = clock
    withStalls(this)
  }

  now(): number {
    return this.#clock.now()
  }

  wallNow(): number {
    return this.#clock.wallNow() + this.#wallOffset
  }

  /** Moves the wall clock of this node by `ms`, which may be negative. */
  jumpWall(ms: number): void {
    this.#wallOffset += ms
  }

  setTimer(callback: () => void, ms: number): Timer {
    const cpu = this.#cpu
    if (cpu === undefined) return this.#clock.schedule(callback, ms, this)
    let isCancelled = false
    const timer = this.#clock.schedule(() => cpu.run(() => isCancelled || callback()), ms, this)
    return {
      cancel: () => {
        isCancelled = true
        timer.cancel()
      },
    }
  }

  /**
   * Gives the process a part of one core: 0.05 is a twentieth. On a `realistic` network, each message, handshake and sync then
   * takes time, and all else waits for it. Infinity ends the limit. Throws `ROLLCALL_INVALID_OPTION`.
   */
  limitCpu(share: number): void {
    checkOption(typeof share === 'number' && share > 0, 'cpuShare', share, 'must be a number above 0')
    this.#cpu ??= new Cpu({
      now: () => this.now(),
      setTimer: (callback, ms) => this.#clock.schedule(callback, ms, this),
    })
    this.#cpu.share = share
  }

  /** @internal The process has worked for so long. */
  spend(cpuMs: number): void {
    this.#cpu?.spend(cpuMs)
  }

  /**
   * Simulates SIGSTOP or a blocked event loop for `ms`. No callback of this node runs during this time. Then all late
   * callbacks run, in the order in which they were due.
   */
  stall(ms: number): void {
    this.#stalledUntil = Math.max(this.#stalledUntil, this.now() + ms)
  }

  /** Simulates `kill -9`: no timer of this node runs again. */
  kill(): void {
    this.#killed = true
  }

  /** Virtual ms at which the stall ends. In the past if the node is not stalled. */
  get stalledUntil(): number {
    return this.#stalledUntil
  }

  get killed(): boolean {
    return this.#killed
  }
}
