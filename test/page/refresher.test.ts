import { beforeEach, expect, test } from 'vitest'
import { Refresher } from '../../src/page/data/refresher.ts'
import { VirtualClock } from '../../src/testing/virtual-clock.ts'

let clock: VirtualClock
let starts: number[]
let failures: unknown[]
let read: () => Promise<void>
let refresher: Refresher

beforeEach(() => {
  clock = new VirtualClock()
  starts = []
  failures = []
  read = () => Promise.resolve()
  refresher = new Refresher({
    read: () => {
      starts.push(clock.now())
      return read()
    },
    onError: (error) => failures.push(error),
    clock,
    minIntervalMs: 500,
    maxIntervalMs: 10_000,
  })
})

/** A read that takes this long. */
const readFor = (ms: number) => () => new Promise<void>((resolve) => clock.setTimer(resolve, ms))

test('does not read before the first request', async () => {
  await clock.advance(60_000)
  expect(starts).toEqual([])
})

test('reads immediately after the first request, then combines the requests of half a second', async () => {
  refresher.request()
  expect(starts).toEqual([0])
  for (let ms = 0; ms < 400; ms += 10) {
    await clock.advance(10)
    refresher.request()
  }
  await clock.advance(9_000)
  expect(starts).toEqual([0, 500])
})

test('reads immediately after a pause', async () => {
  refresher.request()
  await clock.advance(3_000)
  refresher.request()
  expect(starts).toEqual([0, 3_000])
})

test('a request during a read starts the next read after it, not at the same time', async () => {
  read = readFor(2_000)
  refresher.request()
  await clock.advance(1_500)
  refresher.request()
  refresher.request()
  await clock.advance(8_000)
  expect(starts).toEqual([0, 2_000])
})

test('reads every ten seconds without a request', async () => {
  refresher.request()
  await clock.advance(25_000)
  expect(starts).toEqual([0, 10_000, 20_000])
})

test('reports a failed read and tries again', async () => {
  const error = new Error('gone')
  read = () => Promise.reject(error)
  refresher.request()
  await clock.advance(11_000)
  expect(failures).toEqual([error, error])
  read = () => Promise.resolve()
  refresher.request()
  await clock.advance(1)
  expect(starts).toEqual([0, 10_000, 11_000])
  expect(failures).toHaveLength(2)
})
