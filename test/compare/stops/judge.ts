import type { Outcome } from './play.ts'
import { HANDLERS, isSignal, type Story, type Way } from './story.ts'

const GOING_AWAY = '1001'
/** How long after `graceMs` the function `after` begins at the latest. */
const LEAVE_MS = 1_500
/** After the response to a request that has extended the default `graceMs`, other work gets so long, ms. */
const WIND_UP_MS = 1_000
/** A stop that takes so much longer is clearly slower, ms. */
const MARGIN_MS = 1_500
const ANSWERED = ['request', 'own-server', 'download', 'http2', 'grpc', 'proxy']

/** The promises that an outcome breaks, each with its case. They are those of `docs/stopping.md`. */
export function brokenPromises(story: Story, outcome: Outcome): string[] {
  const { lines, results, end } = outcome
  const uses = (way: Way) => story.stops.some((stop) => stop.way === way)
  const valueOf = (start: string) => lines.find((line) => line.startsWith(start))?.slice(start.length)
  const count = (line: string) => lines.filter((each) => each === line).length
  // `close()` ends calls, and leaves the servers to the program.
  const isOrderly = !uses('close') && !uses('crash')
  const broken: string[] = []
  const check = (holds: boolean, what: string) => holds || broken.push(what)

  for (const work of isOrderly ? story.work : []) {
    if (work === 'job' || HANDLERS.includes(work))
      check(valueOf(`${work}: `) === 'ok', `S1: ${work} did not finish`)
    if (HANDLERS.includes(work))
      check(
        lines.indexOf(`${work}: ok`) < lines.indexOf('after begins 0'),
        `S1: after began before the end of ${work}`,
      )
    if (ANSWERED.includes(work)) check(results[work] === 'ok', `S1: ${work} did not finish`)
    if (work === 'stream') check(results.stream === 'begun, ended', 'S2: the stream was cut')
    if (work === 'page') check(results.page === GOING_AWAY, 'S2: the page got no close frame')
  }
  check(
    [undefined, 'ROLLCALL_CLOSED'].includes(valueOf('call after close: ')),
    'S1: a call worked after close()',
  )
  const { graceMs = story.workMs + WIND_UP_MS } = story
  if (story.work.includes('endless') || story.graceMs === undefined)
    check(outcome.stopMs < graceMs + LEAVE_MS + story.afterMs, 'S2: the stop missed its deadline')
  else check(outcome.stopMs < graceMs, 'S2: the stop took all of graceMs')
  if (isOrderly && story.work.includes('half-open'))
    check(results['half-open'] === 'GOAWAY', 'S2: an idle session of HTTP/2 got no GOAWAY')

  // `close()` does not wait during a shutdown, so the exit after a crash may cut that.
  const exitsInShutdown = uses('crash') && story.stops.some(({ way }) => way !== 'crash' && way !== 'close')
  const resolvedAt = lines.indexOf('shutdown resolved')
  for (let index = 0; index < story.registries; index++) {
    const endsAt = lines.indexOf(`after ends ${index}`)
    check(count(`after begins ${index}`) <= 1, 'S3: after began twice')
    check(exitsInShutdown || endsAt >= 0, 'S3: after did not run to its end')
    check(
      resolvedAt < 0 || (endsAt >= 0 && endsAt < resolvedAt),
      'S3: shutdown() resolved before the end of after',
    )
  }

  check(
    !story.work.includes('exit') || count('exit listener') === 1,
    'S3: the listener of exit did not run once',
  )
  check(end !== 'hung', 'S4: the process did not end')
  check(
    ![valueOf('late service: '), ...outcome.lateStates].includes('ready'),
    'S4: a late service looked ready',
  )
  check(end === 'hung' || endsOf(story).includes(end), `it ended with ${end}`)
  return [...new Set(broken)]
}

/** With two stops, either may end the process. As PID 1, a signal cannot: the process runs out of work, or exits with its number. */
function endsOf({ stops, isPid1 }: Story): (string | number)[] {
  return stops.flatMap((stop) => {
    if (stop.way === 'crash') return 1
    if (stop.way === 'handler' || !isSignal(stop)) return 0
    return isPid1 ? ['SIGINT', 0, 130] : 'SIGINT'
  })
}

/** What has changed for a story that the release got right. */
export function differences(story: Story, released: Outcome, now: Outcome): string[] {
  // With two stops, or as PID 1, chance decides how the process ends.
  const hasOneEnd = story.stops.length === 1 && !story.isPid1
  return [
    ...(hasOneEnd && now.end !== released.end ? [`it ended with ${now.end}, not ${released.end}`] : []),
    ...(now.stopMs > released.wallMs + MARGIN_MS
      ? [`it took ${Math.round(now.stopMs)} ms, not ${Math.round(released.wallMs)}`]
      : []),
  ]
}
