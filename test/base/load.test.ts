import { expect, test } from 'vitest'
import { MeasuredLoad } from '../../src/base/time/load.ts'

function setUp(downPeriodMs = 30_000) {
  const time = { ms: 0 }
  return {
    time,
    load: new MeasuredLoad({
      clock: { now: () => time.ms },
      probePeriodMs: 1_000,
      probeTimeoutMs: 1_000,
      downPeriodMs,
    }),
  }
}

test('delays up to a quarter of probeTimeoutMs are no load', () => {
  const { load } = setUp()
  load.observe(250)
  expect(load.stretch).toBe(1)
})

test('one pause at most doubles the factor, however many things it delays', () => {
  const { time, load } = setUp()
  for (let n = 0; n < 20; n++) load.observe(60_000)
  expect(load.stretch).toBe(2)
  time.ms += 4_000
  expect(load.stretch).toBe(1)
})

test.each([
  [1_000, 4],
  [60_000, 9],
])(
  'lasting delays of %i ms give the factor %i, which is gone 32 probe periods after them',
  (delayMs, stretch) => {
    const { time, load } = setUp()
    for (let n = 0; n < 10; n++) {
      time.ms += 1_000
      load.observe(delayMs)
    }
    expect(load.stretch).toBe(stretch)
    time.ms += 32_000
    expect(load.stretch).toBe(1)
  },
)

test('nodes that start together are a load, but not those of a rolling restart', () => {
  const { time, load } = setUp()
  for (let n = 0; n < 100; n++) {
    time.ms += 2_000
    load.observeStart()
    expect(load.stretch).toBe(1)
  }
  for (let n = 0; n < 50; n++) load.observeStart()
  expect(load.stretch).toBe(9)
  time.ms += 30_000
  expect(load.stretch).toBe(1)
})

test('the delays of one peer lengthen the waits for others only when a second peer or the node itself is late', () => {
  for (const second of ['b', undefined]) {
    const { load } = setUp()
    load.observe(500, 'a')
    load.observe(10, 'b')
    expect([load.stretch, load.stretchFor('a'), load.stretchFor('c')]).toEqual([2, 2, 1])
    load.observe(300, second)
    expect(load.stretchFor('c')).toBe(2)
  }
})

test.each([
  [30_000, 5_000, 12, 0],
  [30_000, 5_000, 14, 5_000],
  [30_000, 5_000, 40, 10_000],
  [30_000, 57_000, 40, 3_000],
  [30_000, 61_000, 40, 0],
  [3_000, 1_000, 40, 1_000],
  [300_000, 57_000, 40, 3_000],
])(
  'with a down period of %i ms, a node that is %i ms old lets %i newcomers go first for %i ms',
  (downMs, ageMs, starts, waitMs) => {
    const { time, load } = setUp(downMs)
    time.ms += ageMs
    for (let n = 0; n < starts; n++) load.observeStart()
    expect(load.untilCalmMs).toBe(waitMs)
  },
)

test('many are starting from the thirteenth start on, until these starts have faded', () => {
  const { time, load } = setUp()
  for (let n = 0; n < 12; n++) load.observeStart()
  expect(load.areManyStarting).toBe(false)
  load.observeStart()
  expect(load.areManyStarting).toBe(true)
  time.ms += 2_000
  expect(load.areManyStarting).toBe(false)
})

test('one peer that is slow again and again does not lengthen the waits for others', () => {
  const { time, load } = setUp()
  for (let n = 0; n < 5; n++) {
    time.ms += 1_000
    load.observe(1_000, 'a')
    load.observe(250, 'b')
  }
  expect([load.stretchFor('a'), load.stretchFor('c')]).toEqual([4, 1])
})

test('the factor can double again after half of probeTimeoutMs', () => {
  const { time, load } = setUp()
  load.observe(60_000)
  time.ms += 499
  load.observe(60_000)
  expect(load.stretch).toBe(2)
  time.ms += 1
  load.observe(60_000)
  expect(load.stretch).toBeCloseTo(4, 2)
})

test('starts count half after ten seconds', () => {
  const { time, load } = setUp()
  for (let n = 0; n < 40; n++) load.observeStart()
  time.ms += 10_000
  expect(load.stretch).toBe(3)
})

test('delays are long from the factor 2 on, and starts are no delays', () => {
  const { load } = setUp()
  for (let n = 0; n < 40; n++) load.observeStart()
  load.observe(499)
  expect(load.hasLongDelays).toBe(false)
  load.observe(500)
  expect(load.hasLongDelays).toBe(true)
})

test('a new node does not know its cluster', () => {
  expect(setUp().load.knowsCluster).toBe(false)
})
