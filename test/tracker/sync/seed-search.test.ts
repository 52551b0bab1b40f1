import { expect, test } from 'vitest'
import { VirtualClock } from '../../../src/testing/index.ts'
import { SeedSearch } from '../../../src/tracker/sync/seed-search.ts'

function setUp() {
  const clock = new VirtualClock()
  const startedAt = clock.now()
  const dials: number[] = []
  const transport = { dialClosedSeeds: () => dials.push(clock.now() - startedAt) }
  return { clock, dials, search: new SeedSearch(clock, transport) }
}

test('several waits share one dial a second, until the last has ended', async () => {
  const { clock, dials, search } = setUp()
  const endFirst = search.begin()
  await clock.advance(500)
  const endSecond = search.begin()
  endFirst()
  await clock.advance(2_000)
  endSecond()
  await clock.advance(7_500)
  search.begin()
  expect(dials).toEqual([0, 1_000, 2_000, 10_000])
})

test('many short waits do not dial more often than one long wait', async () => {
  const { clock, dials, search } = setUp()
  for (let wait = 0; wait < 15; wait++) {
    search.begin()()
    await clock.advance(100)
  }
  expect(dials).toEqual([0, 1_000])
})

test('a search with a time ends by itself', async () => {
  const { clock, dials, search } = setUp()
  search.begin(3_000)
  await clock.advance(10_000)
  expect(dials).toEqual([0, 1_000, 2_000])
})

test.each([true, false])('nothing is dialled after close, with an earlier wait: %s', async (hasWait) => {
  const { clock, dials, search } = setUp()
  if (hasWait) search.begin()
  search.close()
  search.begin()
  await clock.advance(10_000)
  expect(dials).toEqual(hasWait ? [0] : [])
})
