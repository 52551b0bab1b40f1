import { expect, onTestFinished } from 'vitest'
import { createRegistry } from '../../src/index.ts'
import { simulate } from '../../src/testing/index.ts'
import { createEarlier, simulatedStage } from '../promises/simulated-stage.ts'
import { Life } from '../promises/truth.ts'
import { LAST_WITHOUT_AGES } from './project.ts'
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
      earlier: { hosts, release: LAST_WITHOUT_AGES },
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
    [LAST_WITHOUT_AGES],
  )
}

const names = (prefix: string) => Array.from({ length: 10 }, (_, n) => `${prefix}${n}`)
const addressOf = (name: string) => `/memory/${name}`

/** Two sites reach each other only through a gateway. Its successor passes on no ages, so each site stops hearing the other. */
const replaceGateway = (seed: number) =>
  simulate({ seed, realistic: true, delayMs: [1, 5], record: [] }, async (net) => {
    const [near, far, newcomers] = [names('near'), names('far'), names('new')]
    for (const from of [...near, ...newcomers])
      for (const to of far) net.cutLink(addressOf(from), addressOf(to))
    const start = (name: string, seeds: string[], create = createRegistry) => {
      const own = { clock: net.clock.node(), random: net.random.fork(name) }
      const transport = net.transport({
        ...own,
        id: name,
        address: addressOf(name),
        join: seeds.map(addressOf),
      })
      onTestFinished(() => own.clock.kill())
      return create({ ...own, transport })
    }
    const gateway = await start('gateway', ['near0', 'far0'])
    for (const site of [near, far])
      for (const name of site)
        (await start(name, site.slice(0, 2))).register({ name: 'api', version: '1.0.0' })
    await net.run(60_000)
    await net.settle(gateway.close())
    await start('successor', ['near0', 'far0'], (options) => createEarlier(LAST_WITHOUT_AGES, options))
    await net.run(5_000)

    const found: number[] = []
    for (const name of newcomers) {
      const registry = await start(name, near.slice(0, 2))
      void registry.whenReady().then(() => found.push(registry.services().length))
      await net.run(1_500)
    }
    expect(found).toEqual(newcomers.map(() => near.length + far.length))
  })

testWithRelease(
  'newcomers know the services behind a gateway that was rolled back',
  async () => {
    for (const seed of [1, 2]) await replaceGateway(seed)
  },
  [LAST_WITHOUT_AGES],
)
