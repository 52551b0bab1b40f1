import { PROFILES } from '../../../../src/node/profiles.ts'
import { SeededRandom, SimulatedNetwork } from '../../../../src/testing/index.ts'
import { Checker } from './checker.ts'
import { Programs, SAVE_MS } from './programs.ts'
import { Steps } from './steps.ts'
import { World, type Story } from './world.ts'

export function drawStory(seed: number): Story {
  const random = new SeededRandom(seed)
  const profile = random.pick(['default', 'default', 'lan', 'lan', 'local', 'wan'] as const)
  return {
    seed,
    profile,
    size: random.pick([2, 3, 3, 4, 4, 5, 6, 8, 12]),
    realistic: random.chance(0.5),
    isGentle: random.chance(0.3),
    // The profile `local` is for one machine, which loses nothing.
    loss: profile === 'local' ? 0 : random.pick([0, 0, 0.02, 0.05]),
    maxDelayMs: { local: 2, lan: 5, default: random.pick([5, 40]), wan: 150 }[profile],
    steps: 36,
  }
}

/** Plays a story. Rejects at the first broken promise, with what led to it. */
export async function play(story: Story): Promise<Checker['counts']> {
  const { seed, realistic, loss, maxDelayMs, profile } = story
  const { maxBackoffMs, dialTimeoutMs } = PROFILES[profile]
  using net = new SimulatedNetwork({
    ...{ seed, realistic, loss, delayMs: [maxDelayMs / 5, maxDelayMs], logLimit: 1 },
    ...{ redialMaxMs: Math.min(maxBackoffMs, 3_000), dialTimeoutMs: Math.min(dialTimeoutMs, 4_000) },
  })
  const world = new World(net, story)
  const checker = new Checker(world)
  const programs = new Programs(world, checker)
  const steps = new Steps(world, checker, programs, run)
  const random = net.random.fork('play')

  async function run(ms: number): Promise<void> {
    const end = world.now + ms
    do {
      await net.run(Math.min(end - world.now, world.times.downPeriodMs / 10 + 200))
      checker.look()
      if (checker.broken.length > 0) throw new Error(reportOf(world, checker.broken[0]!))
    } while (world.now < end)
  }

  /** Waits until all faults have ended. Then, within a minute, each job runs where it belongs, no request hangs, and a free key needs no round trip. */
  async function calm(): Promise<void> {
    // A node that has lost half of the cluster at once takes no keys until new nodes make up for them.
    if (world.alive.some(({ unseenEnds }) => unseenEnds >= world.awake.length)) await steps.scaleUp(Infinity)
    for (const process of world.alive) process.unseenEnds = 0
    const troublesEndAt = Math.max(0, ...world.troubles.map(({ until }) => until + world.recoveryMs))
    await run(Math.max(0, troublesEndAt - world.now, world.leversEndAt - world.now) + world.newsMs + 15_000)
    checker.jobsRun()
    for (const { process, key } of programs.pending)
      checker.expect(process.state === 'dead', `the request of ${process.name} for ${key} hangs`)
    for (const { name, state } of world.alive)
      checker.expect(state === 'running', `the stop of ${name} hangs`)

    const key = `free at ${world.now}`
    const [owner, ...others] = new Set(checker.observers.map((each) => world.routeOf(each, key)?.process))
    checker.expect(others.length === 0, `H2: the nodes disagree about ${key}`)
    if (owner === undefined) return
    void programs.ask(owner, key, {}, 0)
    await run(0)
    const grant = [...world.open].find(({ hold }) => hold.key === key)
    checker.expect(grant !== undefined, `${owner.name} does not get ${key} at once`)
    if (grant !== undefined) programs.release(grant)
  }

  /** H3, H4: in a calm cluster, the next holder starts within a few round trips, whatever the period of broadcasts is. */
  async function handOver(): Promise<void> {
    const held = [...world.open].filter(({ process }) => process.host > 0)
    if (held.length === 0 || loss > 0) return
    const { process } = random.pick(held)
    const how = random.pick(['kill', 'stop', 'drain'] as const)
    if (how === 'drain')
      for (const each of process.instances.filter(({ state }) => state === 'ready')) steps.drain(each)
    else steps[how](process)
    const limitMs = 12 * maxDelayMs + (how === 'kill' ? 1_000 : 20)
    await run(SAVE_MS + world.newsMs)
    checker.jobsRun()
    for (const { hold, endedAt } of held.filter((each) => each.process === process)) {
      const next = [...world.open].find((each) => each.hold.key === hold.key)
      if (next === undefined) continue
      checker.counts.handovers++
      const tookMs = next.at - endedAt
      checker.expect(tookMs <= limitMs, `H3, H4: after a ${how}, ${hold.key} had no holder for ${tookMs} ms`)
    }
  }

  for (let host = 0; host < story.size; host++) await steps.start(host)
  // A story with few instances goes on until it has enough grants to show something.
  for (let step = 0; step < story.steps * (checker.counts.grants > 100 ? 1 : 2); step++) {
    if (step % 12 === 11) {
      await calm()
      if (story.isGentle || random.chance(0.5)) await handOver()
      else if (step < 12) steps.split('both ways')
      else await (random.chance(0.5) ? steps.restartInSplit() : steps.vanish(random.pick([2, 4])))
    }
    programs.rush()
    await run(random.pick([0, 0, 0, 2, 30, 300, 1_000, world.times.downPeriodMs / 2]))
    await steps.any()
  }
  await calm()
  for (const process of world.awake) steps.stop(process)
  await run(30_000)
  for (const { process, key } of programs.standbys)
    checker.expect(false, `the wait of ${process.name} for ${key} outlasts its process`)
  checker.expect(world.alive.length === 0, 'a stop hangs')
  await run(0)
  return checker.counts
}

/** Leaves out the lines about other keys. */
function reportOf({ diary, story }: World, broken: string): string {
  const KEY = /(?:job|doc) -?\d+/
  const key = KEY.exec(broken)?.[0]
  const lines = diary.slice(0, diary.indexOf(diary.find((line) => line.includes('BROKEN'))!) + 1)
  const related = lines.filter((line) => [undefined, key].includes(KEY.exec(line)?.[0]))
  return [broken, JSON.stringify(story), ...related.slice(-40)].join('\n')
}
