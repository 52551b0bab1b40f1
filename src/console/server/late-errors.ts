import { AsyncLocalStorage } from 'node:async_hooks'
import { currentContext, type Context } from '../../base/context.ts'
import { ownerOf, type CallbackOwner } from '../../base/owned-callbacks.ts'

const owners = new AsyncLocalStorage<CallbackOwner>()
let wrapper: unknown

/** Returns the context of this moment, in which unhandled rejections go to the owner and not to the program. */
export const scopeOf = (owner: CallbackOwner): Context => owners.run(owner, currentContext)

/**
 * A `repl` gets a rejection only if the program has no listener of `unhandledRejection`, and such a listener often exits. One
 * listener cannot keep an event from the others, so `emit` is wrapped. It stays, as the timers of a session do. Call this before
 * each line, because signal-exit puts back the `emit` that it found when it was loaded.
 */
export function divertRejections(): void {
  const emit = Reflect.get(process, 'emit') as (...args: unknown[]) => boolean
  if (emit === wrapper) return
  wrapper = function (this: unknown, ...args: unknown[]): boolean {
    const [event, reason, promise] = args
    const owner = event === 'unhandledRejection' ? owners.getStore() : undefined
    // A function of the program that was called at the prompt may have started a server, whose errors are the program's.
    if (owner === undefined || (owner.hasLeft && (ownerOf(promise) ?? ownerOf(reason)) === undefined))
      return emit.apply(this, args)
    owner.report(reason)
    return true
  }
  Reflect.set(process, 'emit', wrapper)
}

export type Schedule = (callback: unknown, ...args: unknown[]) => unknown

/** Under `--abort-on-uncaught-exception`, an error that leaves a callback ends the process before a `repl` sees it. */
export function catching(schedule: Schedule, owner: CallbackOwner): Schedule {
  const scheduleSafely: Schedule = (callback, ...rest) => {
    function call(this: unknown, ...args: unknown[]): void {
      try {
        Reflect.apply(callback as () => void, this, args)
      } catch (error) {
        owner.report(error)
      }
    }
    return schedule(typeof callback === 'function' ? call : callback, ...rest)
  }
  // For `util.promisify`.
  return Object.setPrototypeOf(scheduleSafely, schedule) as Schedule
}
