import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'

// Timers and sockets inherit the stores of `AsyncLocalStorage`, such as the user and the span of a request. Before
// Node 24, so does each promise.

/** The stores of one moment. */
export type Context = Pick<AsyncResource, 'runInAsyncScope'>

export const currentContext = (): Context => new AsyncResource('rollcall')

/** Node has no way to make an empty context. That in which the package is loaded comes closest. */
const outside = currentContext()

/** Runs work that outlives its caller. What it starts neither sees the stores of the caller, nor keeps them alive. */
export const outsideRequests = <Result>(work: () => Result): Result => outside.runInAsyncScope(work)

/**
 * Holds the call that a client has given to a wrapper of `fetch`. Calls that start in this context do not pass that wrapper.
 * Unused until there is such a wrapper, because it slows all promises before Node 24.
 */
export const wrapperContext = new AsyncLocalStorage<object | undefined>()

/** Runs listeners of the program. They are no part of a wrapper of `fetch`, even if it has caused their event. */
export const outsideWrapper = <Result>(work: () => Result): Result =>
  wrapperContext.getStore() === undefined ? work() : wrapperContext.run(undefined, work)

/** Returns a listener that runs in the context of this moment, whoever causes its call. */
export function inThisContext<Value>(listener: (value: Value) => void): (value: Value) => void {
  const context = outsideWrapper(currentContext)
  return (value) => context.runInAsyncScope(listener, undefined, value)
}

/** Tells the code that some work has started, also through timers and promises, from all other code. */
export class Scope {
  readonly #storage = new AsyncLocalStorage<true>()

  get isInside(): boolean {
    return this.#storage.getStore() === true
  }

  run<Result>(work: () => Result): Result {
    return this.#storage.run(true, work)
  }

  /** Call it when the work has finished, because a storage in use slows all promises before Node 24. */
  end(): void {
    this.#storage.disable()
  }
}
