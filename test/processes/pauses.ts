import { Lateness, NORMAL_DELAY_MS } from '../../src/base/time/ticker.ts'
import { monotonicNow } from './child-protocol.ts'

const pauses: { readonly from: number; readonly to: number }[] = []

// `diagnostics()` has only the longest delay of a tick, and not when it was.
const note = Reflect.get(Lateness.prototype, 'note')
Lateness.prototype.note = function (lateMs) {
  if (lateMs > NORMAL_DELAY_MS) pauses.push({ from: monotonicNow() - lateMs, to: monotonicNow() })
  note.call(this, lateMs)
}

/** For how long the tracker of this process was paused between two times of `monotonicNow`, ms. */
export const pausedMsBetween = (start: number, end: number): number =>
  pauses.reduce((sum, { from, to }) => sum + Math.max(0, Math.min(to, end) - Math.max(from, start)), 0)
