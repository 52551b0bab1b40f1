/**
 * How a call can fail. `abandoned`: its caller gave up before a response began. The two kinds are counted and compared
 * separately, so that users who leave cannot hide errors.
 */
export const FAILURES = ['error', 'abandoned'] as const
export type Failure = (typeof FAILURES)[number]

export interface Tally {
  readonly calls: number
  readonly failures: number
}

/** `others`: further calls, which failed in the other way. `rejected`: those of `calls` that got a 4xx. */
export interface FullTally extends Tally {
  readonly others: number
  readonly rejected: number
}

/** When a call ended: its place among all calls of this process, and the time in ms. */
export interface Moment {
  readonly order: number
  readonly at: number
  /** The order of the next result when the call began. */
  readonly begun: number
}

/** The calls to an instance or a version, from a first failure until it has recovered. Only this file writes to it. */
export interface FailureWindow extends Tally {
  readonly first: Moment
  calls: number
  failures: number
  last: Moment
  /** The failures since the last success. */
  streak: number
  streakStart: Moment
  /** Two marks that follow the streak. The first is five to ten failures back. */
  marks: readonly [Moment, Moment]
  /** The first success since the last failure, and how many calls ended while that failure took its time. */
  firstSuccess: Moment | undefined
  lag: number
  successes: number
}

export type FailureWindows = Record<Failure, FailureWindow | undefined>

export const noWindows = (): FailureWindows => ({ error: undefined, abandoned: undefined })

/** Fewer failures say nothing about their rate. */
export const MIN_FAILURES = 5
/** About so many of the latest calls count. */
export const WINDOW = 200
/** A window ends after 100 successes in a row, or after so many that 7 failures were due. Chance does that once in 1,000 times. */
const RECOVERY = { successes: 100, dueFailures: 7 }
/** A stream may fail after hours, which must not delay the recovery by as much. */
const MAX_LAG_MS = 30_000

export const rateOf = ({ calls, failures }: Tally): number => (calls === 0 ? 0 : failures / calls)

/** @param isRepeat - it only lengthens the streak, and does not raise the rate of failures */
export function addFailure(
  windows: FailureWindows,
  kind: Failure,
  now: Moment,
  isRepeat: boolean,
): FailureWindow {
  const window = (windows[kind] ??= {
    calls: 0,
    failures: 0,
    first: now,
    last: now,
    streak: 0,
    streakStart: now,
    marks: [now, now],
    firstSuccess: undefined,
    lag: 0,
    successes: 0,
  })
  const before = window.streak++
  if (before === 0) window.streakStart = now
  if (before % MIN_FAILURES === 0) window.marks = [before === 0 ? now : window.marks[1], now]
  window.last = now
  window.firstSuccess = undefined
  window.lag = now.order - now.begun
  if (isRepeat) return window
  const kept = window.calls > WINDOW ? WINDOW / window.calls : 1
  window.calls = window.calls * kept + 1
  window.failures = window.failures * kept + 1
  window.successes = 0
  return window
}

/** For a call that counts neither way. It still shows that the instance is not idle. */
export function addUncounted(window: FailureWindow, now: Moment): void {
  window.last = now
}

export function addSuccess(windows: FailureWindows, now: Moment): void {
  windows.error &&= afterSuccess(windows.error, now)
  windows.abandoned &&= afterSuccess(windows.abandoned, now)
}

function afterSuccess(window: FailureWindow, now: Moment): FailureWindow | undefined {
  window.calls++
  window.last = now
  window.streak = 0
  // After a pause, the successes come before the time-outs. So they count only once a failure has had the time to show.
  const { order, at } = (window.firstSuccess ??= now)
  if (now.order - order < window.lag && now.at - at < MAX_LAG_MS) return window
  const successes = ++window.successes
  const due = window.failures < MIN_FAILURES ? 0 : (successes * window.failures) / (window.calls - successes)
  return successes >= RECOVERY.successes || due >= RECOVERY.dueFailures ? undefined : window
}
