import { expect, onTestFinished, test } from 'vitest'
import { createTracker } from '../../../src/node/create.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { hasIPv6 } from '../../support/loopback.ts'

test.skipIf(!hasIPv6)('two nodes with IPv6 only form a cluster', async () => {
  const options = { cluster: CLUSTER, listen: '[::1]:0' }
  const a = await createTracker(options)
  onTestFinished(() => a.close())
  const b = await createTracker({ ...options, join: a.nodes()[0]!.addresses, joinTimeoutMs: 20_000 })
  onTestFinished(() => b.close())
  expect(b.nodes()[1]).toMatchObject({ id: a.id, status: 'up', addresses: [expect.stringContaining('::1')] })
})
