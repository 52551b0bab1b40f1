import { BroadcastChannel } from 'node:worker_threads'
import { RollcallError } from '../../../base/errors.ts'
import { realTimers } from '../../../base/timers.ts'

/** Under this flag, the default node would start but never join. Throws `ROLLCALL_START_FAILED`. */
export function refuseFrozenIntrinsics(): void {
  // Unlike a program that freezes some classes itself, the flag also freezes the timer functions.
  if (Object.isFrozen(Promise) && Object.isFrozen(realTimers.clearTimeout))
    throw new RollcallError(
      'ROLLCALL_START_FAILED',
      'libp2p cannot run while the built-in objects of JavaScript are frozen. Start Node without --frozen-intrinsics, also in NODE_OPTIONS',
    )
}

/**
 * The peer store of libp2p opens a global `BroadcastChannel`, never closes it, and calls `unref` if there is one. Deno has
 * that method only in `node:worker_threads`. Without it, a program would not end after its node has closed.
 */
export function provideChannelUnref(): void {
  if (!('deno' in process.versions)) return
  const target = globalThis.BroadcastChannel.prototype as { unref?: unknown }
  target.unref ??= Reflect.get(BroadcastChannel.prototype, 'unref')
}
