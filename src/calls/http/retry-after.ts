const TIME = /\d\d:\d\d:\d\d/
const ZONE = /(?:GMT|UTC|Z|[+-]\d\d:?\d\d)$/i

/** Reads the header `Retry-After`: seconds or a date (RFC 9110, section 10.2.3). Undefined if it is missing or invalid. */
export function retryAfterMs(
  header: string | readonly string[] | undefined,
  now: number,
): number | undefined {
  if (typeof header !== 'string') return undefined
  const text = header.trim()
  if (/^\d+$/.test(text)) return 1_000 * Number(text)
  // `Date.parse` finds a date in `1.5` too. And it takes the form of `asctime`, which names no zone, for local time.
  const date = TIME.test(text) ? Date.parse(ZONE.test(text) ? text : `${text} GMT`) : NaN
  return Number.isNaN(date) ? undefined : Math.max(0, date - now)
}
