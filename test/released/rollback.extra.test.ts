import { expect, onTestFinished } from 'vitest'
import { simulatedStage } from '../promises/simulated-stage.ts'
import { Life } from '../promises/truth.ts'
import { LAST_RELEASE } from './project.ts'
import { testWithRelease } from './release.ts'

const SIZE = 24
const NEWCOMERS = [24, 25, 26, 27, 28, 29]

for (const [title, hosts] of Object.entries({ 'the first one runs': [SIZE], 'all run': NEWCOMERS })) {
  const play = async () => {
    const stage = simulatedStage({
      seed: 1,
      size: SIZE + NEWCOMERS.length,
      reach: 'all to all',
      hubs: 2,
      maxBackoffMs: 10_000,
      steps: [],
      earlier: { hosts, release: LAST_RELEASE },
    })
    onTestFinished(() => stage.end())
    const start = async (host: number) => {
      const life = new Life(`n${host}`, host, { profile: 'default' }, stage.now())
      return (await stage.start(life, life.name, () => {})).inside.registry
    }
    for (let host = 0; host < SIZE; host++) (await start(host)).register({ name: 'api', version: '1.0.0' })
    await stage.run(120_000)

    const found: number[] = []
    for (const host of NEWCOMERS) {
      const registry = await start(host)
      void registry.whenReady().then(() => found.push(registry.services().length))
      await stage.run(500)
    }
    await stage.run(5_000)
    expect(found).toEqual(NEWCOMERS.map(() => SIZE))
  }
  testWithRelease(
    `newcomers to a large cluster know all services when they are ready, if ${title} it`,
    play,
    [LAST_RELEASE],
  )
}
