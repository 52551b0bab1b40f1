/** One call, as the server that gets it sees it. */
export interface Request {
  /** Since the faults began, ms. */
  readonly at: number
  /** The place of the server in the fleet. The old ones come first. */
  readonly server: number
  readonly isNew: boolean
  /** One user makes the share of the calls that the fault names. */
  readonly isOfBigUser: boolean
  /** Its place among the calls for one page. Undefined if users make single calls. */
  readonly step: number | undefined
  /** A random number from 0 to 1, for this call and this fault. */
  readonly chance: number
}

/** The numbers that a fleet draws for one of its faults. */
export interface Extent {
  /** The share of the calls that it concerns, if not all. */
  readonly share: number
  /** The server that it concerns, if only one. */
  readonly server: number
  readonly status: 500 | 503
  /** How long an outage lasts. */
  readonly ms: number
}

/** A `poll` is answered after some seconds, and takes no capacity. */
export type Answer = number | 'hang' | 'poll'

export interface Fault {
  /** What a server does with a call instead of serving it. */
  readonly answer?: (request: Request, extent: Extent) => Answer | false
  /** The part of its capacity with which a server counts as working. Default: all. */
  readonly works?: (server: Pick<Request, 'server' | 'isNew'>, extent: Extent) => number
  /** After how many ms the user aborts the call. */
  readonly leavesAfter?: (chance: Request['chance'], extent: Extent) => number | false
  readonly needsNew?: true
  readonly hasBigUser?: true
  readonly hangs?: boolean
  /** A user loads a page with one call, and then makes its other calls at once. */
  readonly hasPages?: true
  readonly client?: 'reports only errors' | 'has a time limit of its own'
}

export const CALLS_PER_PAGE = 5
const OUTAGE_AT_MS = 10_000
const FLAPPING = { everyMs: 20_000, forMs: 6_000 }

type Hits = (request: Request, extent: Extent) => boolean
const always: Hits = () => true
const sometimes: Hits = ({ chance }, { share }) => chance < share
const ofBigUser: Hits = ({ isOfBigUser }) => isOfBigUser
/** All calls for a page but the first go to the route of the API. */
const toApi: Hits = ({ step, chance }) => (step ?? Math.floor(chance * CALLS_PER_PAGE)) > 0
const during = (at: number, ms: number): boolean => at > OUTAGE_AT_MS && at < OUTAGE_AT_MS + ms

/** Without `how`, the calls get the status that the fleet has drawn. */
const everywhere = (hits: Hits, how?: Answer): Fault => ({
  answer: (request, extent) => hits(request, extent) && (how ?? extent.status),
  hangs: how === 'hang',
})

const on = (isThere: (...place: Parameters<Required<Fault>['works']>) => boolean, hits: Hits, how?: Answer) =>
  ({
    ...everywhere((request, extent) => isThere(request, extent) && hits(request, extent), how),
    works: (server, extent) => (isThere(server, extent) ? 0 : 1),
  }) satisfies Fault

const onOne = (hits: Hits, how?: Answer): Fault => on(({ server }, one) => server === one.server, hits, how)
const onNew = (hits: Hits, how?: Answer): Fault => ({
  ...on(({ isNew }) => isNew, hits, how),
  needsNew: true,
})
const onOld = (how?: Answer): Fault => ({ ...on(({ isNew }) => !isNew, always, how), needsNew: true })

export const FAULTS = {
  nothing: {},
  'a release fails all calls': onNew(always),
  'a release hangs': onNew(always, 'hang'),
  'a route of the release fails': onNew(sometimes),
  'a route of the release hangs': onNew(sometimes, 'hang'),
  'a release hangs on most calls': onNew(({ chance }, { share }) => chance > share, 'hang'),
  'a release fails the biggest user': { ...onNew(ofBigUser), hasBigUser: true },
  'the old version fails': onOld(),
  'the old version hangs': onOld('hang'),
  'the old version answers 404': onOld(404),
  'a server fails all calls': onOne(always),
  'a server hangs': onOne(always, 'hang'),
  'a server flaps': onOne(({ at }) => at % FLAPPING.everyMs < FLAPPING.forMs),
  'a server is flaky': { ...onOne(sometimes), works: () => 1 },
  'a server is small': { works: ({ server }, one) => (server === one.server ? 2 / 3 : 1) },
  'two of three servers fail': on(({ server }) => server % 3 > 0, always),
  'a database is down': everywhere(({ at }, { ms }) => during(at, ms)),
  'all servers stall': everywhere(({ at }, { ms }) => during(at, ms / 10), 'hang'),
  'a few calls fail everywhere': everywhere(({ chance }, { share }) => chance < share / 5),
  'a route fails everywhere': everywhere(sometimes),
  'a route hangs everywhere': everywhere(sometimes, 'hang'),
  'a user fails everywhere': { ...everywhere(ofBigUser), hasBigUser: true },
  'bad requests come in bursts': everywhere(({ at }, { share }) => at % 3_000 < 3_000 * share),
  'users leave': { leavesAfter: (chance, { share }) => chance < share && 5 },
  'users leave their long polls': {
    ...everywhere(sometimes, 'poll'),
    leavesAfter: (chance, { share }) => chance < share && (3_000 * chance) / share,
  },
  'the client reports only errors': { client: 'reports only errors' },
  'the client gives up first': { client: 'has a time limit of its own' },
  'a route fails on one server': onOne(toApi),
  'users make several calls for a page': { hasPages: true },
} as const satisfies Record<string, Fault>
