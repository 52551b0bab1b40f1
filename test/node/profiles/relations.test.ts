import { expect, test } from 'vitest'
import type { CreateTrackerOptions } from '../../../src/node/create-options.ts'
import { createTracker } from '../../../src/node/create.ts'
import { StubTransport } from '../../tracker/stub-transport.ts'

test.each<[string, CreateTrackerOptions]>([
  ['downPeriodMs must be at least 2 broadcastPeriodMs, not 150', { profile: 'local', downPeriodMs: 150 }],
  [
    'downPeriodMs must be at least 2 broadcastPeriodMs, not 40000',
    { profile: 'wan', broadcastPeriodMs: 30_000 },
  ],
  ['permdownPeriodMs must be above downPeriodMs, not 60000', { profile: 'local', downPeriodMs: 60_000 }],
])('an option must fit the values of the profile: %s', async (message, options) => {
  await expect(createTracker({ transport: new StubTransport(), ...options })).rejects.toMatchObject({
    code: 'ROLLCALL_INVALID_OPTION',
    message,
  })
  const tracker = await createTracker({ transport: new StubTransport(), profile: options.profile })
  await tracker.close()
})
