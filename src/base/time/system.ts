import { keyOfVersion, sharedByCopies } from '../copies.ts'
import { clearImmediate, clearTimeout, performance, realNow, setImmediate, setTimeout } from '../timers.ts'
import type { Clock, Random, Timer } from './clock.ts'
import { MAX_TIMER_MS } from '../validation.ts'
import { withStalls } from './deadline.ts'

/** The system clock. Its timers keep the process alive. */
export const systemClock: Clock = systemClockOf(() => undefined)

/** The system clock. Its timers do not keep the process alive. */
export const backgroundClock: Clock = systemClockOf((timer) => void timer.unref())

/** The CommonJS build and the ES module each have a system clock. */
const systemClocks = sharedByCopies(keyOfVersion('system clocks'), () => new WeakSet<Clock>()).add(
  systemClock,
)

export const isSystemClock = (clock: Clock): boolean => systemClocks.has(clock)

/** For the time that work has taken. The fake timers of a test do not stop or advance it. */
export const steadyNow = (clock: Clock): number => (isSystemClock(clock) ? realNow() : clock.now())

/** The same clock, but its timers do not keep the process alive. A clock of a test stays as it is. */
export const inBackground = (clock: Clock): Clock => (isSystemClock(clock) ? backgroundClock : clock)

export const systemRandom: Random = { next: () => Math.random() }

/** Is called with each new timer. */
type Adjust = (timer: NodeJS.Timeout | NodeJS.Immediate) => void

function systemClockOf(adjust: Adjust): Clock {
  return withStalls({
    now: () => performance.now(),
    wallNow: () => Date.now(),
    setTimer: (callback, ms) =>
      ms > 0 ? startTimer(callback, ms, adjust) : startImmediate(callback, adjust),
  })
}

/** `setTimeout` waits at least 1 ms, and may fire many timers before anything is read from the network. */
function startImmediate(callback: () => void, adjust: Adjust): Timer {
  const immediate = setImmediate(callback)
  adjust(immediate)
  return { cancel: () => clearImmediate(immediate) }
}

function startTimer(callback: () => void, ms: number, adjust: Adjust): Timer {
  let leftMs = ms
  const next = (): NodeJS.Timeout => {
    const stepMs = Math.min(leftMs, MAX_TIMER_MS)
    leftMs -= stepMs
    const timeout = setTimeout(fire, stepMs)
    adjust(timeout)
    return timeout
  }
  const fire = (): void => {
    if (leftMs > 0) timeout = next()
    else callback()
  }
  let timeout = next()
  return { cancel: () => clearTimeout(timeout) }
}
