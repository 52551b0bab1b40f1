import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect } from 'vitest'
import type { createRegistry } from '../../src/index.ts'
import { SimulatedNetwork } from '../../src/testing/index.ts'
import { ALL_KEYS, DOCS, KEYS, keysIn, routeOf, work } from '../registry/holds/fleet.ts'
import { drawStory, play } from '../registry/holds/promises/play.ts'
import { addressOf, World } from '../registry/holds/promises/world.ts'
import { testWithRelease } from './release.ts'

const importFrom = (project: string) =>
  import(pathToFileURL(resolve(project, 'node_modules/rollcall/dist/index.js')).href) as Promise<{
    createRegistry: typeof createRegistry
  }>

for (let seed = 101; seed <= 110; seed++) {
  testWithRelease(`H1 to H6 hold in the story ${seed}, where some nodes run it`, async (project) => {
    const released = await importFrom(project)
    let started = 0
    const createEarlier: typeof createRegistry = (options) => {
      started++
      return released.createRegistry(options)
    }
    const { grants } = await play({ ...drawStory(seed), createEarlier })
    expect(grants).toBeGreaterThan(50)
    expect(started).toBeGreaterThan(0)
  })
}

// `W` and `w` stand for an instance of this version and of the last release, and `-` for a node without one.
for (const [shape, holding] of [
  ['W--|ww', [true, true]],
  ['w--|WW', [false, false]],
  ['Ww-|w', [true, false]],
  ['ww-|W', [true, false]],
  ['www|Ww', [true, false]],
] as const) {
  testWithRelease(
    `it counts only the nodes of the service, so in the split ${shape} the sides hold keys: ${holding.join()}`,
    async (project) => {
      using net = new SimulatedNetwork({ seed: 1 })
      const { createRegistry: createEarlier } = await importFrom(project)
      const kinds = shape.replace('|', '').split('')
      const world = new World(net, { ...drawStory(1), profile: 'default', size: kinds.length, createEarlier })
      const open = []
      for (const [host, kind] of kinds.entries()) {
        const process = await world.start(host, kind === 'w')
        if (kind !== '-') process.registry.register(DOCS)
        open.push(work(process as never, kind === '-' ? [] : KEYS))
      }
      await net.run(10_000)
      const [at, addresses] = [shape.indexOf('|'), kinds.map((_, host) => addressOf(host))]
      net.partition(addresses.slice(0, at), addresses.slice(at))
      await net.run(90_000)
      expect([keysIn(...open.slice(0, at)), keysIn(...open.slice(at))]).toEqual(
        holding.map((holds) => (holds ? ALL_KEYS : [])),
      )
      net.heal()
      await net.run(60_000)
      expect(keysIn(...open)).toEqual(ALL_KEYS)
    },
  )
}

testWithRelease('movable keys move to it, and its callers follow them', async (project) => {
  using net = new SimulatedNetwork({ seed: 1 })
  const { createRegistry: createEarlier } = await importFrom(project)
  const world = new World(net, { ...drawStory(1), profile: 'default', size: 2, createEarlier })
  const open = []
  for (const host of [0, 1]) {
    const process = await world.start(host, host === 1)
    process.registry.register(DOCS)
    open.push(work(process as never, KEYS, host === 0 ? { movable: true } : {}, 100))
    await net.run(10_000)
  }
  const earlier = world.processes[1]!
  const share = (balance: 'hash' | 'owner') =>
    ALL_KEYS.filter((key) => routeOf(earlier as never, key, balance) === earlier.id)
  expect([keysIn(open[1]), share('owner'), keysIn(...open)]).toEqual([share('hash'), share('hash'), ALL_KEYS])
})
