import { describe, expect, test } from 'vitest'
import { play } from './play.ts'
import { STORIES } from './stories.ts'

describe.each([33, 1_000])('with a call every %i ms', (gapMs) => {
  test.each([
    ['one route fails', 30, 51, 1, {}],
    ['one route fails on the first new instance', 20, 34, 1, {}],
    ['one route fails, and users leave', 30, 51, 1, {}],
    ['a database is back after 35 s', 0, 17, 0, {}],
    ['a database is back after 80 s of 503', 0, 11, 0, { safeRollouts: false }],
    ['a database is back during a rollout', 0, 34, 0, {}],
    ['a bad user', 0, 40, 0, {}],
    ['a bad user', 0, 50, 0, { balance: 'hash' }],
    ['a bad user sends bursts', 0, 26, 0, {}],
    ['a bad user sends bursts', 0, 50, 0, { balance: 'hash' }],
    ['a bad user during a rollout', 0, 60, 0, {}],
    ['a bad user during a rollout', 0, 75, 0, { balance: 'hash' }],
    ['error pages are not read', 30, 50, 1, {}],
    ['a release hangs', 170, 52, 1, {}],
    ['a bad user sends bursts during a rollout', 0, 55, 0, {}],
    ['a release hangs, and the client gives up', 40, 50, 1, {}],
    ['test calls are cancelled', 40, 35, 1, {}],
    ['a release fails all calls', 30, 50, 1, {}],
    ['four of six are broken', 60, 50, 0, {}],
    ['one new instance is broken', 15, 25, 0, {}],
    ['one fails half, and one all', 80, 26, 0, {}],
    ['long polls, and users leave', 0, 52, 0, {}],
    ['a good release, and 2 % fail', 20, 20, 0, {}],
    ['a good release, and 10 % fail', 75, 20, 0, {}],
    ['one route fails', 30, 100, 1, { balance: 'first' }],
    ['a release stays broken after an outage', 30, 50, 1, {}],
    ['a release stays broken after an outage', 40, 70, 1, { balance: 'hash' }],
    ['a broken release, and a bad user', 40, 52, 1, {}],
    ['a broken host, and a bad user', 25, 40, 0, {}],
    ['a broken release, and the old one fails half', 350, 100, 1, {}],
    ['a broken release, and only errors are reported', 120, 100, 1, {}],
    ['the old version is broken, and users leave', 8, 35, 0, {}],
    ['the old version answers 404, and 12 % fail', 85, 30, 0, {}],
    ['the old version hangs, and 12 % fail', 85, 30, 0, {}],
    ['the old version hangs, and 12 % fail', 85, 45, 0, { balance: 'hash', versions: 'highest', seed: 3 }],
    ['a route hangs on all versions', 130, 52, 0, {}],
    ['a route hangs on all versions', 140, 52, 0, { seed: 2 }],
    ['a route hangs on all versions', 140, 52, 0, { seed: 3 }],
    ['a route of the release hangs', 90, 52, 1, {}],
    ['a release fails where the answer is 404', 500, 52, 1, {}],
    ['the biggest tenant fails everywhere, and then on the release', 25, 90, 0, { balance: 'hash' }],
    ['a short outage, and the old version hangs', 13, 35, 0, { balance: 'hash', versions: 'highest' }],
    ['a release hangs on nearly all calls', 600, 100, 1, { safeRollouts: false }],
    ['a release hangs on most calls', 450, 100, 1, { safeRollouts: false }],
    ['all instances stall for 2 s', 61, 52, 0, {}],
    ['one old instance is left, and 12 % fail', 85, 12, 0, {}],
  ] as const)(
    '%s: at most %i fail, the load stays within %i, and %i warn (%j)',
    async (name, failed, load, warnings, setup) => {
      const figures = await play(STORIES[name], {
        safeRollouts: true,
        balance: 'weighted',
        gapMs,
        seed: 1,
        ...setup,
      })
      expect(figures.failed).toBeLessThanOrEqual(failed)
      expect(figures.load).toBeLessThanOrEqual(load)
      expect(figures.warnings).toBe(warnings)
    },
  )
})

test('a hash key that only the new version fails moves to the old one', async () => {
  const setup = { safeRollouts: true, balance: 'hash', gapMs: 33, seed: 1 } as const
  const { failed } = await play(STORIES['a release fails the biggest tenant'], setup)
  expect(failed).toBeLessThanOrEqual(50)
})
