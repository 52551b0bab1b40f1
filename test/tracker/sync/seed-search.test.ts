import { expect, test } from 'vitest'
import { VirtualClock } from '../../../src/testing/index.ts'
import { SeedSearch } from '../../../src/tracker/sync/seed-search.ts'

function setUp() {
  const clock = new VirtualClock()
  const startedAt = clock.now()
  const dials: number[] = []
  const seeds = [{ found: 'nothing' }]
  const transport = { seeds: () => seeds, dialClosedSeeds: () => dials.push(clock.now() - startedAt) }
  return { clock, dials, seeds, search: new SeedSearch(clock, transport) }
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

test('a search that is kept has a timer only while a seed is silent', async () => {
  const { clock, dials, seeds, search } = setUp()
  const seed = seeds.pop()
  search.keep(true)
  await clock.advance(10_000)
  seeds.push(seed)
  search.resume()
  await clock.advance(2_500)
  search.keep(false)
  await clock.advance(10_000)
  expect(dials).toEqual([11_000, 12_000])
})
