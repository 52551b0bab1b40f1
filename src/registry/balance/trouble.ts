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

/** The calls to an instance or a version, from a first failure until it has recovered. */
export interface Trouble extends Tally {
  readonly first: Moment
  calls: number
  failures: number
  last: Moment
  failuresInRow: number
  /** The first of `failuresInRow`. */
  rowStart: Moment
  /** Two marks that follow the row. The first is five to ten failures back. */
  marks: readonly [Moment, Moment]
  /** The first success since the last failure, and how many calls ended while that failure took its time. */
  firstSuccess: Moment | undefined
  lag: number
  successesInRow: number
  /** How often it was avoided for its share of failures. */
  avoidances: number
  /**
   * Of a version. `proven`: by a comparison. `suspected`: it fails all calls, and a lower version has not. `excused`: it only gets
   * the calls that a higher version fails too.
   */
  blame: 'proven' | 'suspected' | 'excused' | undefined
  /** Of a version. Successes that began after the first call of the row, and ended before it. */
  overtakers: number
}

export type Troubles = Record<Failure, Trouble | undefined>

export const noTroubles = (): Troubles => ({ error: undefined, abandoned: undefined })

/** Fewer failures say nothing about their share. */
export const MIN_FAILURES = 5
/** About so many of the latest calls count. */
export const WINDOW = 200
/** Trouble ends after 100 successes in a row, or after so many that 7 failures were due. Chance does that once in 1,000 times. */
const RECOVERY = { successes: 100, dueFailures: 7 }
/** A stream may fail after hours, which must not delay the recovery by as much. */
const MAX_LAG_MS = 30_000

export const rateOf = ({ calls, failures }: Tally): number => (calls === 0 ? 0 : failures / calls)

/** When the calls have moved to another version, only the time-outs are left to end. That alone is no row of failures. */
export const netRowOf = ({ failuresInRow, overtakers }: Trouble): number => failuresInRow - overtakers

/** @param isRepeat - it only lengthens the row, and does not raise the share of failures */
export function addFailure(troubles: Troubles, kind: Failure, now: Moment, isRepeat: boolean): Trouble {
  const trouble = (troubles[kind] ??= {
    calls: 0,
    failures: 0,
    first: now,
    last: now,
    failuresInRow: 0,
    rowStart: now,
    marks: [now, now],
    firstSuccess: undefined,
    lag: 0,
    successesInRow: 0,
    avoidances: 0,
    blame: undefined,
    overtakers: 0,
  })
  const row = trouble.failuresInRow++
  if (row === 0) trouble.rowStart = now
  if (row % MIN_FAILURES === 0) trouble.marks = [row === 0 ? now : trouble.marks[1], now]
  trouble.last = now
  trouble.firstSuccess = undefined
  trouble.lag = now.order - now.begun
  if (isRepeat) return trouble
  const kept = trouble.calls > WINDOW ? WINDOW / trouble.calls : 1
  trouble.calls = trouble.calls * kept + 1
  trouble.failures = trouble.failures * kept + 1
  trouble.successesInRow = 0
  return trouble
}

export function addSuccess(troubles: Troubles, now: Moment): void {
  troubles.error &&= afterSuccess(troubles.error, now)
  troubles.abandoned &&= afterSuccess(troubles.abandoned, now)
}

function afterSuccess(trouble: Trouble, now: Moment): Trouble | undefined {
  trouble.calls++
  trouble.last = now
  trouble.failuresInRow = 0
  // After a pause, the successes come before the time-outs. So they count only once a failure has had the time to show.
  const { order, at } = (trouble.firstSuccess ??= now)
  if (now.order - order < trouble.lag && now.at - at < MAX_LAG_MS) return trouble
  const successes = ++trouble.successesInRow
  const due =
    trouble.failures < MIN_FAILURES ? 0 : (successes * trouble.failures) / (trouble.calls - successes)
  return successes >= RECOVERY.successes || due >= RECOVERY.dueFailures ? undefined : trouble
}
