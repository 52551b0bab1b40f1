import { expect, test } from 'vitest'
import { createFetch } from '../../../src/calls/http/index.ts'
import * as testing from '../../../src/testing/index.ts'
import type { FAULTS } from './faults.ts'
import { drawFleet, type Fleet } from './fleet.ts'
import { complaintsAbout, hasRoom, isClearlyWorse } from './judge.ts'
import { play } from './play.ts'

const code = { ...testing, createFetch }

const sharesOf = async (fleet: Fleet) => ({
  plain: await play(code, fleet, false, 1),
  safe: await play(code, fleet, undefined, 1),
})

const fleetWith = (names: (keyof typeof FAULTS)[], fields: Partial<Fleet>, extent = {}): Fleet => ({
  ...{ seed: 1, old: 3, fresh: 0, load: 0.5, balance: undefined, callers: 1, sheds: false, ...fields },
  faults: names.map((name) => ({ name, share: 0.3, server: 0, status: 500, ms: 5_000, ...extent })),
})

const drawn = Array.from({ length: 40 }, (_, at) => drawFleet(at + 1)).filter(hasRoom)

test.each([
  ...drawn.map((fleet): [string, Fleet] => [`the fleet ${fleet.seed}`, fleet]),
  ['a busy fleet with a flaky server', fleetWith(['a server is flaky'], { load: 0.75 }, { share: 0.2 })],
  ['a fleet that needs its flaky server', fleetWith(['a server is flaky'], { load: 0.9 }, { share: 0.2 })],
  ['a flaky server of the old version', fleetWith(['a server is flaky'], { old: 4, fresh: 2, load: 0.3 })],
  [
    'an old version that answers 404, when a new server fails',
    fleetWith(
      ['a server fails all calls', 'the old version answers 404'],
      { fresh: 3, load: 0.3 },
      { server: 5, status: 503 },
    ),
  ],
  [
    'a busy fleet whose client reports only errors',
    fleetWith(['the client reports only errors'], { old: 4, load: 0.85, sheds: true }),
  ],
])('safeRollouts does not make %s clearly worse', async (_, fleet) => {
  expect(complaintsAbout(fleet, await sharesOf(fleet), undefined)).toEqual([])
})

test.each(['a release fails all calls', 'a release hangs', 'a route of the release fails'] as const)(
  'safeRollouts makes a fleet clearly better in which %s',
  async (name) => {
    const { plain, safe } = await sharesOf(fleetWith([name], { fresh: 3 }))
    expect(isClearlyWorse(plain, safe)).toBe(true)
  },
)

test.each<[string, Fleet]>([
  ['one server is flaky', fleetWith(['a server is flaky'], { old: 4, load: 0.4 })],
  [
    'sticky users load pages, and a route fails on one server',
    fleetWith(
      ['users make several calls for a page', 'a route fails on one server'],
      { old: 4, load: 0.4, balance: 'hash' },
      { status: 503 },
    ),
  ],
])('with safeRollouts, under 2 %% of the calls fail if %s', async (_, fleet) => {
  const { plain, safe } = await sharesOf(fleet)
  expect(plain).toBeGreaterThan(0.05)
  expect(safe).toBeLessThan(0.02)
})

test.each([true, false])(
  'servers fail no call at half of their capacity, and many above it (sheds: %s)',
  async (sheds) => {
    const shareAt = (load: number) => play(code, fleetWith([], { load, sheds }), false, 1)
    expect(await shareAt(0.5)).toBeLessThan(0.001)
    expect(await shareAt(1.3)).toBeGreaterThan(0.2)
  },
)

test.each([
  ['equal shares', fleetWith([], {}), [0.1, 0.1], [0.1, 0.1], 0],
  ['less than half as many again', fleetWith([], {}), [0.1, 0.14], [0.1, 0.1], 0],
  ['less than 2 % more', fleetWith([], {}), [0, 0.019], [0, 0], 0],
  ['a worse option', fleetWith([], {}), [0.1, 0.16], [0.1, 0.16], 1],
  ['a better release', fleetWith([], {}), [0.2, 0.2], [0.1, 0.1], 2],
  ['a better release with a flaky server', fleetWith(['a server is flaky'], {}), [0.1, 0.1], [0.1, 0], 1],
  ['a fleet that is too full', fleetWith(['a server hangs'], { load: 0.7 }), [0.1, 0.9], [0.1, 0.1], 0],
  [
    'learning of a broken old version',
    fleetWith(['the old version fails'], { fresh: 2 }),
    [0, 0.025],
    [0, 0.025],
    0,
  ],
  ['never learning of it', fleetWith(['the old version fails'], { fresh: 2 }), [0, 0.04], [0, 0.04], 1],
])('the complaints about %s', (_, fleet, now, released, count) => {
  const shares = ([plain, safe]: number[]) => ({ plain, safe })
  expect(complaintsAbout(fleet, shares(now), shares(released))).toHaveLength(count)
})
