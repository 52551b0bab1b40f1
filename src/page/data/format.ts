/** The colour of a value. Words always say the same, for people who do not see the colour. */
export type Tone = 'good' | 'warn' | 'bad' | 'neutral'

/** The latest time that a `Date` can represent, in ms since the epoch. */
const MAX_DATE_MS = 8_640_000_000_000_000

const twoDigits = (part: number): string => String(part).padStart(2, '0')

/** `2026-03-01 14:05:09` in the time zone of the browser. '' for a time that is not valid. */
export function dayAndTime(ms: number): string {
  if (!(ms > 0 && ms <= MAX_DATE_MS)) return ''
  const date = new Date(ms)
  const day = `${date.getFullYear()}-${twoDigits(date.getMonth() + 1)}-${twoDigits(date.getDate())}`
  return `${day} ${timeOfDay(ms)}`
}

/** `14:05:09` in the time zone of the browser. */
export function timeOfDay(ms: number): string {
  const date = new Date(ms)
  return [date.getHours(), date.getMinutes(), date.getSeconds()].map(twoDigits).join(':')
}

/** `0.4 s`, `12 s`, `3 min`, `2 h`, `5 d`. */
export function duration(ms: number): string {
  const seconds = ms / 1_000
  if (seconds < 10) return `${seconds.toFixed(1)} s`
  if (seconds < 120) return `${Math.round(seconds)} s`
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`
  if (seconds < 172_800) return `${Math.round(seconds / 3_600)} h`
  return `${Math.round(seconds / 86_400)} d`
}

const NUMBERS = new Intl.NumberFormat('en')

/** `12,345`. */
export const number = (value: number): string => NUMBERS.format(value)

/** `1 instance`, `12,345 instances`. */
export const counted = (count: number, noun: string): string =>
  `${number(count)} ${noun}${count === 1 ? '' : 's'}`

/** Adds a full stop, unless the text already ends as a sentence. */
export const sentence = (text: string): string => text.trimEnd().replace(/(?<![.!?…])$/, '.')

/** The name of a node, or the end of its id while the name is unknown. */
export const nodeLabel = (id: string, name: string): string => name || `…${id.slice(-8)}`

/** `/ip4/10.0.0.7/tcp/7400` becomes `10.0.0.7:7400`. Any other kind of address stays as it is. */
export function hostAndPort(address: string): string {
  const [, kind, host, port] =
    /^\/(ip[46]|dns[46]?)\/([^/]+)\/tcp\/(\d+)(?:\/p2p\/[^/]+)?$/.exec(address) ?? []
  if (host === undefined || port === undefined) return address
  return kind === 'ip6' ? `[${host}]:${port}` : `${host}:${port}`
}

/** Compares texts as people do: `node-9` comes before `node-10`. */
export const compareText: (a: string, b: string) => number = new Intl.Collator('en', { numeric: true })
  .compare
