import { types } from 'node:util'
import { throwUncaught } from './uncaught.ts'

/** Takes the errors of functions that are no part of the program, such as those that were typed at a console. */
export interface CallbackOwner {
  readonly hasLeft: boolean
  /** Runs work so that the errors of its timers and promises reach the owner too. */
  run<Result>(work: () => Result): Result
  report(error: unknown): void
}

/** All copies of the package share it. */
const OWNER = Symbol.for('rollcall.callbackOwner')

/** Gives an owner to a function, or to all functions with this prototype. */
export const setOwner = (target: object, owner: CallbackOwner): void =>
  void Object.defineProperty(target, OWNER, { value: owner })

const ownerOf = (callback: unknown): CallbackOwner | undefined =>
  (callback as { readonly [OWNER]?: CallbackOwner } | undefined)?.[OWNER]

/** Gives an error to the owner of the callback that caused it. Without an owner, it is an uncaught exception. */
export function blame(callback: unknown, error: unknown): void {
  const owner = ownerOf(callback)
  if (owner === undefined) throwUncaught(error)
  else owner.report(error)
}

/** For a callback whose own error is a result, such as a health check. Errors of what it starts go to its owner. */
export function callAsOwner<Argument, Result>(
  callback: (argument: Argument) => Result,
  argument: Argument,
): Result {
  const owner = ownerOf(callback)
  return owner === undefined ? callback(argument) : owner.run(() => callback(argument))
}

/**
 * Returns a callback of the program as it is. One with an owner neither throws nor rejects: its result is then undefined.
 *
 * @param remove - called after an error, if the owner has left
 */
export function guarded<Callback>(callback: Callback, remove?: () => unknown): Callback {
  if (typeof callback !== 'function') return callback
  // `once` wraps its listener.
  const owner = ownerOf(callback) ?? ownerOf((callback as { listener?: unknown }).listener)
  if (owner === undefined) return callback
  const fail = (error: unknown): void => {
    owner.report(error)
    if (owner.hasLeft) remove?.()
  }
  return function (this: unknown, ...args: unknown[]): unknown {
    return owner.run(() => {
      try {
        const result: unknown = Reflect.apply(callback, this, args)
        return types.isPromise(result) ? result.catch(fail) : result
      } catch (error) {
        fail(error)
        return undefined
      }
    })
  } as Callback
}
