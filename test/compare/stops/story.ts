import { SeededRandom } from '../../../src/testing/random.ts'

/** Work that needs a service. A `download` is a large response whose client reads it only after the stop has begun. */
const SERVED = ['request', 'kept', 'unused', 'stream', 'page', 'download', 'http2', 'grpc'] as const
/** Handlers of `serve` that outlive their response, or their caller. */
export const HANDLERS = ['answered', 'abandoned'] as const
/** A job, a request to a server that rollcall does not know, one through a proxy, and a listener of `exit`. */
const OWN = ['job', 'own-server', 'proxy', 'exit'] as const

/** What would hold up a stop for ever: a handler that never ends, and an idle client of HTTP/2 that never closes its side. */
const STUCK = ['endless', 'half-open'] as const

/** What a story with a request that outlasts the default `graceMs` may have. Other work has no claim to the longer time. */
const BESIDE_SLOW: readonly Work[] = [
  'request',
  'http2',
  'kept',
  'unused',
  'stream',
  'page',
  'exit',
  ...STUCK,
]
const SLOW_WORK_MS = 7_500

export type Work = (typeof SERVED | typeof HANDLERS | typeof OWN | typeof STUCK)[number]

/**
 * - `signal`: SIGINT, which only rollcall listens for
 * - `handler`: SIGTERM, whose handler awaits the program's own server and `shutdown()`, and exits
 * - `shutdown`: the program awaits `shutdown()`
 * - `close`: it awaits `close()`, tries a call, awaits `shutdown()`, and exits
 * - `crash`: its handler of uncaught errors awaits `close()`, and exits
 */
export type Way = 'signal' | 'handler' | 'shutdown' | 'close' | 'crash'

export interface Stop {
  readonly way: Way
  /** The line of the program that this stop waits for. Without it, the delay counts from the stop before. */
  readonly at?: 'starting' | 'started' | 'ready' | 'after begins'
  readonly delayMs: number
}

export interface Story {
  readonly seed: number
  readonly entry: 'startRegistry' | 'createRegistry'
  readonly registries: number
  readonly offers: boolean
  /** Needs root. Without it, the program runs as any other process. */
  readonly isPid1: boolean
  readonly work: readonly Work[]
  /** The hook that waits for the job and the own server. */
  readonly waitsIn: 'until' | 'after'
  readonly exitsAfterShutdown: boolean
  readonly stops: readonly Stop[]
  readonly settleMs: number
  /** Undefined: the default, which a request without a response extends. */
  readonly graceMs: number | undefined
  /** How long the work goes on after the first stop. */
  readonly workMs: number
  readonly afterMs: number
}

const WAYS = ['signal', 'signal', 'handler', 'handler', 'shutdown', 'shutdown', 'close', 'crash'] as const

export const isSignal = ({ way }: Stop): boolean => way === 'signal' || way === 'handler'

export function drawStory(seed: number): Story {
  const random = new SeededRandom(`stop ${seed}`)
  const ms = (most: number) => Math.round(random.between(0, most))
  const entry = random.pick(['startRegistry', 'startRegistry', 'createRegistry'] as const)
  const offers = random.chance(0.65)
  const way = random.pick(WAYS)
  // Only `startRegistry` can hear a signal before there is a registry.
  const hearsEarly = entry === 'startRegistry' && isSignal({ way, delayMs: 0 })
  const at = random.chance(0.8) ? 'ready' : hearsEarly ? 'starting' : 'started'
  const stops: Stop[] = [{ way, at, delayMs: ms(100) }]
  if (at !== 'starting' && random.chance(0.5)) {
    const second = { way: random.pick(WAYS), delayMs: ms(500) }
    // A signal that comes over a second after the first one is meant to kill.
    const mayBeLate = !(isSignal(stops[0]!) && isSignal(second))
    stops.push(mayBeLate && random.chance(0.4) ? { ...second, at: 'after begins', delayMs: 0 } : second)
  }
  const story: Story = {
    seed,
    entry,
    registries: random.chance(0.25) ? 2 : 1,
    offers,
    isPid1: random.chance(at === 'starting' ? 0.5 : 0.1),
    work:
      at === 'ready'
        ? [...(offers ? [...SERVED, ...HANDLERS] : []), ...OWN].filter(() => random.chance(0.45))
        : [],
    waitsIn: random.pick(['until', 'after'] as const),
    exitsAfterShutdown: random.chance(0.5),
    stops,
    settleMs: ms(200),
    graceMs: 5_000,
    workMs: 50 + ms(500),
    afterMs: ms(400),
  }
  const stuck = at === 'ready' && offers ? STUCK.filter(() => random.chance(0.15)) : []
  const work = [...story.work, ...stuck]
  const isSlow = (work.includes('request') || work.includes('http2')) && random.chance(0.25)
  return isSlow
    ? {
        ...story,
        work: work.filter((each) => BESIDE_SLOW.includes(each)),
        graceMs: undefined,
        workMs: SLOW_WORK_MS,
      }
    : { ...story, work }
}
