import { expect, test } from 'vitest'
import { KeyTimes } from '../../src/presence/status/key-times.ts'
import { RecentChanges } from '../../src/presence/status/recent-changes.ts'

const ADA = { topic: 'room', key: 'ada', node: 'b' }

/** Ada came at 10 s. Her node was last heard 5 s ago. */
function setUp() {
  const world = { now: 10_000, isBehind: false }
  const times = new KeyTimes({
    tracker: { silenceOf: () => 5_000 },
    clock: { wallNow: () => world.now },
    knowledge: { has: () => !world.isBehind },
    options: { broadcastPeriodMs: 1_500 },
  } as never)
  times.came(ADA)
  world.now = 100_000
  const leave = (reason?: string) => {
    times.apply({ node: 'b', joins: [], leaves: [ADA], reason })
    return times.leftAt(ADA)
  }
  return { times, world, leave }
}

test.each([
  [undefined, 100_000],
  ['refused', 100_000],
  ['silent', 95_000],
])('a leave with the reason %s counts from %i', (reason, at) => {
  expect(setUp().leave(reason)).toBe(at)
})

test('a leave that arrives after a pause counts from the last tick before it', () => {
  const { times, world, leave } = setUp()
  times.tick()
  world.now += 60_000
  world.isBehind = true
  times.tick()
  expect(leave()).toBe(100_000)
})

test('a forgotten key has no times of its own', () => {
  const { times } = setUp()
  expect(times.cameAt(ADA)).toBe(10_000)
  times.forget(ADA)
  expect([times.cameAt(ADA), times.leftAt(ADA)]).toEqual([100_000, 100_000])
})

test.each([
  ['has no time', undefined, 50_000, 50_000],
  ['has no time, and none is known', undefined, undefined, 100_000],
  ['tells of an unknown leave', 40_000, undefined, 40_000],
  ['is at most a beat later', 51_500, 50_000, 50_000],
  ['is more than a beat later', 51_501, 50_000, 51_501],
  ['lies in the future', 200_000, undefined, 100_000],
])('the time of a leave after a reminder that %s', (_, told, known, at) => {
  expect(setUp().times.remindedAt(told, known)).toBe(at)
})

test.each([
  [false, false, 20],
  [false, true, 10],
  [true, false, 10],
  [true, true, 10],
])(
  'an earlier time replaces a later one, except between two leaves (online: %s, then %s)',
  (first, second, since) => {
    const recent = new RecentChanges()
    recent.note({ entry: ADA, online: first, since: 20 }, 0)
    expect(recent.note({ entry: ADA, online: second, since: 10 }, 0).since).toBe(since)
  },
)
