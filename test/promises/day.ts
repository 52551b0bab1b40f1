import { PROFILES } from '../../src/node/profiles.ts'
import { SeededRandom } from '../../src/testing/index.ts'
import type { Options, Step, Story } from './story.ts'

/** Small clusters cost little, and most rules change near 8 nodes. */
const SIZES = [
  [2, 5],
  [4, 8],
  [7, 12],
  [7, 12],
  [12, 18],
  [16, 24],
  [24, 40],
] as const

/** Not Infinity, so that a story can be written as JSON. */
const ALL = 1_000
const JOINS = [
  { reach: 'all to all', hubs: 2 },
  { reach: 'all to all', hubs: 2 },
  { reach: 'all to all', hubs: 2, joins: 4 },
  { reach: 'all to all', hubs: 2, joins: ALL },
  { reach: 'hub and spokes', hubs: 1 },
] as const

/** Writes the steps of one day, and knows which hosts run meanwhile. Its seconds are those of the default profile. */
class Plan {
  readonly steps: Step[] = []
  /** The hosts that run, without the seeds. Oldest first. */
  readonly workers: number[]
  readonly seeds: number[]
  readonly random: SeededRandom
  readonly options: Options
  hosts: number
  #atS = 0
  #nextRollS: number
  readonly #rollEveryS: number

  constructor(random: SeededRandom, options: Options, size: number, hubs: number) {
    const hosts = Array.from({ length: size }, (_, host) => host)
    this.random = random
    this.options = options
    this.hosts = size
    this.seeds = hosts.slice(0, hubs)
    this.workers = hosts.slice(hubs)
    this.#nextRollS = this.#rollEveryS = random.pick([Infinity, Infinity, 2, 5])
  }

  ms(seconds: number): number {
    return Math.round((seconds * PROFILES[this.options.profile].downPeriodMs) / 30)
  }

  at(laterS = 0): number {
    return this.ms(this.#atS + laterS)
  }

  start(laterS = 0, host = this.hosts++): number {
    this.steps.push({ atMs: this.at(laterS), do: 'start', host, options: this.options })
    return host
  }

  restart(host: number, laterS: number): void {
    this.steps.push({ atMs: this.at(laterS), do: 'restart', host, keepsId: false, options: this.options })
  }

  /** A worker that takes no further part in the day. */
  take(): number {
    return this.workers.splice(Math.floor(this.random.next() * this.workers.length), 1)[0]!
  }

  /** Meanwhile, the rolling update replaces the oldest worker again and again. */
  wait(seconds: number): void {
    const endS = this.#atS + seconds
    for (; this.#nextRollS < endS; this.#nextRollS += this.#rollEveryS) {
      this.#atS = this.#nextRollS
      this.workers.push(this.start())
      this.steps.push({ atMs: this.at(1), do: 'stop', host: this.workers.shift()! })
    }
    this.#atS = endS
  }
}

/** `seconds` is the length of the event, if it has one. The next event may begin before its end. */
const EVENTS: Record<string, (plan: Plan, seconds: number) => void> = {
  kill: (plan) => plan.steps.push({ atMs: plan.at(), do: 'kill', host: plan.take() }),
  lostHosts(plan) {
    for (let left = Math.min(plan.workers.length, plan.random.pick([1, 1, 2])); left > 0; left--)
      plan.steps.push({ atMs: plan.at(), do: 'loseHost', host: plan.take() })
  },
  hangAndKill: (plan, seconds) =>
    plan.steps.push({ atMs: plan.at(), do: 'hangAndKill', host: plan.take(), ms: plan.ms(seconds) }),
  pause(plan, seconds) {
    const host = plan.random.pick([...plan.seeds, ...plan.workers])
    plan.steps.push({ atMs: plan.at(), do: 'pause', host, ms: plan.ms(seconds) })
  },
  crashLoop(plan) {
    const host = plan.start()
    for (let round = 0; round < 4; round++) {
      if (round > 0) plan.restart(host, 6 * round)
      plan.steps.push({ atMs: plan.at(6 * round + 5), do: 'kill', host })
    }
  },
  restartOfSeeds(plan, seconds) {
    for (const host of plan.seeds) {
      plan.steps.push({ atMs: plan.at(host * seconds), do: 'close', host })
      plan.restart(host, host * seconds + 1)
    }
  },
  growth(plan) {
    for (let left = 4; left > 0; left--) plan.workers.push(plan.start())
  },
  shrinking(plan) {
    for (const host of plan.workers.splice(Math.ceil(plan.workers.length / 2)))
      plan.steps.push({ atMs: plan.at(), do: 'stop', host })
  },
  /** All but two nodes stop within half a second. The seeds among them return later. */
  massStop(plan, seconds) {
    const staying = plan.seeds.length === 1 ? [...plan.seeds, plan.take()] : [plan.take(), plan.take()]
    for (const host of [...plan.seeds, ...plan.workers.splice(0)].filter((each) => !staying.includes(each))) {
      plan.steps.push({ atMs: plan.at() + Math.round(plan.random.between(0, 500)), do: 'stop', host })
      if (plan.seeds.includes(host)) plan.restart(host, 60 + seconds)
    }
    plan.workers.push(...staying.filter((host) => !plan.seeds.includes(host)))
  },
  split(plan, seconds) {
    const side = [...plan.seeds.slice(1), ...plan.workers].filter(() => plan.random.chance(1 / 3))
    plan.steps.push({ atMs: plan.at(), do: 'split', side, ms: plan.ms(3 * seconds) })
  },
  /** Two programs that both set the clock can step it again and again. */
  wallClock(plan) {
    const { random } = plan
    const hosts = [...plan.seeds, ...plan.workers].filter(random.pick([() => true, () => random.chance(0.5)]))
    const byMs = plan.ms(random.pick([1, 1, 5, 600, -5]))
    for (let step = 0, steps = random.pick([1, 12, 24]); step < steps; step++)
      plan.steps.push({ atMs: plan.at(5 * step), do: 'stepWall', hosts, byMs })
  },
}

/** Only silence shows these, so they meet more of the rules than the others do. */
const KINDS = [...Object.keys(EVENTS), 'lostHosts', 'lostHosts', 'hangAndKill']

/** An ordinary day of a cluster whose nodes all have the same options: several events that overlap, often during a rolling update. */
export function drawDay(seed: number): Story {
  const random = new SeededRandom(seed).fork('day')
  const whole = (least: number, most: number) => Math.floor(random.between(least, most + 1))
  const [least, most] = random.pick(SIZES)
  const size = whole(least, most)
  const options = {
    profile: random.pick(['default', 'default', 'default', 'default', 'lan', 'wan'] as const),
  }
  const join = random.pick(JOINS)
  const plan = new Plan(random, options, size, join.hubs)
  for (let left = whole(3, 6); left > 0; left--) {
    while (plan.workers.length < 2) {
      plan.workers.push(plan.start())
      plan.wait(3)
    }
    EVENTS[random.pick(KINDS)]!(plan, whole(4, 20))
    plan.wait(whole(2, 45))
  }
  return {
    ...join,
    seed,
    size: plan.hosts,
    wall: 'drops',
    maxBackoffMs: PROFILES[options.profile].maxBackoffMs,
    options: Array.from({ length: size }, () => options),
    steps: plan.steps.sort((a, b) => a.atMs - b.atMs),
  }
}
