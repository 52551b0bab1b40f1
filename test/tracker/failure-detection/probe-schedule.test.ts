import { expect, test } from 'vitest'
import { NO_LOAD } from '../../../src/base/time/load.ts'
import { VirtualClock } from '../../../src/testing/index.ts'
import { ProbeSchedule, type Scheduled } from '../../../src/tracker/failure-detection/probe-schedule.ts'
import type { Watchers } from '../../../src/tracker/failure-detection/watchers.ts'
import type { ResolvedTrackerOptions } from '../../../src/tracker/options.ts'

interface Case extends Partial<Scheduled> {
  /** The neighbour watches this node. */
  readonly isChosen?: boolean
  readonly isTold?: boolean
  /** The period in which it has asked to be watched. */
  readonly askedMs?: number
  readonly stretch?: number
  readonly exchangeMs?: number
  /** It is heard every 100 ms until then. */
  readonly heardUntil?: number
  readonly tickAt?: number
}

/** When a neighbour that was heard at 0 is first probed. The period is 1 s, and chance picks the middle. */
async function probedAt(given: Case): Promise<number> {
  const { isChosen, isTold = true, askedMs = Infinity, stretch = 1, exchangeMs = 60_000, tickAt } = given
  const clock = new VirtualClock()
  const options = {
    ...{ clock, random: { next: () => 0.5 }, transport: { id: 'self' } },
    ...{ probePeriodMs: 1_000, downPeriodMs: 40_000 },
  } as unknown as ResolvedTrackerOptions
  const load = { ...NO_LOAD, stretch, stretchFor: () => stretch }
  const within = (fromMs: number, toMs: number, callback: () => void) =>
    tickAt !== undefined && fromMs <= tickAt && tickAt <= toMs ? clock.setTimer(callback, tickAt) : undefined
  let at = NaN
  const ports = { load, ticks: { within }, exchangeMs: () => exchangeMs }
  const schedule = new ProbeSchedule(options, ports, () => (at = clock.now()))
  const watchers: Partial<Watchers> = { chosen: isChosen ? 'peer' : 'other', isTold, periodOf: () => askedMs }
  Object.assign(schedule, { watchers })
  const neighbour = {
    heardAt: 0,
    toldAt: 0,
    failures: 0,
    isHinted: false,
    timer: undefined,
    staleAt: 0,
    ...given,
  }
  for (let ms = 100; ms <= (given.heardUntil ?? 0); ms += 100)
    clock.setTimer(() => (neighbour.heardAt = ms), ms)
  schedule.plan('peer', neighbour)
  await clock.advance(100_000)
  return Math.round(at)
}

test.for<[string, Case, number]>([
  ['any neighbour, within a quarter of the down period', {}, 8_000],
  ['one that has not answered, within a period', { failures: 1 }, 800],
  ['one that has not answered another node', { isHinted: true }, 800],
  ['the watcher, as late as possible', { isChosen: true }, 900],
  ['one that asked to be watched, after its own probe is due', { askedMs: 1_000 }, 950],
  ['one that asked for a longer period', { askedMs: 2_000 }, 1_900],
  ['one of two that watch each other, by chance', { isChosen: true, askedMs: 1_000 }, 800],
  ['the watcher under load, later', { isChosen: true, stretch: 3 }, 2_700],
  ['but not later than any neighbour', { failures: 1, stretch: 20 }, 8_000],
  ['the watcher that is heard, only after it is silent', { isChosen: true, heardUntil: 3_000 }, 3_900],
  ['a new watcher, although it is heard', { isChosen: true, isTold: false, heardUntil: 3_000 }, 900],
  ['the watcher under load, although it is heard', { isChosen: true, stretch: 2, heardUntil: 3_000 }, 1_800],
  ['no other one that is heard under load', { stretch: 2, heardUntil: 9_000 }, 16_000],
  ['one that is heard, when the link must carry a ping', { exchangeMs: 5_000, heardUntil: 9_000 }, 4_000],
  ['the watcher with a tick, if one fits', { isChosen: true, tickAt: 750 }, 750],
  ['never with a tick before the probe of the neighbour', { askedMs: 1_000, tickAt: 750 }, 950],
])('it probes %s', async ([, given, expected]) => {
  expect(await probedAt(given)).toBe(expected)
})
