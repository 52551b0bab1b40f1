import { expect, test } from 'vitest'
import { useSharedCluster } from '../drills/shared-cluster.ts'
import { stormsWith } from '../drills/storms/storms.ts'
import { describeFaults } from './suite.ts'

/** Smaller than in `npm run drill`. The leases are so long that no busy machine makes a renewal late. */
const SIZES = { instances: 1_000, leaseMs: 600_000, rounds: 2 }

describeFaults('a storm loses nothing that is established', () => {
  const run = useSharedCluster()
  test.each(Object.entries(stormsWith(SIZES)))('%s', async (_name, drill) => {
    expect((await run(drill)).failed).toBe(0)
  })
})
