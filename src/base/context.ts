import { AsyncResource } from 'node:async_hooks'

// Timers and sockets inherit the stores of `AsyncLocalStorage`, such as the user and the span of a request.

/** The stores of one moment. */
export type Context = Pick<AsyncResource, 'runInAsyncScope'>

export const currentContext = (): Context => new AsyncResource('rollcall')

/** Node has no way to make an empty context. That in which the package is loaded comes closest. */
export const outside = currentContext()

/** Runs work that outlives its caller. What it starts neither sees the stores of the caller, nor keeps them alive. */
export const outsideRequests = <Result>(work: () => Result): Result => outside.runInAsyncScope(work)

/** Returns a listener that runs in the context of this moment, whoever causes its call. */
export function inThisContext<Value>(listener: (value: Value) => void): (value: Value) => void {
  const context = currentContext()
  return (value) => context.runInAsyncScope(listener, undefined, value)
}
