import { expect, test } from 'vitest'
import { createRegistry, createTracker, optionsFromEnv } from '../../../../src/index.ts'
import { CLUSTER } from '../../../support/cluster-name.ts'

test('a tracker and a registry both start with the variables of a registry', async () => {
  const env = { ROLLCALL_CLUSTER: CLUSTER, ROLLCALL_ADMINISTRATORS: 'a', ROLLCALL_SAFE_ROLLOUTS: 'true' }
  await using tracker = await createTracker(optionsFromEnv(env))
  await using registry = await createRegistry({ ...optionsFromEnv(env), join: tracker.addresses })
  expect(await registry.whenReady()).toBe(true)
})
