import { areTimersMocked } from '../timers.ts'
import type { Clock, Timer } from './clock.ts'
import { NORMAL_DELAY_MS } from './ticker.ts'

/** Only a late timer shows a stall. So a deadline waits in steps, and a stall uses up at most one of them. */
const STEPS = 10
/** Longest time to read what arrived during a stall, if the deadline was nearly over before it, ms. */
const CATCH_UP_MS = 1_000
/** The deadlines of a process that stalls all the time must end too. */
const MAX_CATCH_UPS = 3

const stallingClocks = new WeakSet<Clock>()

/**
 * Declares that the timers of a clock are late only when its process was blocked or suspended. The clock of a user's test
 * may jump instead, which must not look like a stall.
 */
export function withStalls(clock: Clock): Clock {
  stallingClocks.add(clock)
  return clock
}

/**
 * Like `clock.setTimer`, for the time that somebody else has to act. A stall of this process does not count: Node runs
 * late timers before it reads the sockets, so a plain timer would blame those whose answers have long arrived.
 */
export function setDeadline(clock: Clock, onExpiry: () => void, ms: number): Timer {
  if (!stallingClocks.has(clock) || areTimersMocked()) return clock.setTimer(onExpiry, ms)
  let leftMs = ms
  let catchUps = 0
  const step = (): Timer => {
    const stepMs = Math.min(leftMs, Math.ceil(ms / STEPS))
    const dueAt = clock.now() + stepMs
    return clock.setTimer(() => {
      leftMs -= stepMs
      count(Math.max(0, Math.round(clock.now() - dueAt)))
      if (leftMs > 0) timer = step()
      else onExpiry()
    }, stepMs)
  }
  const count = (lateMs: number): void => {
    const catchUpMs = Math.min(lateMs, ms, CATCH_UP_MS)
    if (lateMs <= NORMAL_DELAY_MS) leftMs -= lateMs
    else if (leftMs < catchUpMs && catchUps++ < MAX_CATCH_UPS) leftMs = catchUpMs
  }
  let timer = step()
  return { cancel: () => timer.cancel() }
}
