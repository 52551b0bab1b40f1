import { expect, test } from 'vitest'
import { cluster } from '../../../src/testing/index.ts'
import { onSeeds, type Five } from '../scenario.ts'

test.each(['crashed', 'vanished'])(
  'a node is degraded while it is cut off, also after most others have %s',
  async (how) => {
    await onSeeds(3, {}, async (net) => {
      const [a, , , ...jobs] = (await cluster(6, { net, downPeriodMs: 6_000 })) as Five
      await net.run(5_000)
      for (const job of jobs) {
        if (how === 'crashed') job.crash()
        else job.stall(600_000)
        await net.run(15_000)
      }
      expect(a.events('isolated')).toEqual([])
      net.isolate(a)
      await net.until('it is degraded', 7_500, () => a.registry.degraded)
      await net.run(30_000)
      expect(a.registry.degraded).toBe(true)
      net.heal()
      await net.until('it has recovered', 10_000, () => !a.registry.degraded)
    })
  },
)
