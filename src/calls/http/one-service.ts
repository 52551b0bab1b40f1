import { queueMicrotask } from '../../base/timers.ts'
import { isAgreed } from '../../registry/balance/balancer.ts'
import { NOTHING } from '../../registry/definition/definition.ts'
import type { ServiceDefinition } from '../../registry/api/types.ts'
import type { Registry } from '../../registry/registry.ts'
import { functionOfPath } from '../../registry/api/function-of-path.ts'
import type { CallPlan } from './options.ts'

/** What `createClient` asks of its calls. */
export interface OneServiceOptions {
  readonly service: ServiceDefinition
  readonly matchFunction: boolean
  readonly maxWaiting: number
  /** Without a slash at its end. */
  readonly basePath: string
}

const ANY_INSTANCE = { state: 'any', prerelease: 'include' } as const

/** What the calls of a client for one service share: its definition, and the wait for an instance. */
export class OneService {
  readonly definition: ServiceDefinition
  readonly #registry: Registry
  readonly #options: OneServiceOptions
  /** The function that wakes each waiting call. */
  readonly #waiting = new Set<() => void>()
  #stopWatching: (() => void) | undefined
  #isClosed = false

  constructor(registry: Registry, options: OneServiceOptions) {
    this.definition = options.service
    this.#registry = registry
    this.#options = options
  }

  /** Adds the function of the path to the filters, if the definition declares it. With `owner`, that would give a key two owners. */
  planFor(given: CallPlan, path: string): CallPlan {
    const { basePath } = this.#options
    const plan = basePath === '' ? given : { ...given, basePath }
    const { functions } = this.definition
    if (functions === NOTHING || !this.#options.matchFunction || plan.lookup?.function !== undefined)
      return plan
    if (isAgreed(plan.lookup?.balance)) return plan
    const fn = functionOfPath(path, basePath)
    return Object.hasOwn(functions, fn) ? { ...plan, lookup: { ...plan.lookup, function: fn } } : plan
  }

  get mayWait(): boolean {
    return !this.#isClosed && !this.#registry.closed && this.#waiting.size < this.#options.maxWaiting
  }

  /** Why a call may not wait, as sentences for its error. */
  get whyNoWait(): string[] {
    const { maxWaiting } = this.#options
    if (this.#isClosed) return ['The client was closed, so the call waits no longer']
    if (this.mayWait || maxWaiting === 0) return []
    return [`The call did not wait, because ${maxWaiting} others do: see the option maxWaiting`]
  }

  /**
   * Calls `wake` once: when an instance has changed, or the client or the registry closes. Returns a function that cancels this.
   * It may also be called without a change.
   */
  wait(wake: () => void): () => void {
    this.#waiting.add(wake)
    this.#stopWatching ??= this.#watch()
    return () => {
      this.#waiting.delete(wake)
      // A call that was woken and finds nothing waits again at once. So the watch ends only if nobody waits a moment
      // later.
      if (this.#waiting.size === 0) queueMicrotask(this.#stopIfIdle)
    }
  }

  close(): void {
    this.#isClosed = true
    this.#wakeAll()
  }

  #watch(): () => void {
    const registry = this.#registry
    const unsubscribe = registry.watch(this.definition.name, undefined, ANY_INSTANCE).subscribe(this.#wakeAll)
    const detach = registry.attach({ close: () => Promise.resolve().then(this.#wakeAll) })
    // The missing service may run on a seed that is just restarting. So the seeds are dialled often while a call waits.
    const endSearch = registry.internals.local.seedSearch.begin()
    return () => {
      endSearch()
      unsubscribe()
      detach()
    }
  }

  readonly #stopIfIdle = (): void => {
    if (this.#waiting.size > 0) return
    this.#stopWatching?.()
    this.#stopWatching = undefined
  }

  readonly #wakeAll = (): void => {
    // A copy, because a call that still finds nothing returns to the set.
    for (const wake of Array.from(this.#waiting)) if (this.#waiting.has(wake)) wake()
  }
}
