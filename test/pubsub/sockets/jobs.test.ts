import { expect, onTestFinished, test } from 'vitest'
import { createTracker } from '../../../src/index.ts'
import { localNodeOf } from '../../../src/tracker/local-node.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { freePort } from '../../support/free-port.ts'

test.each([true, false])('a seed may be a restarted one only if its port is fixed: %s', async (isFixed) => {
  const seed = await createTracker({
    cluster: CLUSTER,
    listen: `127.0.0.1:${isFixed ? await freePort() : 0}`,
  })
  onTestFinished(() => seed.close())
  await seed.whenReady()
  const { startedAt, newUntil } = localNodeOf(seed).knowledge.state
  expect(newUntil).toBe(startedAt + (isFixed ? 5_000 : 0))
})
