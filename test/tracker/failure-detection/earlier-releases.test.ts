import { describe, expect, test, vi } from 'vitest'
import { Ticker } from '../../../src/base/time/ticker.ts'
import { EarlierReleases } from '../../../src/tracker/failure-detection/earlier-releases/index.ts'
import { RepairQueue } from '../../../src/tracker/gossip/repair-queue.ts'
import { REVISION } from '../../../src/tracker/membership/node-entry.ts'
import { decodeGossip, type Hint } from '../../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../../src/wire/limits.ts'
import { DOWN, DOWN_MS, largeCluster, names } from './parts.ts'

const ALARM_MS = (2 / 5) * DOWN_MS
/** The longest random wait before a roll call. */
const WAIT_MS = DOWN_MS / 16
const ROLL_CALL = { node: 'n9', incarnation: 2, rollCall: true, silentMs: 1_000 }
const report = (node: string) => ({ node, incarnation: 1, rollCall: false, silentMs: 3_000 })

/** This node has the neighbours `n0` to `n3`. `join` brings up the node `old`, which runs an earlier release. */
function setUp() {
  const world = largeCluster(12, names(4))
  const { clock, options, membership, members, peers } = world
  const set: typeof world.set = (node, fields) => world.set(node, { downPeriodMs: DOWN_MS, ...fields })
  for (const node of members.keys()) set(node)
  const facts = new Map<string, { revision: number; library: string }>()
  const ages = { livedAt: () => -Infinity }
  Object.assign(membership, { ages })
  const known = {
    membership,
    directory: { factsOf: (node: string) => facts.get(node) ?? { revision: REVISION, library: '0.8.0' } },
  }
  const sent: Hint[] = []
  const beats: number[] = []
  const done: string[] = []
  const broadcaster = {
    hasRareHeartbeats: true,
    heartbeatAt: -Infinity,
    send: (bytes: Uint8Array) => Promise.resolve(sent.push(decodeGossip(bytes, WIRE_LIMITS) as Hint)),
    beatAtRandomWithin: (ms: number) => beats.push((broadcaster.heartbeatAt = clock.now() + ms)),
  }
  const load = { ...world.load, hasDelays: false }
  const untold: string[] = []
  const ticker = new Ticker(clock, options.broadcastPeriodMs, () => earlier.tick())
  const earlier = new EarlierReleases(options, known as never, {
    ticker,
    load: load as never,
    broadcaster: broadcaster as never,
    queue: new RepairQueue(options),
    lists: {
      of: (node: string) => (peers.includes(node) ? [] : undefined),
      untold: () => untold.splice(0),
    } as never,
    requestBeats: () => done.push('request beats'),
    begun: () => {},
    ping: (peer) => Promise.resolve(done.push(`ping ${peer}`)),
  })
  ticker.start(options.broadcastPeriodMs)
  for (const peer of peers) earlier.connected(peer)

  const join = (revision = 1, node = 'old') => {
    facts.set(node, { revision, library: '0.7.0' })
    set(node, { heardAt: clock.now() })
    earlier.changed(node, 'up')
  }
  const takeDown = (node: string) => {
    set(node, DOWN)
    earlier.changed(node, 'down')
  }
  /** Lets time pass, in which all nodes but the silent ones are heard. Returns the hints that were sent. */
  const after = async (ms: number, ...silent: string[]) => {
    for (let leftMs = ms; leftMs > 0; leftMs -= 500) {
      await clock.advance(Math.min(500, leftMs))
      for (const [node, member] of members) {
        if (silent.includes(node) || member.status !== 'up') continue
        set(node, { ...member, lastBeat: { ...member.lastBeat, heardAt: clock.now() } })
        earlier.alarms.heard(node)
      }
    }
    return sent.splice(0)
  }
  return {
    ...world,
    ...{ earlier, set, ages, facts, broadcaster, load, untold, beats, done, join, takeDown, after },
    presumedUntil: (node: string) => earlier.presumedUntil(members.get(node)),
    isReported: (node: string) => earlier.isReported(members.get(node)),
  }
}

const CALLED = [expect.objectContaining({ node: 'a', rollCall: true })]

test('without a node of an earlier release, a silence causes no roll call, and a report no deadline', async () => {
  const { earlier, after, presumedUntil, isReported } = setUp()
  earlier.changed('n5', 'up')
  earlier.changed('n1', 'restarted')
  earlier.hinted(report('n0'))
  expect(await after(DOWN_MS, 'n0')).toEqual([])
  expect([earlier.mayHide('n0'), presumedUntil('n0'), isReported('n0')]).toEqual([false, -Infinity, false])
})

test('all nodes are presumed to live until the last earlier one has gone, and ages count a down period later', async () => {
  const { earlier, join, takeDown, after, presumedUntil } = setUp()
  join()
  join(1, 'second')
  takeDown('second')
  await after(2 * DOWN_MS)
  expect([earlier.mayHide(), presumedUntil('n5')]).toEqual([true, Infinity])
  takeDown('old')
  await after(DOWN_MS)
  expect([earlier.mayHide(), presumedUntil('n5')]).toEqual([true, 2 * DOWN_MS])
  await after(1_500)
  expect([earlier.mayHide(), earlier.mayHide('n5'), earlier.mayHide('old')]).toEqual([false, false, true])
})

test.each([
  ['0.3.0', true],
  ['0.4.0', false],
  ['10.1.0', false],
])('whether a node of %s may ignore a challenge: %s', (library, expected) => {
  const { earlier, facts } = setUp()
  facts.set('old', { revision: 0, library })
  expect(earlier.mayIgnoreChallenges('old')).toBe(expected)
})

describe('when the first earlier node comes up, a silence of 5 s', () => {
  async function joined() {
    const world = setUp()
    world.ages.livedAt = () => 0
    await world.after(5_000, 'n5')
    world.join()
    return world
  }

  test('goes on, and leads to one roll call, but never counts as a report', async () => {
    const { after, presumedUntil, isReported } = await joined()
    expect([presumedUntil('n5'), await after(3_500, 'n5')]).toEqual([0, []])
    const [call, ...others] = await after(500 + WAIT_MS, 'n5')
    expect([call, ...others]).toEqual(CALLED)
    expect(call?.silentMs).toBeGreaterThanOrEqual(9_000)
    expect([await after(DOWN_MS, 'n5'), isReported('n5')]).toEqual([[], false])
  })

  test('causes no roll call if the node is heard before it is overdue', async () => {
    const { after } = await joined()
    expect([await after(3_000, 'n5'), await after(DOWN_MS)]).toEqual([[], []])
  })

  test.each([
    ['without a report', ['connect'], CALLED],
    ['before a report', ['connect', 'report'], CALLED],
    ['after a report', ['report', 'connect'], []],
  ])('causes a second roll call for a neighbour that connects %s', async (_, steps, sent) => {
    const { earlier, after } = await joined()
    expect(await after(6_000, 'n5')).toEqual(CALLED)
    for (const step of steps) {
      if (step === 'connect') earlier.connected('n6')
      else earlier.hinted(report('n5'))
      await after(500, 'n5')
    }
    expect(await after(DOWN_MS, 'n5')).toEqual(sent)
  })

  test('causes no roll call for a new neighbour before the first one', async () => {
    const { earlier, after } = await joined()
    earlier.connected('n6')
    expect(await after(3_000, 'n5')).toEqual([])
  })
})

test('a later report causes no roll call', async () => {
  const { earlier, join, after } = setUp()
  join()
  await after(DOWN_MS, 'n5')
  earlier.hinted(report('n5'))
  expect(await after(DOWN_MS, 'n5')).toEqual([])
})

describe('a silent link', () => {
  test('causes one roll call after 2/5 of the down period, which tells how long the silence is', async () => {
    const { join, after, presumedUntil } = setUp()
    join()
    await after(3_000)
    expect(await after(ALARM_MS - 500, 'n0', 'n1', 'n5')).toEqual([])
    const [call, ...others] = await after(500 + WAIT_MS, 'n0', 'n1', 'n5')
    expect([call, ...others]).toEqual(CALLED)
    expect(call.silentMs).toBeGreaterThanOrEqual(ALARM_MS)
    expect(call.silentMs).toBeLessThanOrEqual(ALARM_MS + WAIT_MS)
    expect(presumedUntil('n5')).toBeCloseTo(3_000, -1)
    expect(await after(DOWN_MS, 'n0', 'n1', 'n5')).toEqual([])
  })

  test('causes it sooner if the neighbour has a shorter down period', async () => {
    const { earlier, set, join, after } = setUp()
    join()
    set('n0', { downPeriodMs: 5_000 })
    earlier.changed('n0', 'up')
    expect([await after(1_500, 'n0'), await after(1_000, 'n0')]).toEqual([[], CALLED])
  })

  test.each([
    [DOWN_MS / 4 - 500, CALLED],
    [DOWN_MS / 4 + 500, []],
  ])('causes none if another node has called since the link failed: a call after %i ms', async (ms, sent) => {
    const { earlier, join, after } = setUp()
    join()
    await after(ms, 'n0')
    earlier.hinted(ROLL_CALL)
    expect(await after(DOWN_MS, 'n0')).toEqual(sent)
  })

  test('causes none if all nodes beat often', async () => {
    const { counts, join, after } = setUp()
    counts.rare = 0
    join()
    expect(await after(DOWN_MS, 'n0')).toEqual([])
  })

  test.each([
    ['was lost', { isReleased: false, hasLeft: false, others: 3 }, CALLED],
    ['was released', { isReleased: true, hasLeft: false, others: 3 }, []],
    ['has left', { isReleased: false, hasLeft: true, others: 3 }, []],
    ['has left, and may have been a gateway', { isReleased: false, hasLeft: true, others: 2 }, CALLED],
  ])('is closed, and the neighbour %s', async (_, { isReleased, hasLeft, others }, sent) => {
    const { earlier, members, peers, join, after } = setUp()
    join()
    if (hasLeft) members.delete('n0')
    peers.splice(0, peers.length - others)
    earlier.disconnected('n0', isReleased)
    expect(await after(ALARM_MS + WAIT_MS, 'n0')).toEqual(sent)
    expect(earlier.alarms.silenceOf('n0')).toBeUndefined()
  })

  test('causes none after the node has closed', async () => {
    const { earlier, join, after } = setUp()
    join()
    earlier.alarms.close()
    expect(await after(DOWN_MS, 'n0')).toEqual([])
  })
})

test.each([
  ['a neighbour', 'n0', CALLED],
  ['another node', 'n5', []],
])('the restart of %s', async (_, node, sent) => {
  const { earlier, join, after } = setUp()
  join()
  earlier.changed(node, 'restarted')
  expect(await after(500)).toEqual(sent)
})

describe('a hint', () => {
  test.each([
    ['a report', report('n5'), [true, -3_000, Infinity]],
    ['a report about another incarnation', { ...report('n5'), incarnation: 2 }, [false, Infinity, Infinity]],
    ['a late answer', { node: 'n5', incarnation: 1, rollCall: false }, [false, Infinity, Infinity]],
    ['a roll call', ROLL_CALL, [false, -1_000, -1_000]],
  ])('sets deadlines if it is %s', (_, hint, expected) => {
    const { earlier, set, join, presumedUntil, isReported } = setUp()
    join()
    set('n5', { heardAt: -5_000 })
    earlier.hinted(hint)
    expect([isReported('n5'), presumedUntil('n5'), presumedUntil('n6')]).toEqual(expected)
  })

  test('that calls the roll also counts for a node that comes up with an old beat', async () => {
    const { earlier, set, join, after, presumedUntil } = setUp()
    join()
    earlier.hinted(ROLL_CALL)
    await after(DOWN_MS)
    for (const [node, heardAt] of Object.entries({ stale: DOWN_MS / 4 - 1, fresh: DOWN_MS / 4 })) {
      set(node, { heardAt })
      earlier.changed(node, 'up')
    }
    expect([presumedUntil('stale'), presumedUntil('fresh')]).toEqual([DOWN_MS - ALARM_MS, Infinity])
  })

  test('calls the roll only beside a node before 0.6.0, and only if it is a report', () => {
    const { earlier, join } = setUp()
    const calls = () =>
      [report('n5'), { node: 'n5', incarnation: 1 }].map((hint) => earlier.adapt(hint).rollCall)
    join()
    expect(calls()).toEqual([false, false])
    join(0, 'older')
    expect(calls()).toEqual([true, false])
  })

  test('tells the silence of the link, if that is longer', async () => {
    const { earlier, join, after } = setUp()
    await after(5_000, 'n0')
    const silences = () => ['n0', 'n1'].map((node) => earlier.adapt(report(node)).silentMs)
    expect(silences()).toEqual([3_000, 3_000])
    join()
    expect(silences()).toEqual([5_000, 3_000])
  })

  test.each([
    ['a roll call', ROLL_CALL, true, 2],
    ['a report about this node', report('a'), true, 2],
    ['a report about another node', report('n5'), true, 0],
    ['a roll call, if this node beats often', ROLL_CALL, false, 0],
  ])('is answered with beats: %s', async (_, hint, hasRareHeartbeats, count) => {
    const { earlier, broadcaster, beats, join, after } = setUp()
    join()
    broadcaster.hasRareHeartbeats = hasRareHeartbeats
    earlier.hinted(hint)
    earlier.hinted(hint)
    await after(2 * DOWN_MS)
    expect(beats).toEqual([DOWN_MS / 8, 18_000].slice(0, count))
  })
})

describe('a new neighbour', () => {
  test.each([
    ['is repeated for a node that has not answered it', ROLL_CALL, ['n5'], CALLED],
    ['is not repeated if all have answered', ROLL_CALL, [], []],
    ['is not called because of a report', report('n5'), ['n5'], []],
  ])('may have missed the roll call, which %s', async (_, hint, silent, sent) => {
    const { earlier, join, after } = setUp()
    join()
    await after(1_000, 'n5')
    earlier.hinted(hint)
    await after(1_000, ...silent)
    earlier.connected('n6')
    expect(await after(DOWN_MS / 4 - 1_500, ...silent)).toEqual([])
    expect(await after(500 + WAIT_MS, ...silent)).toEqual(sent)
  })

  test('causes no roll call at a slow node', async () => {
    const { earlier, load, join, after } = setUp()
    join()
    await after(1_000, 'n5')
    earlier.hinted(ROLL_CALL)
    load.hasLongDelays = true
    earlier.connected('n6')
    expect(await after(DOWN_MS, 'n5')).toEqual([])
  })

  test('makes this node ask for beats if it was down or called', async () => {
    const { earlier, done, join, takeDown, after } = setUp()
    takeDown('n7')
    earlier.connected('n7')
    join()
    await after(1_000, 'n5')
    earlier.hinted(report('n5'))
    const asks = (node: string) => (earlier.connected(node), done.splice(0).length)
    expect(['n5', 'n6', 'n7', 'stranger'].map(asks)).toEqual([1, 0, 1, 0])
  })
})

describe('after a lost connection', () => {
  const offer = (hasJoined: boolean) => [
    { owner: 'n6', hasJoined: true },
    { owner: 'n1', hasJoined },
  ]

  test.each([
    ['that has joined', true, 1_000, true],
    ['that has not joined', false, 1_000, false],
    ['more than a down period later', true, DOWN_MS + 500, false],
  ])('a node is left out by a peer %s', async (_, hasJoined, ms, expected) => {
    const { earlier, set, join, after, isReported } = setUp()
    join()
    earlier.disconnected('n0', false)
    earlier.connected('n0')
    set('newcomer', { life: { is: 'up', upAt: 0 } })
    await after(ms, 'n5', 'n6', 'newcomer')
    earlier.offered('n1', offer(hasJoined))
    expect(['n5', 'n6', 'newcomer'].map(isReported)).toEqual([expected, false, false])
  })

  test.each([
    [0, -ALARM_MS],
    [1, Infinity],
  ])('all nodes count as called only beside revision 0: revision %i', (revision, since) => {
    const { earlier, join, presumedUntil } = setUp()
    join(revision)
    earlier.disconnected('n0', false)
    expect(presumedUntil('n5')).toBe(since)
  })
})

test.each([
  [1, ['ping old']],
  [2, []],
])(
  'an earlier node gets a changed list of neighbours, unless there is load: stretch %i',
  async (stretch, pings) => {
    const { load, untold, done, join, after } = setUp()
    join()
    load.stretch = stretch
    untold.push('n0', 'old')
    await after(1_500)
    expect(done).toEqual(pings)
  },
)

test.each([
  ['a neighbour', 'n0', {}, [{ node: 'n0', incarnation: 1, rollCall: false, silentMs: 2_000 }]],
  ['no other node', 'n5', {}, []],
  ['nobody under load', 'n0', { hasDelays: true }, []],
  ['nobody without an earlier node', 'n0', { isMixed: false }, []],
])(
  'a node that leaves reports %s',
  async (
    _,
    node,
    { hasDelays = false, isMixed = true }: { hasDelays?: boolean; isMixed?: boolean },
    sent,
  ) => {
    const { earlier, load, join, after } = setUp()
    if (isMixed) join()
    await after(2_000, node)
    load.hasDelays = hasDelays
    await earlier.leaveSilent(node)
    expect(await after(0)).toMatchObject(sent)
  },
)

test.each([
  ['a new link', (earlier: EarlierReleases) => earlier.connected('n5'), 'n5'],
  [
    'a link that was heard again after its alarm',
    (earlier: EarlierReleases) => earlier.alarms.heard('n0'),
    'n0',
  ],
])('the silence of %s causes a roll call', async (_, act, node) => {
  const { earlier, join, after } = setUp()
  join()
  expect(await after(DOWN_MS, 'n0')).toEqual(CALLED)
  act(earlier)
  expect([await after(ALARM_MS - 500, node), await after(500 + WAIT_MS, node)]).toEqual([[], CALLED])
})

test('the restart of a neighbour tells how long its link was silent', async () => {
  const { earlier, join, after } = setUp()
  join()
  await after(4_000, 'n0')
  earlier.changed('n0', 'restarted')
  expect(await after(500)).toMatchObject([{ rollCall: true, silentMs: 4_000 }])
})

test('a roll call that waits is dropped if the node answers meanwhile', async () => {
  const { earlier, join, after } = setUp()
  join()
  await after(1_000, 'n5')
  earlier.hinted(ROLL_CALL)
  earlier.connected('n6')
  expect(await after(DOWN_MS)).toEqual([])
})

test.each([
  ['at once, with an earlier silence', 0, 5_000, -5_000],
  ['after the answers', 10_000, 12_000, -2_000],
])('a second roll call counts %s', async (_, ms, silentMs, since) => {
  const { earlier, join, after, presumedUntil } = setUp()
  join()
  earlier.hinted({ ...ROLL_CALL, silentMs: ms === 0 ? 1_000 : 5_000 })
  await after(ms)
  earlier.hinted({ ...ROLL_CALL, silentMs })
  expect(presumedUntil('n5')).toBe(since)
})

test('a silence that is suspicious when the first earlier node comes up counts as a report, with its own start', async () => {
  const { ages, join, after, presumedUntil, isReported } = setUp()
  ages.livedAt = () => 0
  await after(2_000)
  await after(20_000, 'n5')
  join()
  expect([presumedUntil('n5'), isReported('n5'), isReported('n6')]).toEqual([2_000, true, false])
})

test('a second earlier node calls nobody', async () => {
  const { ages, join, after } = setUp()
  ages.livedAt = () => 0
  join()
  await after(DOWN_MS + 1_500)
  await after(DOWN_MS, 'n5')
  join(1, 'second')
  expect(await after(DOWN_MS, 'n5')).toEqual([])
})

test('deadlines are computed anew whenever the presumptions change', async () => {
  const { earlier, membership, join, takeDown, after } = setUp()
  const reconsider = vi.fn()
  Object.assign(membership, { reconsider })
  const acts: (() => unknown)[] = [
    join,
    () => earlier.hinted(report('n5')),
    () => takeDown('old'),
    () => after(2 * DOWN_MS),
  ]
  for (const act of acts) {
    reconsider.mockClear()
    await act()
    expect(reconsider).toHaveBeenCalled()
  }
})
