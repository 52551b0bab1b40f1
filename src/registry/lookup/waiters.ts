import { readTable, SIGNAL, between } from '../../base/option-table.ts'
import { ChurnMap } from '../../base/churn-map.ts'
import { RollcallError } from '../../base/errors.ts'
import { follow } from '../../tracker/monitors/follow.ts'
import type { Clock } from '../../base/time/clock.ts'
import { setDeadline } from '../../base/time/deadline.ts'
import type { Instance } from '../api/types.ts'
import type { ServiceSelector, WaitOptions } from '../api/lookups.ts'
import { changedNames, type Step } from '../state/steps.ts'

type Finder = Pick<ServiceSelector, 'next'> & { readonly whyMissed?: () => readonly string[] }

interface Waiter {
  readonly selector: Finder
  readonly resolve: (instance: Instance) => void
  readonly reject: (error: unknown) => void
}

/** Pending `waitFor` calls by service name. A change wakes only those of its service. */
export class Waiters {
  readonly #clock: Clock
  readonly #byName = new ChurnMap<string, Set<Waiter>>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Number of pending calls. */
  get size(): number {
    let size = 0
    for (const waiters of this.#byName.values()) size += waiters.size
    return size
  }

  /** Resolves with the first instance that `selector` finds. */
  async wait(name: string, selector: Finder, { signal, timeoutMs }: WaitOptions): Promise<Instance> {
    readTable({ signal: [SIGNAL], timeoutMs: [between(0)] }, { signal, timeoutMs })
    signal?.throwIfAborted()
    const result = selector.next()
    if (result.ok) return result.service

    const { promise, resolve, reject } = Promise.withResolvers<Instance>()
    const waiter: Waiter = { selector, resolve, reject }
    const timer =
      timeoutMs === undefined
        ? undefined
        : setDeadline(this.#clock, () => reject(timeout(name, timeoutMs, selector)), timeoutMs)
    const unfollow = signal && follow(signal, reject)
    this.#add(name, waiter)
    try {
      return await promise
    } finally {
      this.#remove(name, waiter)
      unfollow?.()
      timer?.cancel()
    }
  }

  /** Lets those resolve whose service these steps have changed. */
  wake(steps: readonly Step[]): void {
    if (this.#byName.size === 0) return
    const isAll = steps.some(({ kind }) => kind === 'host')
    for (const name of isAll ? this.#byName.keys() : changedNames(steps)) {
      for (const { selector, resolve } of this.#byName.get(name) ?? []) {
        const result = selector.next()
        if (result.ok) resolve(result.service)
      }
    }
  }

  rejectAll(error: RollcallError): void {
    for (const waiters of this.#byName.values()) for (const { reject } of waiters) reject(error)
  }

  #add(name: string, waiter: Waiter): void {
    const waiters = this.#byName.get(name)
    if (waiters === undefined) this.#byName.set(name, new Set([waiter]))
    else waiters.add(waiter)
  }

  #remove(name: string, waiter: Waiter): void {
    const waiters = this.#byName.get(name)
    waiters?.delete(waiter)
    if (waiters?.size === 0) this.#byName.delete(name)
  }
}

function timeout(name: string, timeoutMs: number, selector: Finder): RollcallError {
  const result = selector.next()
  const why = result.ok ? '' : ` (${result.error})`
  const causes = (selector.whyMissed?.() ?? []).map((text) => ` ${text}.`).join('')
  return new RollcallError(
    'ROLLCALL_WAIT_TIMEOUT',
    `No matching instance of ${JSON.stringify(name)} appeared within ${timeoutMs} ms${why}.${causes}`,
  )
}
