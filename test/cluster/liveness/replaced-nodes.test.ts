import { expect, test } from 'vitest'
import { cluster, simulate, type SimNode } from '../../../src/testing/index.ts'
import type { Three } from '../scenario.ts'
import { internalsOf } from '../../../src/tracker/internals.ts'

const dialsOf = ({ tracker }: SimNode) => tracker.diagnostics().dials.map(({ where }) => where)

test.each([0, 5_000])(
  'a dead node is no longer dialled once another answers at its address, %i ms later',
  async (ms) => {
    await simulate({ seed: 1 }, async (net) => {
      const [a, b, c] = (await cluster(3, { net })) as Three
      const dead = c.id
      c.crash()
      await net.run(ms)
      expect(dialsOf(a).includes(dead)).toBe(ms > 0)
      await c.restart({ sameIdentity: false })
      await net.run(60_000)
      expect(internalsOf(a.tracker).nodeInfo(dead)).toMatchObject({ status: 'down' })
      expect([dialsOf(a), dialsOf(b)]).toEqual([[], []])
    })
  },
)

test('a hung node is no longer dialled once it is killed and another has its address', async () => {
  await simulate({ seed: 1 }, async (net) => {
    const [a, , c] = (await cluster(3, { net })) as Three
    net.isolate(c)
    await net.run(40_000)
    expect(dialsOf(a)).toEqual([c.id])
    c.crash()
    net.heal()
    await c.restart({ sameIdentity: false })
    await net.run(60_000)
    expect(dialsOf(a)).toEqual([])
  })
})
