import { BroadcastChannel } from 'node:worker_threads'
import { RollcallError } from '../../../base/errors.ts'
import { realTimers } from '../../../base/timers.ts'

interface Resolvers<T> {
  readonly promise: Promise<T>
  readonly resolve: (value: T | PromiseLike<T>) => void
  readonly reject: (reason?: unknown) => void
}

function withResolvers<T>(): Resolvers<T> {
  let resolve: Resolvers<T>['resolve'] = () => undefined
  let reject: Resolvers<T>['reject'] = () => undefined
  const promise = new Promise<T>((res, rej) => {
    resolve = res
    reject = rej
  })
  return { promise, resolve, reject }
}

/**
 * Adds `Promise.withResolvers` to Node 20, because libp2p 2 and 3 call it when they start. Later versions of Node
 * have it. This is a function, because a bundler may drop an import that only has side effects.
 *
 * Throws `ROLLCALL_START_FAILED` if it is missing and `Promise` is frozen.
 */
export function providePromiseWithResolvers(): void {
  const target = Promise as { withResolvers?: unknown }
  if (target.withResolvers === undefined && !Object.isExtensible(Promise)) throw frozenError()
  target.withResolvers ??= withResolvers
}

/** Under this flag, the default node would start but never join. Throws `ROLLCALL_START_FAILED`. */
export function refuseFrozenIntrinsics(): void {
  // Unlike a program that freezes some classes itself, the flag also freezes the timer functions.
  if (Object.isFrozen(Promise) && Object.isFrozen(realTimers.clearTimeout)) throw frozenError()
}

const frozenError = (): RollcallError =>
  new RollcallError(
    'ROLLCALL_START_FAILED',
    'libp2p cannot run while the built-in objects of JavaScript are frozen. Start Node without --frozen-intrinsics, also in NODE_OPTIONS, and do not freeze Promise',
  )

/**
 * The peer store of libp2p opens a global `BroadcastChannel`, never closes it, and calls `unref` if there is one. Deno has
 * that method only in `node:worker_threads`. Without it, a program would not end after its node has closed.
 */
export function provideChannelUnref(): void {
  if (!('deno' in process.versions)) return
  const target = globalThis.BroadcastChannel.prototype as { unref?: unknown }
  target.unref ??= Reflect.get(BroadcastChannel.prototype, 'unref')
}
