import { describe, expect, test } from 'vitest'
import { NeighbourLists } from '../../../src/tracker/failure-detection/neighbour-lists.ts'
import { Witnesses } from '../../../src/tracker/failure-detection/witnesses.ts'
import { tagOf } from '../../../src/wire/probe-message.ts'
import { DOWN, DOWN_MS, largeCluster, names } from './parts.ts'

const STEP_MS = DOWN_MS / 8
const ALARM_MS = 12_000

/** The neighbour `n0` has been silent for 12 s. Its other neighbours are this node's neighbour `n1`, and `n2`. */
async function setUp(list = { tags: ['a', 'n1', 'n2'].map(tagOf), more: false }) {
  const world = largeCluster(40, ['n0', 'n1'])
  const { clock } = world
  const calls: string[] = []
  const reporters: Record<string, string[]> = {}
  const state = {
    isCalledByReports: false,
    isStranded: false,
    isReported: false,
    isHealing: false,
    reported: 0,
    silentSince: undefined as number | undefined,
    linkHeardAt: 0,
    hintAt: -Infinity,
  }
  const lists = new NeighbourLists(world.transport)
  lists.receive('n0', list)
  const witnesses = new Witnesses(world.options, world.membership, {
    lists,
    load: world.load as never,
    alarms: {
      periodOf: () => DOWN_MS,
      silenceOf: (peer) => (peer === 'n0' ? clock.now() - state.linkHeardAt : undefined),
    },
    hints: {
      suspected: (peer, since) => void calls.push(`suspect ${peer} unless since ${since}`),
      report: (peer, heardAt, isNeeded, delayMs = 50) =>
        void clock.setTimer(() => isNeeded() && calls.push(`report ${peer} heard ${heardAt}`), delayMs),
      reportersOf: (node) => reporters[node] ?? [],
      silentSince: () => state.silentSince,
      lastAt: () => state.hintAt,
    },
    rollCall: {
      get isCalledByReports() {
        return state.isCalledByReports
      },
      callSoon: (_, heardAt, failedAt) => void calls.push(`roll ${heardAt} to ${failedAt}`),
      request: () => void calls.push('request'),
      expect: () => void calls.push('expect all'),
    },
    broadcaster: { floodBeatWithin: () => void calls.push('beat') },
    expect: (peer, silentMs) => void calls.push(`expect ${peer} ${silentMs}`),
    isReported: () => state.isReported,
    isStranded: () => state.isStranded,
    isHealing: () => state.isHealing,
    countReported: () => state.reported,
    hangUp: (peer) => void calls.push(`hang up ${peer}`),
  })
  await clock.advance(ALARM_MS)
  const hasCalledAfter = async (ms: number) => {
    await clock.advance(ms)
    return calls.some((call) => call.startsWith('roll'))
  }
  return { ...world, witnesses, lists, calls, reporters, state, hasCalledAfter }
}
type World = Awaited<ReturnType<typeof setUp>>

describe('the alarm', () => {
  test('reports the node, and calls the roll if one of its neighbours stays silent', async () => {
    const { witnesses, calls, hasCalledAfter } = await setUp()
    witnesses.alarm('n0', 0)
    expect([await hasCalledAfter(STEP_MS - 1), await hasCalledAfter(1)]).toEqual([false, true])
    expect(calls).toEqual(['expect n0 12000', 'report n0 heard 0', 'roll 0 to 7500'])
  })

  test.each<[string, (world: World) => unknown]>([
    ['that neighbour reports', ({ reporters }) => (reporters['n0'] = ['n2'])],
    ['that neighbour is reported', ({ reporters }) => (reporters['n2'] = ['n9'])],
    ['that neighbour is heard', ({ set }) => set('n2', { heardAt: ALARM_MS })],
    ['that neighbour is down', ({ set }) => set('n2', DOWN)],
    ['the node answers', ({ set }) => set('n0', { heardAt: ALARM_MS + 1 })],
    ['the node leaves', ({ members }) => members.delete('n0')],
    ['its link is heard', ({ state }) => (state.linkHeardAt = ALARM_MS + 1)],
    ['this node closes', ({ witnesses }) => witnesses.close()],
  ])('calls no roll if %s', async (_, change) => {
    const world = await setUp()
    world.witnesses.alarm('n0', 0)
    change(world)
    expect(await world.hasCalledAfter(DOWN_MS)).toBe(false)
  })

  test.each([
    [0, []],
    [undefined, ['report n0 heard 0']],
  ])('repeats its own report of a death unless a silence was reported: %s', async (silentSince, reports) => {
    const { witnesses, reporters, state, clock, calls } = await setUp()
    reporters['n0'] = ['a']
    state.silentSince = silentSince
    witnesses.alarm('n0', 0)
    await clock.advance(0)
    expect(calls.slice(1)).toEqual(reports)
  })

  test.each([
    ['8 nodes are reported', 8, 0, 1],
    ['9 nodes are reported', 9, 0, 0],
    ['9 nodes are reported, and the report tells almost the same silence', 9, -1_000, 0],
    ['9 nodes are reported, and the report tells a longer silence', 9, -1_001, 1],
    ['9 nodes are reported, but not this one', 9, undefined, 1],
  ])('if %s, the number of its own reports is right', async (_, count, silentSince, reports) => {
    const { witnesses, reporters, state, clock, calls } = await setUp()
    reporters['n0'] = ['n1']
    Object.assign(state, { silentSince, reported: count })
    witnesses.alarm('n0', 0)
    await clock.advance(0)
    expect(calls.filter((call) => call.startsWith('report'))).toHaveLength(reports)
  })

  test.each<[string, (world: World) => unknown, string]>([
    [
      'a node before 0.6.0 is up',
      ({ state }) => (state.isCalledByReports = true),
      'suspect n0 unless since 8250',
    ],
    [
      'the node is down in a small cluster',
      ({ state, set }) => [set('n0', DOWN), (state.isCalledByReports = true)],
      'roll 0 to 7500',
    ],
    ['no neighbour answers', ({ state }) => (state.isStranded = true), 'roll 0 to 7500'],
    ['the node has left', ({ members }) => members.delete('n0'), 'roll 0 to 7500'],
  ])('calls the roll at once if %s', async (_, change, call) => {
    const world = await setUp()
    change(world)
    world.witnesses.alarm('n0', 0)
    await world.clock.advance(DOWN_MS)
    expect(world.calls).toEqual(['expect n0 12000', 'expect all', call])
  })

  test('in a split, calls the roll at once, and sends a report that is no further call', async () => {
    const { witnesses, counts, clock, calls } = await setUp()
    counts.searched = 9
    witnesses.alarm('n0', 0)
    await clock.advance(DOWN_MS)
    expect(calls).toEqual(['expect n0 12000', 'expect all', 'roll 0 to 7500', 'report n0 heard 0'])
  })

  test.each<[string, (world: World) => unknown, number]>([
    ['under load', ({ load, clock }) => (load.longDelayAt = clock.now()), 4],
    ['after load that ended before the silence', ({ load }) => (load.longDelayAt = -DOWN_MS), 1],
    ['for a node with a longer period', ({ set }) => set('n0', { downPeriodMs: 3 * DOWN_MS }), 3],
    [
      'while other reports arrive',
      ({ clock, witnesses }) => clock.setTimer(() => witnesses.reported('n9'), 0.6 * STEP_MS),
      2,
    ],
    [
      'for a hub that has not listed this node',
      ({ lists }) => lists.receive('n0', { tags: [], more: true }),
      3,
    ],
    ['not for a hub that has', ({ lists }) => lists.receive('n0', { tags: [tagOf('a')], more: true }), 1],
    ['not for a node without a list', ({ lists }) => lists.forget('n0'), 1],
  ])('waits longer %s', async (_, change, steps) => {
    const world = await setUp()
    change(world)
    world.witnesses.alarm('n0', 0)
    expect([await world.hasCalledAfter(steps * STEP_MS - 1), await world.hasCalledAfter(1)]).toEqual([
      false,
      true,
    ])
    expect(world.calls.includes('report n0 heard 0')).toBe(!world.lists.isLeftToOthers('n0'))
  })
})

test.each<[string, (world: World) => unknown, boolean]>([
  ['after the node has had time to answer', () => {}, true],
  ['not twice', ({ reporters }) => reporters['n0']!.push('a'), false],
  ['not if the node has answered', ({ reporters }) => (reporters['n0'] = []), false],
  ['not if it has just heard the node', ({ state }) => (state.linkHeardAt = ALARM_MS - 999), false],
  ['not under load', ({ load }) => (load.hasLongDelays = true), false],
  ['not if the roll is called anyway', ({ state }) => (state.isCalledByReports = true), false],
  ['not while many nodes are reported', ({ state }) => (state.reported = 9), false],
  ['not without a list', ({ lists }) => lists.forget('n0'), false],
  [
    'not for a hub that has not listed it',
    ({ lists }) => lists.receive('n0', { tags: [], more: true }),
    false,
  ],
])('a witness follows the report of another one %s', async (_, change, follows) => {
  const world = await setUp()
  world.reporters['n0'] = ['n2']
  change(world)
  world.witnesses.reported('n0')
  await world.clock.advance(1_499)
  expect(world.calls).toEqual([])
  await world.clock.advance(1)
  expect(world.calls).toEqual(follows ? ['report n0 heard 0'] : [])
})

test.each<[string, (world: World) => unknown, boolean]>([
  ['it is reported', () => {}, true],
  ['it is down', ({ set, state }) => [set('n0', DOWN), (state.isReported = false)], true],
  ['it is unknown', ({ members }) => members.delete('n0'), false],
  ['it is healthy', ({ state }) => (state.isReported = false), false],
  ['another node was quicker', ({ state }) => (state.hintAt = ALARM_MS), false],
  ['many nodes are down', ({ counts }) => (counts.silent = 9), false],
  ['many nodes are missing', ({ counts }) => (counts.searched = 9), false],
  ['the cluster is small', ({ counts }) => Object.assign(counts, { up: 7, rare: 0 }), false],
])('a node connects again, and %s: the report is repeated', async (_, change, isRepeated) => {
  const world = await setUp()
  world.state.isReported = true
  change(world)
  world.witnesses.tick()
  world.witnesses.connected('n0')
  await world.clock.advance(100)
  expect(world.calls).toEqual(isRepeated ? ['report n0 heard 0'] : [])
})

test.each([true, false])(
  'the neighbours of a restarted node send a beat, and all are heard: %s',
  async (isHeard) => {
    const { witnesses, set, calls, clock } = await setUp()
    witnesses.restarted('n0')
    witnesses.restarted('n0')
    if (isHeard) set('n2', { heardAt: ALARM_MS + 1 })
    await clock.advance(DOWN_MS)
    expect(calls).toEqual(isHeard ? ['beat'] : ['beat', 'roll 12000 to 12000'])
  },
)

test('a node that leaves relies on two other witnesses that are up and stay', async () => {
  const { witnesses, set } = await setUp()
  const stay = (...leaving: string[]) => witnesses.doOthersStay('n0', new Set(leaving))
  expect([stay(), stay('n9'), stay('n2')]).toEqual([true, true, false])
  set('n1', DOWN)
  expect(stay()).toBe(false)
  expect(witnesses.doOthersStay('n9', new Set())).toBe(false)
})

test('a neighbour that stays is abandoned without a witness', async () => {
  const { witnesses, lists, set } = await setUp()
  const isAbandoned = (...leaving: string[]) => witnesses.isAbandoned('n0', new Set(leaving))
  expect([isAbandoned('n1'), isAbandoned('n1', 'n2'), isAbandoned('n0', 'n1', 'n2')]).toEqual([
    false,
    true,
    false,
  ])
  set('n1', DOWN)
  expect(isAbandoned('n2')).toBe(true)
  // Without a list, a hub, down, and unknown.
  lists.receive('n4', { tags: [], more: true })
  for (const node of ['n1', 'stranger']) lists.receive(node, { tags: [], more: false })
  expect(['n3', 'n4', 'n1', 'stranger'].filter((node) => witnesses.isAbandoned(node, new Set()))).toEqual([])
})

test('a cluster has shrunk for a down period after more than a third has gone, also if new nodes come', async () => {
  const { witnesses, counts, clock } = await setUp()
  const hasShrunkAt = (size: number) => {
    Object.assign(counts, { all: size, up: size })
    witnesses.tick()
    return witnesses.hasShrunk
  }
  expect([20, 39, 30, 26, 25].map(hasShrunkAt)).toEqual([false, false, false, false, true])
  await clock.advance(DOWN_MS - 1)
  expect(hasShrunkAt(30)).toBe(true)
  await clock.advance(1)
  expect(hasShrunkAt(25)).toBe(false)
})

test.each([
  [STEP_MS - 1, true],
  [STEP_MS, false],
])('a third of the cluster was replaced %i ms ago, so it counts as shrunk: %s', async (ageMs, hasShrunk) => {
  const { witnesses, set, clock } = await setUp()
  witnesses.tick()
  for (const node of names(14)) set(node, { life: { is: 'up', upAt: clock.now() - ageMs } })
  witnesses.tick()
  expect(witnesses.hasShrunk).toBe(hasShrunk)
})

test('the list of a former neighbour stays until its alarm is over, and the node is down', async () => {
  const { witnesses, lists, set } = await setUp()
  for (const node of ['n5', 'n6', 'stranger']) lists.receive(node, { tags: [], more: false })
  for (const node of ['n0', 'n5']) set(node, DOWN)
  witnesses.tick()
  expect([...lists.peers()]).toEqual(['n0', 'n6'])
})

test.each<[string, (world: World) => unknown, number[]]>([
  ['after three probe time-outs', () => {}, [3_000]],
  ['later under load', ({ load }) => (load.stretch = 2), [6_000]],
  [
    'not if the node answers',
    ({ clock, state }) => clock.setTimer(() => (state.isReported = false), 2_999),
    [],
  ],
  ['not if the node is gone', ({ members }) => members.delete('n0'), []],
])('the report of a node that has left is checked %s', async (_, change, expected) => {
  const world = await setUp()
  world.state.isReported = true
  change(world)
  const checks: number[] = []
  world.witnesses.handedOver('n0', () => checks.push(world.clock.now() - ALARM_MS))
  await world.clock.advance(DOWN_MS)
  expect(checks).toEqual(expected)
})

test('after the restart of a neighbour, a node without load waits only one step before it calls the roll', async () => {
  const world = await setUp()
  world.witnesses.restarted('n0')
  expect([await world.hasCalledAfter(STEP_MS - 1), await world.hasCalledAfter(1)]).toEqual([false, true])
})

describe('in a split', () => {
  test.each([
    [9, 1, ['hang up n0']],
    [8, 1, []],
    [9, 0, []],
  ])('with %i reported nodes, %i ms after the alarm: %j', async (reported, ms, expected) => {
    const { witnesses, state, clock, calls } = await setUp()
    state.reported = reported
    await clock.advance(ms)
    witnesses.tick()
    expect(calls).toEqual(expected)
  })

  test.each([
    [false, ['request']],
    [true, []],
  ])('a reported node that connects is not reported again; healing: %s', async (isHealing, expected) => {
    const { witnesses, state, clock, calls } = await setUp()
    Object.assign(state, { reported: 9, isReported: true, isHealing })
    witnesses.connected('n0')
    await clock.advance(100)
    expect(calls).toEqual(expected)
  })

  test.each([
    [STEP_MS - 1, 0],
    [STEP_MS, 1],
  ])('%i ms after many were down, one that connects gets %i reports', async (ms, reports) => {
    const { witnesses, membership, set, clock, calls } = await setUp()
    set('n0', DOWN)
    Object.assign(membership.counts, { silent: 9 })
    witnesses.tick()
    Object.assign(membership.counts, { silent: 1 })
    await clock.advance(ms)
    witnesses.connected('n0')
    await clock.advance(100)
    expect(calls).toHaveLength(reports)
  })
})
