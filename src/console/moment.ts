import { argumentError } from '../tracker/validation.ts'

const UNIT_MS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }
const AGO = /^(\d{1,6}(?:\.\d+)?)([smhd])$/
const TIME_OF_DAY = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d)(\.\d{1,3})?)?(Z)?$/
const DATE_AND_TIME = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d(?::\d\d(?:\.\d{1,3})?)?(?:Z|[+-]\d\d:\d\d)?$/

/**
 * Reads a past moment as people write it, and returns ms since the epoch. A time without `Z` or an offset is local time.
 * - `13:02`, `13:02:30.5`, `13:02Z`: the last time that the clock showed this
 * - `90s`, `5m`, `2h`, `1d`: so long before `now`
 * - `2026-01-31T13:02:00Z`
 *
 * Throws `ROLLCALL_INVALID_ARGUMENT`.
 */
export function readMoment(text: string, now: number): number {
  const [, amount, unit = ''] = AGO.exec(text) ?? []
  if (amount !== undefined) return Math.round(now - Number(amount) * (UNIT_MS[unit] ?? 0))
  const time = TIME_OF_DAY.exec(text)
  if (time !== null) return lastTimeOfDay(time, now)
  const ms = DATE_AND_TIME.test(text) ? Date.parse(text.replace(' ', 'T')) : Number.NaN
  if (!Number.isNaN(ms)) return ms
  throw argumentError('The time', text, 'must be like 13:02, 13:02:30Z, 5m or 2026-01-31T13:02:00Z')
}

function lastTimeOfDay(
  [, hours, minutes, seconds = '0', fraction = '0', utc]: RegExpExecArray,
  now: number,
): number {
  const time = [
    Number(hours),
    Number(minutes),
    Number(seconds),
    Math.round(Number(fraction) * 1_000),
  ] as const
  const on = (daysAgo: number): number => {
    const date = new Date(now)
    // By the calendar, because a day has 23 or 25 hours when summer time begins or ends.
    if (utc === undefined) date.setDate(date.getDate() - daysAgo)
    else date.setUTCDate(date.getUTCDate() - daysAgo)
    return utc === undefined ? date.setHours(...time) : date.setUTCHours(...time)
  }
  return on(0) <= now ? on(0) : on(1)
}
