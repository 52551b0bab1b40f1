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

/** Gives an owner to a function, or to all values with this prototype. */
export const setOwner = (target: object, owner: CallbackOwner): void =>
  void Object.defineProperty(target, OWNER, { value: owner })

export const ownerOf = (value: unknown): CallbackOwner | undefined =>
  (value as { readonly [OWNER]?: CallbackOwner } | undefined)?.[OWNER]

/** The functions that an owner has just passed as arguments. */
const handedOver = new Map<unknown, CallbackOwner>()

/** Notes who passes a function to a call. The note is brief, because the program may use the same function. */
export function handOver(callback: unknown, owner: CallbackOwner): void {
  if (typeof callback !== 'function' || ownerOf(callback) !== undefined) return
  if (handedOver.size === 0) globalThis.queueMicrotask(() => handedOver.clear())
  handedOver.set(callback, owner)
}

/** For a callback that was just handed over, returns a wrapper with that owner. Returns any other as it is. */
export function adopted<Callback>(callback: Callback): Callback {
  if (handedOver.size === 0 || typeof callback !== 'function' || ownerOf(callback) !== undefined)
    return callback
  // `once` has made a wrapper already, and must find it again to remove it.
  const ownerOfOnce = handedOver.get((callback as { listener?: unknown }).listener)
  if (ownerOfOnce !== undefined) setOwner(callback, ownerOfOnce)
  const owner = handedOver.get(callback)
  if (owner === undefined) return callback
  function wrapper(this: unknown, ...args: unknown[]): unknown {
    return Reflect.apply(callback as () => unknown, this, args)
  }
  setOwner(wrapper, owner)
  // By this property, `off` finds the wrapper.
  return Object.assign(wrapper, { listener: callback }) as Callback
}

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
export const guarded = <Callback>(callback: Callback, remove?: () => unknown): Callback =>
  guardedIfOwned(adopted(callback), remove)

/** Like `guarded`, for a callback that was stored earlier. It does not matter who passes it around now. */
export function guardedIfOwned<Callback>(callback: Callback, remove?: () => unknown): Callback {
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
