import { describe, expect, test } from 'vitest'
import { excessOf, fullestReplica, holdingsOf, isFlood, noSize } from '../../src/core/capacity.ts'
import type { Demand, Peers, Size } from '../../src/core/capacity.ts'

const ROOM = { all: 4_000, share: 1_000 }
const MIB = 1024 * 1024

const size = (some: Partial<Size>): Size => ({ ...noSize(), ...some })
const owner = (application: number, more: Partial<Demand> = {}): Demand => ({
  size: size({ application }),
  status: 'living',
  isStranger: false,
  entries: 'held',
  ...more,
})

/** The most bytes that are allowed. */
function most(isAllowed: (bytes: number) => boolean): number {
  let bytes = 0
  for (let step = 64 * MIB; step >= 1; step /= 2) if (isAllowed(bytes + step)) bytes += step
  return bytes
}

describe('holdingsOf', () => {
  const services = (service: number, isStranger: boolean) => owner(0, { size: size({ service }), isStranger })

  test.each([
    ['a share', {}, {}, [], 1_000],
    ['1.25 limits', {}, { application: 4_500 }, [], 500],
    ['the same if they are missing', { entries: 'missing' }, { application: 4_500 }, [], 500],
    ['1.4 limits with all services', {}, { service: 2_000 }, [services(3_000, false)], 600],
    ['the same with few services of strangers', {}, { service: 4_000 }, [services(900, true)], 700],
    ['the same with 0.4 limits for all strangers', {}, { service: 3_500 }, [services(9_000, true)], 500],
    [
      'one limit with all services if it is down',
      { status: 'silent' },
      { application: 3_000, service: 800 },
      [],
      200,
    ],
  ] as const)('entries of an owner fit into %s', (_, more, taken, others, bytes) => {
    const isWhole = (demand: Demand) =>
      holdingsOf([demand, ...others], ROOM, size(taken)).get(demand) === 'whole'
    expect(most((each) => isWhole(owner(each, more)))).toBe(bytes)
  })

  test('C3: the order in which owners get room', () => {
    const owners = [
      owner(8),
      owner(9),
      owner(7, { entries: 'arrived' }),
      owner(6, { isStranger: true }),
      owner(5, { entries: 'missing' }),
      owner(4, { status: 'silent' }),
      owner(3, { status: 'dead' }),
    ]
    for (const given of [owners, owners.toReversed()])
      expect([...holdingsOf(given, ROOM).keys()]).toEqual(owners)
  })

  test('only entries that stay take room, and an owner without any is always whole', () => {
    const owners = [owner(600), owner(700), owner(300, { isStranger: true }), owner(0, { status: 'dead' })]
    const holdings = holdingsOf(owners, ROOM, size({ application: 4_100 }))
    expect([...holdings.values()]).toEqual(['whole', 'services', 'whole', 'whole'])
  })
})

test.each([
  ['service', false, 0, 0, ROOM, 1_250],
  ['service', false, 0, 5_000, ROOM, 600],
  ['service', true, 0, 5_000, ROOM, 400],
  ['service', false, 2_000, 0, ROOM, 2_000],
  ['library', false, 0, 0, ROOM, 2.5 * MIB],
  ['library', false, 0, 0, { all: 64 * MIB, share: 16 * MIB }, 5 * MIB],
] as const)(
  'a flood of %s entries: stranger %s, %i bytes before, %i of others',
  (kind, isStranger, before, others, room, bytes) => {
    const floods = (each: number) =>
      isFlood(
        owner(0, { size: size({ [kind]: each }), isStranger }),
        size({ [kind]: before }),
        room,
        size({ [kind]: others }),
      )
    expect(most((each) => !floods(each))).toBe(bytes)
  },
)

const peers = (all: Partial<Size>, kept = all, smallest = 0): Peers => ({
  size: size(all),
  kept: size(kept),
  smallest,
})

test.each([
  ['library', { library: MIB }, peers({}), MIB, 'own_bytes'],
  ['application', { application: 100, service: 200 }, peers({}), 700, 'own_bytes'],
  ['application', { application: 100 }, peers({ application: 3_000, service: 500 }), 400, 'replica_bytes'],
  ['application', {}, peers({}, { service: 5_000 }), 300, 'replica_bytes'],
  ['service', { application: 100, service: 200 }, peers({}), 825, 'own_bytes'],
  ['service', { application: 2_000 }, peers({}), 125, 'own_bytes'],
  [
    'service',
    { application: 100, service: 200 },
    peers({ application: 4_000, service: 500 }),
    500,
    'replica_bytes',
  ],
  ['service', {}, peers({ application: 9_000 }), 300, 'replica_bytes'],
] as const)('C4: the %s entries that an owner of %j may add, case %#', (kind, own, others, bytes, limit) => {
  const excess = (more: number) => excessOf(size(own), kind, more, others, ROOM)
  expect([excess(bytes), excess(bytes + 1)]).toEqual([undefined, limit])
})

test('the fullest replica lacks only the smallest owner, and at most a quarter of the limit', () => {
  const fullest = (own: number, smallest: number) =>
    fullestReplica(own, peers({ application: 3_000 }, {}, smallest), ROOM)
  expect([fullest(100, 300), fullest(300, 100), fullest(1_500, 1_500)]).toEqual([3_000, 3_200, 3_500])
})
