import { PROFILES, type Profile } from '../../src/node/profiles.ts'
import { SeededRandom, type SimNodeOptions } from '../../src/testing/index.ts'
import { REACHES, seedsOf, type Layout } from './layout.ts'
import { LAST_RELEASE } from '../released/project.ts'

export type Options = SimNodeOptions & { readonly profile: Profile }
type Hosts = readonly number[]

/** Each action ends by itself, so a story without some of them is still a story. */
export type Action =
  | { do: 'write' | 'kill' | 'close' | 'loseHost'; host: number; bytes?: number }
  /** A new host. */
  | { do: 'start'; host: number; options: Options }
  /** Like `close`, but the next action does not wait for it. */
  | { do: 'stop'; host: number }
  | { do: 'stepWall'; hosts: Hosts; byMs: number }
  /** The host fails together with all its neighbours, so nobody sees it fail. */
  | { do: 'failWithNeighbours'; host: number; how: 'kill' | 'loseHost' }
  /** The open connections of the host go silent for good, and new ones work. */
  | { do: 'restartNat'; host: number }
  /** With `stops`, the machine is suspended, and these clocks stand still. */
  | { do: 'pause' | 'hangAndKill'; host: number; ms: number; stops?: 'monotonic' | 'both' }
  | { do: 'restart' | 'replace'; host: number; keepsId: boolean; options: Options }
  /** With `peer`, only the links to that host. */
  | { do: 'split' | 'cutOneWay' | 'loss'; side: Hosts; peer?: number; ms: number }
  | { do: 'delay'; side: Hosts; ms: number; delayMs: number }
  /** The processes of `side` get a share of a CPU, or their links to the others a bandwidth. */
  | { do: 'slowCpu'; side: Hosts; ms: number; share: number }
  | { do: 'slowLink'; side: Hosts; ms: number; bytesPerSecond: number }

export type Step = Action & { atMs: number }

export interface Story extends Layout {
  readonly seed: number
  readonly maxBackoffMs: number
  /** Of the processes at the beginning, one on each of the first hosts. */
  readonly options: readonly Options[]
  /** Each process joins so many running ones, drawn at random, instead of the seeds of the layout. */
  readonly joins?: number
  readonly steps: readonly Step[]
  /** After the steps, the times of the manual are tried on the calm cluster. */
  readonly triesFreshness?: boolean
  /** Before that, a reader or a writer runs blocking jobs of this length, while writes of this size go on. */
  readonly jobs?: { readonly of: 'reader' | 'writer'; readonly ms: number; readonly bytes: number }
  /** After the steps, one node of the calm cluster fails, and the messages of the others are counted. */
  readonly failure?: Action & { host: number }
  /** The speed of the clock of each host. Only such clocks can stop. */
  readonly speeds?: readonly number[]
  /** The first processes on these two hosts have the same tag in the ages. */
  readonly equalTags?: Hosts
  /** The processes on these hosts run an earlier release. */
  readonly earlier?: { readonly hosts: Hosts; readonly release: string }
}

/** What a stage can afford. */
export interface Scale {
  readonly sizes: readonly (readonly [least: number, most: number])[]
  readonly profiles: readonly (readonly Profile[])[]
  /** Overload and the restart of a NAT. */
  readonly hasSimulatedFaults?: boolean
}

export const SIMULATED: Scale = {
  hasSimulatedFaults: true,
  sizes: [
    [2, 4],
    [3, 8],
    [5, 8],
    [9, 12],
    [9, 20],
    [20, 40],
  ],
  profiles: [
    ['default'],
    ['lan'],
    ['local'],
    ['default', 'lan'],
    ['default', 'wan'],
    ['lan', 'local'],
    ['lan', 'default', 'wan'],
  ],
}

export function periodsOf(options: Options) {
  const periods = { ...PROFILES[options.profile], ...options }
  const { downPeriodMs, broadcastPeriodMs, maxSilentPeriods } = periods
  const heartbeatMs =
    broadcastPeriodMs * Math.min(maxSilentPeriods, Math.floor(downPeriodMs / 2 / broadcastPeriodMs))
  return { ...periods, heartbeatMs }
}

/** Draws a world, switches some kinds of faults on, and draws their times. */
export function drawStory(seed: number, scale = SIMULATED): Story {
  const random = new SeededRandom(seed)
  const whole = (least: number, most: number) => Math.floor(random.between(least, most + 1))
  const size = whole(...random.pick(scale.sizes))
  const profiles = random.pick(scale.profiles)
  const isTuned = random.chance(0.5)
  const options = (): Options => {
    const profile = random.pick(profiles)
    if (!isTuned) return { profile }
    const { downPeriodMs, broadcastPeriodMs } = PROFILES[profile]
    return {
      profile,
      flush: random.pick(['period', 'eager'] as const),
      broadcastPeriodMs: broadcastPeriodMs * random.pick([0.5, 1, 1, 2]),
      maxSilentPeriods: random.pick([2, 4, 10, 20]),
      downPeriodMs: downPeriodMs * random.pick([1, 1, 1.5]),
      permdownPeriodMs: downPeriodMs * random.pick([3, 8, 40]),
      maxNodes: random.pick([2 * size + 8, 10_000]),
      maxLogWrites: random.pick([2, 4_096]),
      maxConcurrentSyncs: random.pick([1, 4]),
    }
  }
  const hosts = Array.from({ length: size }, (_, host) => host)
  /** A time between these multiples of some `downPeriodMs`. */
  const time = (least: number, most: number) =>
    Math.round(PROFILES[random.pick(profiles)].downPeriodMs * least * (most / least) ** random.next())
  const side = (host: number) => (random.chance(0.4) ? [host] : hosts.filter(() => random.chance(0.4)))
  const anew = (host: number) => ({ host, keepsId: random.chance(0.4), options: options() })
  const faults: ((atMs: number, host: number) => Step[])[] = [
    (atMs, host) => [{ atMs, do: 'kill', host }],
    (atMs, host) => [{ atMs, do: 'loseHost', host }],
    (atMs, host) => [{ atMs, do: 'hangAndKill', host, ms: time(0.05, 2) }],
    (atMs, host) => [{ atMs, do: 'restart', ...anew(host) }],
    (atMs, first) => {
      const everyMs = time(0.05, 0.5)
      return hosts
        .slice(first, first + 10)
        .map((host, n) => ({ atMs: atMs + n * everyMs, do: 'replace', ...anew(host) }))
    },
    (atMs, host) => [{ atMs, do: 'split', side: side(host), ms: time(0.1, 4) }],
    (atMs, host) => [{ atMs, do: 'cutOneWay', side: side(host), ms: time(0.1, 3) }],
    (atMs, host) => [{ atMs, do: 'loss', side: side(host), ms: time(0.5, 3) }],
    (atMs, host) => [{ atMs, do: 'delay', side: side(host), ms: time(0.5, 3), delayMs: time(0.005, 0.02) }],
    (atMs, host) => [{ atMs, do: 'pause', host, ms: time(0.05, 4) }],
    (atMs, host) => {
      const [ms, awakeMs] = [time(0.05, 0.5), time(0.2, 0.9)]
      return Array.from({ length: 6 }, (_, n) => ({ atMs: atMs + n * (ms + awakeMs), do: 'pause', host, ms }))
    },
  ]
  const switchedOn = faults.filter(() => random.chance(0.35))
  const steps: Step[] = []
  for (let left = whole(3, 10), atMs = time(0.5, 4); left > 0; left--, atMs += time(0.03, 2)) {
    steps.push({ atMs: atMs + time(0.01, 1), do: 'write', host: random.pick(hosts) })
    if (switchedOn.length > 0) steps.push(...random.pick(switchedOn)(atMs, random.pick(hosts)))
  }
  const world = {
    seed,
    size,
    reach: random.pick(REACHES),
    hubs: Math.min(size - 1, whole(1, 2)),
    wall: random.pick(['drops', 'rejects'] as const),
    maxBackoffMs: PROFILES[random.pick(profiles)].maxBackoffMs,
    options: hosts.map(options),
  }
  const overload = (): Step[] => {
    const [atMs, ms, host] = [time(0.5, 4), time(1, 4), random.pick(hosts)]
    const slow = random.chance(0.4) ? hosts : side(host)
    if (random.chance(0.6))
      return [{ atMs, ms, do: 'slowCpu', side: slow, share: 0.002 * 50 ** random.next() }]
    const writes = Array.from({ length: 20 }, (_, n): Step => ({
      atMs: atMs + (n * ms) / 20,
      do: 'write',
      host,
      bytes: 12_000,
    }))
    return [
      { atMs, ms, do: 'slowLink', side: side(host), bytesPerSecond: 1_000 * 30 ** random.next() },
      ...writes,
    ]
  }
  const deathInStall = (): Step[] => {
    const [atMs, ms, host] = [time(0.5, 4), time(0.8, 1.6), random.pick(hosts)]
    return [
      { atMs, ms, do: 'split', side: [host, ...side(random.pick(hosts))] },
      { atMs: atMs + 0.6 * ms, do: 'loseHost', host },
    ]
  }
  if (scale.hasSimulatedFaults === true && random.chance(0.35)) steps.push(...overload())
  if (scale.hasSimulatedFaults === true && random.chance(0.25))
    steps.push({ atMs: time(0.5, 8), do: 'restartNat', host: random.pick(hosts) })
  if (random.chance(0.25)) steps.push(...deathInStall())
  return { ...world, steps: steps.sort((a, b) => a.atMs - b.atMs) }
}

/** The world of a seed, without its faults. */
export function drawHealthyStory(seed: number): Story {
  const story = drawStory(seed)
  const random = new SeededRandom(seed).fork('jobs')
  // Longer jobs make the neighbours close their connections.
  const mostMs = Math.min(...story.options.map((options) => 3 * periodsOf(options).probeTimeoutMs))
  const jobs = {
    of: random.pick(['reader', 'reader', 'writer'] as const),
    ms: Math.round(random.between(0.2, 1) * mostMs),
    bytes: random.pick([100, 3_000, 12_000]),
  }
  return { ...story, steps: [], triesFreshness: true, jobs }
}

/** A cluster in which seeds are crowded, and most nodes are far from a failure. Every second one has a single failure, whose cost is counted. */
export function drawLargeStory(seed: number): Story {
  const story = drawStory(seed, { ...SIMULATED, sizes: [[20, 48]] })
  const random = new SeededRandom(seed).fork('large')
  const hosts = story.options.map((_, host) => host)
  const host = random.pick(random.chance(0.3) ? hosts.flatMap((each) => seedsOf(story, each)) : hosts)
  const { downPeriodMs } = periodsOf(story.options[0]!)
  if (seed % 2 === 0) {
    const ms = Math.round(downPeriodMs * random.pick([0.1, 0.3, 0.7, 1.5]))
    const pause = { do: 'pause', host, ms } as const
    const failure = random.pick([{ do: 'kill', host }, { do: 'loseHost', host }, pause, pause] as const)
    return { ...story, options: hosts.map(() => story.options[0]!), steps: [], failure }
  }
  const atMs = Math.round(random.between(1, 6) * downPeriodMs)
  const hidden: Step = {
    atMs,
    do: 'failWithNeighbours',
    host,
    how: random.pick(['kill', 'loseHost'] as const),
  }
  const steps = [...story.steps, ...(random.chance(0.5) ? [hidden] : [])].sort((a, b) => a.atMs - b.atMs)
  const share = random.pick([0, 0, 0.05, 0.5])
  return {
    ...story,
    steps,
    earlier: { hosts: hosts.filter(() => random.chance(share)), release: LAST_RELEASE },
  }
}

/** The second half of the workers starts. Then the first half stops, and every fifth of its hosts is switched off before its goodbye. */
export function blueGreen(
  { size, options }: Pick<Story, 'size' | 'options'>,
  atMs: number,
  overlapMs: number,
): Step[] {
  const workers = [...options.keys()].slice(2)
  const [blue, green] = [workers.slice(0, size / 2), workers.slice(size / 2)]
  return [
    ...green.map((host): Step => ({ atMs: 0, do: 'close', host })),
    ...green.map((host): Step => ({ atMs, do: 'restart', host, keepsId: false, options: options[host]! })),
    ...blue.map((host): Step => ({
      atMs: atMs + overlapMs,
      do: host % 5 === 3 ? 'loseHost' : 'close',
      host,
    })),
  ]
}

/** A cluster that relies on ages. Its clocks drift, two tags collide, and a machine is suspended while a host is lost. */
export function drawAgesStory(seed: number): Story {
  const story = drawStory(seed, { ...SIMULATED, sizes: [[12, 26]] })
  const random = new SeededRandom(seed).fork('ages')
  const hosts = [...story.options.keys()]
  const take = () => hosts.splice(Math.floor(random.next() * hosts.length), 1)[0]!
  const [lost, twin, suspended] = [take(), take(), take()]
  const time = (least: number, most: number) =>
    Math.round(random.between(least, most) * periodsOf(story.options[lost]!).downPeriodMs)
  const atMs = time(1, 3)
  const steps: Step[] = [
    { atMs, do: 'loseHost', host: lost },
    {
      atMs,
      do: 'pause',
      host: suspended,
      ms: time(0.1, 2),
      stops: random.pick(['monotonic', 'both'] as const),
    },
    ...random.pick([story.steps, story.steps, blueGreen(story, time(3, 4), time(0.2, 1))]),
  ]
  return {
    ...story,
    speeds: story.options.map(() => random.pick([1, 1.0005, 1.009])),
    equalTags: [lost, twin],
    steps: steps.sort((a, b) => a.atMs - b.atMs),
  }
}

export function tell({ options, steps, ...world }: Story): string {
  const areEqual = new Set(options.map((each) => JSON.stringify(each))).size === 1
  const hosts = areEqual
    ? [{ hosts: options.length, ...options[0] }]
    : options.map((each, host) => ({ host, ...each }))
  const lines = [world, ...hosts, ...steps]
  return lines.map((line) => JSON.stringify(line).replaceAll('"', '')).join('\n')
}
