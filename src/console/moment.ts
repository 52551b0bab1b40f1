import { argumentError } from '../base/validation.ts'

const UNIT_MS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }
const AGO = /^(\d{1,6}(?:\.\d+)?) ?([smhd])(?: ago)?$/
/** Seconds or ms since the epoch, from the year 2001 on. */
const EPOCH = /^(?:(\d{10}(?:\.\d+)?)|\d{13})$/

const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec']
const DATES = [
  /^(?<year>\d{4})[-/](?<month>\d\d)[-/](?<day>\d\d)(?:T| +)/i,
  // Access logs and HTTP headers.
  /^(?:[a-z]{3}, )?(?<day>\d\d?)[ /](?<month>[a-z]{3})[ /](?<year>\d{4})[ :]/i,
]
/** Go prints the name of the zone after the offset. */
const TIME =
  /^(\d\d?):([0-5]\d)(?::([0-5]\d)(?:[.,](\d{1,9}))?)? ?(Z|UTC|GMT|([+-])([01]\d|2[0-3])(?::?([0-5]\d))?(?: [a-z]{3,5})?)?$/i

interface Time {
  readonly fields: readonly [hours: number, minutes: number, seconds: number, ms: number]
  /** Distance to UTC. Undefined: local time. */
  readonly offsetMs: number | undefined
}

/**
 * Reads a past moment as people write it and logs print it, and returns ms since the epoch. A time without `Z` or an
 * offset is local time.
 * - `13:02`, `13:02:30.5`, `13:02Z`: the last time that the clock showed this
 * - `90s`, `5m`, `2h`, `1d`: so long before `now`
 * - `2026-01-31T13:02:00Z`, `2026-01-31 13:02:00.123456789 +0000`, `31/Jan/2026:13:02:00 +0000`
 * - `1769864520`, `1769864520000`: seconds or ms since the epoch
 *
 * Throws `ROLLCALL_INVALID_ARGUMENT`.
 */
export function readMoment(given: string, now: number): number {
  const text = given.trim().replace(/^\[(.*)\]$/, '$1')
  const [, amount, unit = ''] = AGO.exec(text) ?? []
  if (amount !== undefined) return Math.round(now - Number(amount) * (UNIT_MS[unit] ?? 0))
  const epoch = EPOCH.exec(text)
  if (epoch !== null) return Math.round(Number(text) * (epoch[1] === undefined ? 1 : 1_000))

  const date = DATES.map((pattern) => pattern.exec(text)).find((found) => found !== null)
  const time = readTime(text.slice(date?.[0].length), date !== undefined)
  const { year, month = '', day } = date?.groups ?? {}
  const monthIndex = /\d/.test(month) ? Number(month) - 1 : MONTHS.indexOf(month.toLowerCase())
  if (time === undefined || (date !== undefined && MONTHS[monthIndex] === undefined))
    throw argumentError('The time', given, 'must be like 13:02, 13:02:30Z, 5m or 2026-01-31T13:02:00Z')
  if (date === undefined) return lastTimeOfDay(time, now)
  if (new Date(Date.UTC(Number(year), monthIndex, Number(day))).getUTCMonth() !== monthIndex)
    throw argumentError('The time', given, `that month has no day ${Number(day)}`)
  return msOf(Number(year), monthIndex, Number(day), time)
}

/** After a date, 24:00 is the end of that day. */
function readTime(text: string, hasDate: boolean): Time | undefined {
  const [, hours, minutes, seconds = '0', fraction = '', zone, sign, zoneHours = '0', zoneMinutes = '0'] =
    TIME.exec(text) ?? []
  const ms = Number(fraction.padEnd(3, '0').slice(0, 3))
  const fields = [Number(hours), Number(minutes), Number(seconds), ms] as const
  if (!(fields[0] < 24 || (hasDate && fields.join() === '24,0,0,0'))) return undefined
  const offsetMs = (sign === '-' ? -60_000 : 60_000) * (60 * Number(zoneHours) + Number(zoneMinutes))
  return { fields, offsetMs: zone === undefined ? undefined : offsetMs }
}

const msOf = (year: number, month: number, day: number, { fields, offsetMs }: Time): number =>
  offsetMs === undefined
    ? new Date(year, month, day, ...fields).getTime()
    : Date.UTC(year, month, day, ...fields) - offsetMs

function lastTimeOfDay(time: Time, now: number): number {
  const date = new Date(now + (time.offsetMs ?? 0))
  const [year, month, day] =
    time.offsetMs === undefined
      ? [date.getFullYear(), date.getMonth(), date.getDate()]
      : [date.getUTCFullYear(), date.getUTCMonth(), date.getUTCDate()]
  const today = msOf(year, month, day, time)
  // By the calendar, because a day has 23 or 25 hours when summer time begins or ends.
  return today <= now ? today : msOf(year, month, day - 1, time)
}
