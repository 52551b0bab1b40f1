import { deferred } from '../../base/deferred.ts'
import { callAsOwner } from '../../base/owned-callbacks.ts'
import type { Clock } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import { queueMicrotask } from '../../base/timers.ts'
import type { RegistryLog } from '../observers/registry-log.ts'
import { settle } from '../registration/drain.ts'
import type { Registrations } from '../registration/registrations.ts'
import type { ServerCloser } from '../registration/server-closer.ts'
import { describeCut } from './describe-cut.ts'

type Until = (signal: AbortSignal) => unknown

export interface DrainTimes {
  readonly graceMs: number
  readonly settleMs: number
}

export interface SharedDrainParts {
  readonly clock: Clock
  readonly log: RegistryLog
  readonly registrations: Registrations
  /** Called when no new work should be taken on. Idempotent. */
  readonly stopAccepting: () => void
}

/**
 * The one drain of a registry, which all calls of `shutdown` share. It has three phases:
 *
 * - `settling`: the instances are `draining`, and the servers still accept, until the first `settleMs` has passed.
 * - `working`: the servers close and each `until` runs, until all have finished or the first `graceMs` has passed.
 * - `over`: what is left is cut, and the instances are removed.
 */
export class SharedDrain {
  readonly #parts: SharedDrainParts
  #phase: 'settling' | 'working' | 'over' = 'settling'
  /** The times of each call, and the function that cancels their timers. */
  readonly #limits = new Map<DrainTimes, () => void>()
  /** Each function, and whether it has finished. */
  readonly #untils = new Map<Until, boolean>()
  readonly #servers = new Set<ServerCloser>()
  /** Number of servers, functions `until` and earlier drains that have not finished. */
  #pending = 0
  /** Only a server or `until` can tell when the calls of a service have ended. Otherwise the drain takes all of `graceMs`. */
  #isEndKnown = true
  readonly #bound = new AbortController()
  readonly #over = deferred()

  constructor(parts: SharedDrainParts) {
    this.#parts = parts
  }

  /** Resolves in the phase `over`. */
  get over(): Promise<void> {
    return this.#over.promise
  }

  /** The shortest value of all calls. */
  shortest(time: keyof DrainTimes): number {
    return [...this.#limits.keys()].reduce((least, times) => Math.min(least, times[time]), Infinity)
  }

  /** Announces the drain. Listeners of the program run inside it, and may call any other method. */
  begin(): Promise<unknown> {
    const { registrations, stopAccepting } = this.#parts
    const all = registrations.list()
    if (all.some(({ hasServer }) => !hasServer)) this.#isEndKnown = false
    // Their callers receive their errors.
    for (const each of all) if (each.isDraining) this.#waitFor(each.drain().catch(() => undefined))
    const removed = registrations.drainUntil(this.over, (server) => this.#addServer(server))
    if (all.length + this.#servers.size > 0) return removed
    stopAccepting()
    // Nobody calls a process that offers nothing. But another listener of the same signal may still add an `until`.
    queueMicrotask(() => {
      if (this.#untils.size === 0) this.#settled()
    })
    return removed
  }

  /**
   * Both times count from now. They only matter if they end before those of other calls. Returns a function that takes them
   * back.
   */
  limit(times: DrainTimes): () => void {
    if (this.#phase === 'over') return () => undefined
    const [{ clock }, { graceMs, settleMs }] = [this.#parts, times]
    const settling = new AbortController()
    const timer = setDeadline(clock, () => this.#expire(graceMs), graceMs)
    settle(clock, Math.min(settleMs, graceMs), settling.signal).then(
      () => this.#settled(),
      () => undefined,
    )
    const cancel = (): void => {
      settling.abort()
      timer.cancel()
    }
    this.#limits.set(times, cancel)
    return () => {
      if (this.#phase !== 'over') this.#limits.delete(times)
      cancel()
    }
  }

  /**
   * Lets the drain wait for a function. It is called once, however often it is added.
   *
   * @param coversServices - whether its end also tells that the services without a server have no open call
   */
  addUntil(until: Until, coversServices: boolean): void {
    if (this.#phase === 'over') return
    this.#isEndKnown ||= coversServices
    if (!this.#untils.has(until)) {
      this.#untils.set(until, false)
      if (this.#phase === 'working') this.#call(until)
    }
    this.#check()
  }

  /** Ends it at once. Servers that still accept stay as they are. Idempotent. */
  end(): void {
    const wasWorking = this.#phase === 'working'
    this.#phase = 'over'
    for (const cancel of this.#limits.values()) cancel()
    if (wasWorking) for (const server of this.#servers) server.cut()
    this.#bound.abort()
    this.#over.resolve()
  }

  #addServer(server: ServerCloser): void {
    if (this.#servers.has(server)) return
    this.#servers.add(server)
    server.beginDrain()
    if (this.#phase !== 'settling') this.#waitFor(server.close())
  }

  #settled(): void {
    if (this.#phase !== 'settling') return
    this.#phase = 'working'
    // Copies, because the program may add more in the meantime. Those start by themselves.
    const [servers, untils] = [[...this.#servers], [...this.#untils.keys()]]
    this.#pending++
    this.#parts.stopAccepting()
    for (const until of untils) this.#call(until)
    for (const server of servers) this.#waitFor(server.close())
    this.#pending--
    this.#check()
  }

  #call(until: Until): void {
    const { signal } = this.#bound
    const run = async (): Promise<void> => {
      try {
        await callAsOwner(until, signal)
      } catch (error) {
        // After `graceMs`, nobody waits for it any more.
        if (!signal.aborted) this.#parts.log.drainFailed(error)
      }
      this.#untils.set(until, true)
    }
    this.#waitFor(run())
  }

  #waitFor(work: Promise<unknown>): void {
    this.#pending++
    void work.then(() => {
      this.#pending--
      this.#check()
    })
  }

  #check(): void {
    if (this.#phase === 'working' && this.#pending === 0 && this.#isEndKnown) this.end()
  }

  #expire(graceMs: number): void {
    // A function that has had no time yet cannot be blamed.
    const untils =
      this.#phase === 'working' ? [...this.#untils.values()].filter((isDone) => !isDone).length : 0
    if (this.#phase === 'settling') this.#bound.abort()
    // `until` may close a server, so it is called even if there is no time left to wait for it.
    this.#settled()
    const cut = describeCut(
      [...this.#servers].map((server) => server.cut()),
      untils,
    )
    if (cut !== undefined) this.#parts.log.drainCut(graceMs, cut)
    this.end()
  }
}
