import { expect, test } from 'vitest'
import { Calls } from '../../../src/tracker/failure-detection/earlier-releases/calls.ts'
import { DOWN_MS, largeCluster } from './parts.ts'

const NOW = 60_000

async function called(...calls: [number?, boolean?][]) {
  const { options, membership, members, clock, set } = largeCluster(40)
  const table = new Calls(options, membership, { runTime: (at) => at })
  set('n0', { downPeriodMs: DOWN_MS })
  await clock.advance(NOW)
  for (const [silentMs, isNamed = false] of calls) table.add(members.get('n0'), silentMs, isNamed)
  return { table, set, open: () => table.of(members.get('n0')) }
}

test.each([
  ['2/5 of a period before a plain call', [[]], 12_000],
  ['no later because of a report without a time', [[14_000], [undefined, true]], 14_000],
  ['at most half a period before the first call', [[20_000]], 15_000],
  ['at the earliest time that calls tell', [[1_000], [3_000], [2_000]], 3_000],
  ['when a report that names the node says', [[3_000], [1_000, true], [0]], 1_000],
  ['at the latest time that such reports tell', [2_000, 1_000, 3_000].map((ms) => [ms, true]), 1_000],
])('the silence of a called node began %s', async (_, calls, ms) => {
  expect((await called(...calls)).open().since).toBe(NOW - ms)
})

test.each([
  ['during the silence', 48_001, false, NOW],
  ['during the silence of a reported node', 48_001, true, 48_000],
  ['before the silence', 48_000, false, 48_000],
  ['never', undefined, false, 48_000],
])(
  'a called node gets a whole period only from a slow observer: delays %s',
  async (_, longDelayAt, isNamed, since) => {
    const { table, open } = await called([undefined, isNamed])
    table.tick({ longDelayAt })
    expect(open().since).toBe(since)
  },
)

test('a sign of life answers a call a quarter of the down period later', async () => {
  const { set, open } = await called([])
  set('n0', { heardAt: NOW + 7_499 })
  expect(open()?.at).toBe(NOW)
  set('n0', { heardAt: NOW + 7_500 })
  expect(open()).toBeUndefined()
})
