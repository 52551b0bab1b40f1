interface Request {
  /** Since the start of the story, ms. It is negative while the caller warms up. */
  readonly at: number
  /** The place of the instance in `versions`. */
  readonly instance: number
  readonly isNew: boolean
  readonly isBigTenant: boolean
  /** A random number from 0 to 1. */
  readonly chance: number
}

export interface Story {
  /** One for each instance. Those of `NEW` register when the story begins. */
  readonly versions: readonly string[]
  /** A `poll` is answered after 4 s, and takes no capacity. */
  readonly answer: (request: Request) => number | 'hang' | 'poll'
  /** After how many ms the caller aborts a call. That counts as a failed call only at an instance that hangs. */
  readonly leavesAfter?: (request: Request) => number
  /** After one in so many calls, one user sends a burst of requests that get a 500 everywhere. They are not counted. */
  readonly badUser?: { readonly every: number; readonly burst: number }
  readonly ignoresErrorPages?: boolean
  /** The client releases good calls without a report. */
  readonly reportsOnlyErrors?: boolean
  /** The share of the calls that one user makes. */
  readonly bigTenant?: number
  /** Failures count from this time on, and the load from 3 s later. */
  readonly outageMs?: number
}

export const NEW = '1.0.1'
const fleet = (old: number, fresh = 0): string[] => [
  ...Array<string>(old).fill('1.0.0'),
  ...Array<string>(fresh).fill(NEW),
]
const failsIf =
  (fails: (request: Request) => boolean, how: number | 'hang' = 500): Story['answer'] =>
  (request) =>
    request.at >= 0 && fails(request) ? how : 200
const works = (): number => 200
const route = failsIf(({ isNew, chance }) => isNew && chance < 0.2)
const broken = failsIf(({ isNew }) => isNew)
const hangs = failsIf(({ isNew }) => isNew, 'hang')
const besideOld =
  (old: number | 'hang'): Story['answer'] =>
  ({ at, isNew, chance }) => {
    if (isNew) return chance < 0.12 ? 500 : 200
    return at < 0 ? 200 : old
  }
const someLeave = ({ chance }: Request): number => (chance > 0.7 ? 5 : Infinity)

/** The first instance reconnects a second before the others. */
const outage = (versions: string[], outageMs: number, status: number): Story => ({
  versions,
  outageMs,
  answer: failsIf(({ at, instance }) => at < outageMs - (instance === 0 ? 1_000 : 0), status),
})

export const STORIES = {
  'one route fails': { versions: fleet(2, 2), answer: route },
  'one route fails on the first new instance': { versions: fleet(3, 1), answer: route },
  'one route fails, and users leave': { versions: fleet(2, 2), answer: route, leavesAfter: someLeave },
  'one route fails, and 2 % of all calls': {
    versions: fleet(2, 2),
    answer: failsIf(({ isNew, chance }) => chance < (isNew ? 0.22 : 0.02)),
  },
  'a database is back after 35 s': outage(fleet(6), 35_000, 500),
  'a database is back after 80 s of 503': outage(fleet(10), 80_000, 503),
  'a database is back during a rollout': {
    ...outage(fleet(3, 3), 35_000, 500),
    answer: failsIf(({ at }) => at > 5_000 && at < 35_000),
  },
  'a bad user': { versions: fleet(4), answer: works, badUser: { every: 2, burst: 5 } },
  'a bad user sends bursts': { versions: fleet(4), answer: works, badUser: { every: 40, burst: 20 } },
  'a bad user during a rollout': { versions: fleet(2, 2), answer: works, badUser: { every: 3, burst: 1 } },
  'a bad user sends bursts during a rollout': {
    versions: fleet(2, 2),
    answer: works,
    badUser: { every: 40, burst: 20 },
  },
  'error pages are not read': { versions: fleet(2, 2), answer: broken, ignoresErrorPages: true },
  'a release hangs': { versions: fleet(2, 2), answer: hangs },
  'a release hangs, and the client gives up': {
    versions: fleet(2, 2),
    answer: hangs,
    leavesAfter: ({ isNew }) => (isNew ? 700 : Infinity),
  },
  'test calls are cancelled': { versions: fleet(3, 1), answer: hangs, leavesAfter: someLeave },
  'a release fails all calls': { versions: fleet(2, 2), answer: broken },
  'four of six are broken': { versions: fleet(6), answer: failsIf(({ instance }) => instance < 4, 503) },
  'one new instance is broken': {
    versions: fleet(1, 5),
    answer: failsIf(({ instance }) => instance === 1, 503),
  },
  'one fails half, and one all': {
    versions: fleet(6),
    answer: failsIf(({ instance, chance }) => instance === 0 || (instance === 1 && chance < 0.5), 503),
  },
  'long polls, and users leave': {
    versions: fleet(2, 2),
    answer: () => 'poll',
    leavesAfter: ({ chance }) => chance * 10_000,
  },
  'a good release, and 2 % fail': { versions: fleet(1, 5), answer: failsIf(({ chance }) => chance < 0.02) },
  'a good release, and 10 % fail': { versions: fleet(1, 5), answer: failsIf(({ chance }) => chance < 0.1) },
  'a release stays broken after an outage': {
    versions: fleet(2, 2),
    outageMs: 3_000,
    answer: failsIf(({ at, isNew }) => isNew || at < 3_000),
  },
  'a broken release, and a bad user': {
    versions: fleet(2, 2),
    answer: broken,
    badUser: { every: 100, burst: 12 },
  },
  'a broken host, and a bad user': {
    versions: fleet(4),
    answer: failsIf(({ instance }) => instance === 0, 503),
    badUser: { every: 15, burst: 20 },
  },
  'a broken release, and the old one fails half': {
    versions: fleet(1, 1),
    answer: failsIf(({ isNew, chance }) => isNew || chance < 0.5),
  },
  'a broken release, and only errors are reported': {
    versions: fleet(2, 2),
    answer: failsIf(({ isNew, chance }) => isNew || chance < 0.02, 503),
    reportsOnlyErrors: true,
  },
  'a release fails the biggest tenant': {
    versions: fleet(2, 2),
    answer: failsIf(({ isNew, isBigTenant }) => isNew && isBigTenant),
    bigTenant: 0.7,
  },
  'the old version is broken, and users leave': {
    versions: fleet(2, 4),
    answer: failsIf(({ isNew }) => !isNew),
    leavesAfter: someLeave,
  },
  'the old version answers 404, and 12 % fail': { versions: fleet(2, 4), answer: besideOld(404) },
  'the old version hangs, and 12 % fail': { versions: fleet(2, 4), answer: besideOld('hang') },
  'one old instance is left, and 12 % fail': { versions: fleet(1, 9), answer: besideOld(200) },
  'a route hangs on all versions': {
    versions: fleet(2, 4),
    answer: failsIf(({ chance }) => chance < 0.2, 'hang'),
  },
  'a route of the release hangs': {
    versions: fleet(2, 2),
    answer: failsIf(({ isNew, chance }) => isNew && chance < 0.2, 'hang'),
  },
  'a release fails where the answer is 404': {
    versions: fleet(2, 2),
    answer: ({ isNew, chance }) => (chance > 0.8 ? 200 : isNew ? 500 : 404),
  },
  'the biggest tenant fails everywhere, and then on the release': {
    versions: fleet(2, 2),
    outageMs: 3_000,
    answer: failsIf(({ at, isNew, isBigTenant }) => isBigTenant && (isNew || at < 3_000)),
    bigTenant: 0.7,
  },
  'a short outage, and the old version hangs': {
    versions: fleet(1, 6),
    answer: ({ at, isNew }) => (at < 0 ? 200 : !isNew ? 'hang' : at > 5_000 && at < 5_400 ? 500 : 200),
  },
  'a release hangs on nearly all calls': {
    versions: fleet(2, 2),
    answer: failsIf(({ isNew, chance }) => isNew && chance < 0.97, 'hang'),
  },
  'a release hangs on most calls': {
    versions: fleet(3, 1),
    answer: failsIf(({ isNew, chance }) => isNew && chance < 0.7, 'hang'),
  },
  'all instances stall for 2 s': {
    versions: fleet(2, 4),
    answer: failsIf(({ at }) => at > 2_000 && at < 4_000, 'hang'),
  },
} satisfies Record<string, Story>
