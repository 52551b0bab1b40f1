import { describe, expect, test } from 'vitest'
import { cluster, differences, expectSame, simulate, type SimNode } from '../../../src/testing/index.ts'
import { effort } from '../../support/effort.ts'
import { Liar } from '../liar.ts'
import { OPTIONS, World } from '../world.ts'

const SEEDS = effort(300, 20)
const STEPS = 30
const NAMES = ['a', 'b', 'c', 'd']
/** Within this time the honest nodes agree about each other, although the lies go on, ms. */
const AGREE_MS = 30_000

describe('one member lies at random', () => {
  // In ten blocks, so that the test runner shows the progress.
  test.each(Array.from({ length: 10 }, (_, block) => block))('block %d of seeds', async (block) => {
    for (let seed = block * (SEEDS / 10); seed < (block + 1) * (SEEDS / 10); seed++) await run(seed)
  })
})

/** A failure prints its seed; `await run(seed)` replays it. In every third run the honest nodes have no other faults. */
async function run(seed: number): Promise<void> {
  const isQuiet = seed % 3 === 0
  const faults = isQuiet ? {} : { loss: 0.1, repeat: 0.1, reorder: 0.1 }
  await simulate({ seed, delayMs: [1, 50], redialMaxMs: 1_000, ...faults }, async (net) => {
    const liar = new Liar(net, NAMES)
    await liar.start()
    const nodes = await cluster(NAMES.length, { net, ...OPTIONS, flush: seed % 2 === 0 ? 'eager' : 'period' })
    const world = new World(net, net.random.fork('hostile'), nodes)
    const lie = (): void => {
      for (let lies = 0; lies < 4; lies++) liar.act()
    }
    // After a restart with such a clock, a node must continue in a later incarnation.
    const setClockBack = (): void => net.random.pick(nodes).jumpWall(-60_000)
    for (let step = 0; step < STEPS; step++) {
      if (seed % 3 === 1 && step % 4 === 0) setClockBack()
      lie()
      await (isQuiet ? world.write() : world.step())
      expectAlive(nodes)
    }
    if (isQuiet) expectNobodyDown(nodes)

    await world.calm()
    await net.until(
      'the honest nodes agree about each other',
      AGREE_MS,
      () => {
        lie()
        return differencesAmong(nodes).length === 0
      },
      1_000,
    )
    expectAlive(nodes)

    await liar.stop()
    await net.run(2 * OPTIONS.permdownPeriodMs)
    expectSame(...nodes)
    for (const node of nodes)
      expect(
        node.tracker
          .nodes()
          .map(({ name }) => name)
          .sort(),
      ).toEqual(NAMES)
    world.expectAllShown()
  })
}

/** No node has closed because of a lie. */
function expectAlive(nodes: readonly SimNode[]): void {
  for (const node of nodes) {
    expect(node.events('error')).toEqual([])
    if (node.alive) expect(node.tracker.closed).toBe(false)
  }
}

/** No honest node has reported another honest node as down. */
function expectNobodyDown(nodes: readonly SimNode[]): void {
  const ids = nodes.map(({ id }) => id)
  for (const node of nodes) {
    const down = node.events('node_down').filter(({ about }) => about !== undefined && ids.includes(about))
    expect(down.map(({ about, payload: [{ reason }] }) => `${about} ${reason}`)).toEqual([])
  }
}

/** How the honest nodes differ in what they show of each other. */
const differencesAmong = (nodes: readonly SimNode[]): string[] =>
  differences(...nodes).filter((line) =>
    nodes.some(({ id }) => line.includes(`${id}/`) || line.includes(`node ${id} `)),
  )
