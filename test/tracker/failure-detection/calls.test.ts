import { expect, test } from 'vitest'
import { Calls } from '../../../src/tracker/failure-detection/earlier-releases/calls.ts'
import { DOWN_MS, largeCluster } from './parts.ts'

const NOW = 60_000

async function called(...calls: [number?, string?][]) {
  const { options, membership, members, clock, set } = largeCluster(40)
  const table = new Calls(options, membership, { runTime: (at) => at })
  set('n0', { downPeriodMs: DOWN_MS })
  await clock.advance(NOW)
  for (const [silentMs, cause = 'roll call'] of calls) table.add(members.get('n0'), silentMs, cause)
  const isReported = () => table.isReported(members.get('n0'))
  return { table, set, clock, isReported, open: () => table.of(members.get('n0')) }
}

test.each([
  ['2/5 of a period before a plain call', [[]], 12_000],
  ['no later because of a report without a time', [[14_000], [undefined, 'report']], 14_000],
  ['at most half a period before the first call', [[20_000]], 15_000],
  ['however long ago, if it is its own silence', [[20_000, 'own silence']], 20_000],
  ['at the earliest time that calls tell', [[1_000], [3_000], [2_000]], 3_000],
  ['when a report that names the node says', [[3_000], [1_000, 'report'], [0]], 1_000],
  ['at the latest time that such reports tell', [2_000, 1_000, 3_000].map((ms) => [ms, 'report']), 1_000],
])('the silence of a called node began %s', async (_, calls, ms) => {
  expect((await called(...calls)).open().since).toBe(NOW - ms)
})

test.each([
  ['during the silence', 48_001, 'roll call', NOW],
  ['during the silence of a reported node', 48_001, 'report', 48_000],
  ['before the silence', 48_000, 'roll call', 48_000],
  ['never', undefined, 'roll call', 48_000],
])(
  'a called node gets a whole period only from a slow observer: delays %s',
  async (_, longDelayAt, cause, since) => {
    const { table, open } = await called([undefined, cause])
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

test.each([
  ['not because of a roll call', [[20_000]], false],
  ['at once because of a report', [[1, 'report']], true],
  ['still after a roll call', [[1, 'report'], []], true],
  [
    'at once if a report follows its own silence',
    [
      [1, 'own silence'],
      [1, 'report'],
    ],
    true,
  ],
])('a node counts as reported %s', async (_, calls, expected) => {
  expect((await called(...calls)).isReported()).toBe(expected)
})

test('its own silence counts as a report only if it was suspicious, and until the node is heard', async () => {
  const young = await called([13_499, 'own silence'])
  await young.clock.advance(DOWN_MS / 2)
  expect(young.isReported()).toBe(false)
  const { set, isReported } = await called([13_500, 'own silence'])
  expect(isReported()).toBe(true)
  set('n0', { heardAt: NOW })
  expect(isReported()).toBe(false)
})
