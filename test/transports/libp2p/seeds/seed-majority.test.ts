import { describe, expect, onTestFinished, test } from 'vitest'
import { VirtualClock } from '../../../../src/testing/virtual-clock.ts'
import {
  MAJORITY,
  NOT_OUTVOTED,
  untilSeedMajority,
  type Reply,
} from '../../../../src/transports/libp2p/seeds/seed-majority.ts'
import type { Place } from '../../../../src/transports/libp2p/seeds/seed-places.ts'

/** `hangs` never answers. Nor does `refused`, which has refused before. */
type Behaviour = Reply | 'member' | 'hangs' | 'refused'

const times = (count: number, reply: Behaviour) => Array.from({ length: count }, () => reply)

/** Starts a count of places that give these replies. A test may change the replies. */
function start(replies: Behaviour[], isLookedUp = () => true, rule = MAJORITY) {
  const [clock, stopped] = [new VirtualClock(), new AbortController()]
  const places = replies.map(
    (_, port) => ({ host: '10.0.0.1', port, routes: [`${port}`] }) as unknown as Place,
  )
  const state = { isAccepted: false, askedAt: [] as number[], reports: [] as number[][], replies, clock }
  const ports = {
    clock,
    firstBatch: 4,
    places: (isUrgent: boolean) => (isUrgent || isLookedUp() ? places : undefined),
    memberAddresses: () => new Set(replies.flatMap((reply, port) => (reply === 'member' ? `${port}` : []))),
    ask: ({ port }: Place) => {
      state.askedAt.push(clock.now())
      const isLate = replies[port] === 'hangs' || replies[port] === 'refused'
      return new Promise<Reply>((resolve) => isLate || resolve(replies[port] as Reply))
    },
    hasRefused: ({ port }: Place) => replies[port] === 'refused',
    outvoted: (...counts: number[]) => void state.reports.push(counts),
  }
  untilSeedMajority(ports, stopped.signal, rule).then(
    () => (state.isAccepted = true),
    () => undefined,
  )
  onTestFinished(() => stopped.abort())
  return { ...state, state, stop: () => stopped.abort() }
}

describe.each(['accepts', 'member'] as const)('with nodes that are known as %s', (accepting) => {
  test.each([
    [0, 0, 3, true],
    [1, 0, 20, true],
    [2, 1, 20, true],
    [51, 50, 0, true],
    [0, 1, 0, false],
    [1, 1, 0, false],
    [1, 2, 200, false],
    [50, 50, 0, false],
  ])('%i accept, %i refuse and %i are silent: %s', async (accept, refuse, silent, isAccepted) => {
    const { state, clock } = start([
      ...times(accept, accepting),
      ...times(refuse, 'refuses'),
      ...times(silent, 'silent'),
    ])
    await clock.advance(120_000)
    expect(state.isAccepted).toBe(isAccepted)
  })
})

test('a node whose cluster has most of the places dials nobody, and does not wait', async () => {
  const { state, clock } = start([...times(101, 'member'), ...times(99, 'refuses')])
  await clock.advance(0)
  expect(state).toMatchObject({ isAccepted: true, askedAt: [] })
})

test('a node asks a few, and lets the sync with those that accept list the others', async () => {
  const { state, clock, replies } = start(times(200, 'accepts'))
  await clock.advance(499)
  replies.fill('member')
  await clock.advance(1)
  expect(state).toMatchObject({ isAccepted: true, askedAt: [0, 0, 0, 0] })
})

test('a node that most refuse stops asking, and asks again after growing pauses', async () => {
  const { state, clock } = start(times(200, 'refuses'))
  await clock.advance(0)
  expect(state.askedAt).toHaveLength(4 + 8 + 16 + 32 + 64)
  await clock.advance(25_000)
  expect([...new Set(state.askedAt)]).toEqual([0, 1_000, 3_000, 7_000, 15_000, 23_000])
})

test('the counts are reported only if a second count has the same result', async () => {
  const { state, clock } = start(['member', 'refuses', 'refuses'])
  await clock.advance(999)
  expect(state.reports).toEqual([])
  await clock.advance(1)
  expect(state.reports).toEqual([[1, 2]])
})

test.each(['refuses', 'unclear'] as const)(
  'after the reply %s, one count without refusals is not enough',
  async (first) => {
    const { state, clock, replies } = start(['member', first])
    await clock.advance(0)
    if (first === 'refuses') {
      replies[1] = 'silent'
      await clock.advance(1_000)
    }
    replies[1] = 'refuses'
    await clock.advance(60_000)
    expect(state.isAccepted).toBe(false)
    replies[1] = 'silent'
    await clock.advance(9_000)
    expect(state.isAccepted).toBe(true)
  },
)

test('nothing is decided before the seeds are looked up', async () => {
  let isLookedUp = false
  const { state, clock } = start(['member'], () => isLookedUp)
  await clock.advance(60_000)
  expect(state.isAccepted).toBe(false)
  isLookedUp = true
  await clock.advance(100)
  expect(state.isAccepted).toBe(true)
})

test('a node that has stopped asks no more', async () => {
  const { state, clock, stop } = start(['refuses'])
  await clock.advance(0)
  stop()
  await clock.advance(60_000)
  expect(state.askedAt).toEqual([0])
})

describe('the default rule', () => {
  const startDefault = (replies: Behaviour[], isLookedUp = true) =>
    start(replies, () => isLookedUp, NOT_OUTVOTED)

  test.each<[Behaviour[], number]>([
    [[], 0],
    [['member', 'refuses'], 0],
    [['member', 'hangs'], 0],
    [['accepts', 'refuses', 'unclear'], 0],
    [['accepts', 'accepts', 'hangs', 'hangs'], 100],
    [['member', 'refuses', 'hangs'], 900],
    [['member', ...times(200, 'hangs')], 900],
    [times(200, 'accepts'), 900],
  ])('passes in time, case %#', async (replies, withinMs) => {
    const { state, clock } = startDefault(replies)
    await clock.advance(withinMs)
    expect(state).toMatchObject({ isAccepted: true, reports: [] })
  })

  test.each<[string, Behaviour[]]>([
    ['that answer', ['refuses', 'refuses']],
    ['among many places that hang', ['refuses', 'refuses', ...times(100, 'hangs')]],
    ['among the closed ports of a range', ['refuses', 'refuses', ...times(250, 'silent')]],
    ['that are too busy to refuse again', ['refused', 'refused']],
  ])('two refusing nodes %s outvote one, until one of them goes', async (_, others) => {
    const { state, clock, replies } = startDefault(['member', ...others])
    await clock.advance(60_000)
    expect([state.isAccepted, state.reports[0]]).toEqual([false, [1, 2]])
    replies[1] = 'hangs'
    await clock.advance(12_000)
    expect(state.isAccepted).toBe(true)
  })

  test('after a lost count, one count that passes is not enough', async () => {
    const { state, clock, replies } = startDefault(['member', 'refuses', 'refuses'])
    await clock.advance(0)
    replies[1] = 'silent'
    await clock.advance(1_000)
    replies[1] = 'refuses'
    await clock.advance(60_000)
    expect(state.isAccepted).toBe(false)
  })

  test.each<[Behaviour[], boolean]>([
    [['member', 'refuses'], true],
    [['member', 'refuses', 'refuses'], false],
  ])(
    'beside a lookup that hangs, the known places %j decide within a second',
    async (replies, isAccepted) => {
      const { state, clock } = startDefault(replies, false)
      await clock.advance(300)
      expect(state.isAccepted).toBe(false)
      await clock.advance(600)
      expect(state.isAccepted).toBe(isAccepted)
    },
  )

  test('a node that has stopped asks no more', async () => {
    const { state, clock, stop } = startDefault(times(200, 'hangs'))
    await clock.advance(0)
    stop()
    await clock.advance(60_000)
    expect(state.askedAt).toHaveLength(4)
  })
})
