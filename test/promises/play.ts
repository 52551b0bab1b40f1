import { checkFreshness, checkIdleTraffic } from './calm.ts'
import { BrokenPromise, Checker } from './checker.ts'
import { checkOneFailure } from './one-failure.ts'
import { checkJobs, checkTrust } from './small-faults.ts'
import type { Action, Story } from './story.ts'
import { isOverload } from './truth.ts'
import { World, type Stage } from './world.ts'

/** Plays a story, and returns the first promise that it breaks. */
export async function play(story: Story, stage: Stage): Promise<BrokenPromise | undefined> {
  try {
    await check(story, stage)
    return undefined
  } catch (error) {
    if (error instanceof BrokenPromise) return error
    throw new Error(`seed ${story.seed}`, { cause: error })
  } finally {
    await stage.end()
  }
}

async function check(story: Story, stage: Stage): Promise<void> {
  const world: World = new World(story, stage, (...report) => checker.receive(...report))
  const { truth, hosts } = world
  const checker = new Checker(truth, stage.slackMs)
  const settle = async () => {
    const dueAt = Math.max(stage.now(), stage.drainedAt?.() ?? 0) + checker.settlingMs
    for (;;) {
      await world.step()
      const difference = checker.difference()
      if (difference === undefined) return
      if (stage.now() > dueAt) throw new BrokenPromise('P5', stage.now(), difference)
    }
  }
  await world.startAll()
  await settle()
  await world.playSteps()
  await settle()
  await world.run(1.5 * truth.longest('downPeriodMs'))
  const calm = {
    story,
    truth,
    checker,
    hosts,
    now: () => stage.now(),
    run: (ms: number) => world.run(ms),
    act: (action: Action) => world.act(action),
  }
  if (truth.linkFaults.some(isOverload)) {
    await world.run(Math.max(0, stage.drainedAt!() - stage.now()))
    await checkIdleTraffic(calm)
  }
  if (story.failure !== undefined) await checkOneFailure(calm)
  if (story.jobs !== undefined) await checkJobs(calm)
  if (story.triesFreshness !== true) return
  await checkTrust(calm)
  await checkFreshness(calm)
}
