import { describe, expect, onTestFinished, test } from 'vitest'
import { VirtualClock } from '../../../../src/testing/virtual-clock.ts'
import { untilSeedMajority, type Reply } from '../../../../src/transports/libp2p/seeds/seed-majority.ts'
import type { Place } from '../../../../src/transports/libp2p/seeds/seed-places.ts'

const times = (count: number, reply: Reply | 'member') => Array.from({ length: count }, () => reply)

/** Starts a count of places that give these replies. A test may change the replies. */
function start(replies: (Reply | 'member')[], isLookedUp = () => true) {
  const [clock, stopped] = [new VirtualClock(), new AbortController()]
  const places = replies.map(
    (_, port) => ({ host: '10.0.0.1', port, routes: [`${port}`] }) as unknown as Place,
  )
  const state = { isAccepted: false, askedAt: [] as number[], reports: [] as number[][], replies, clock }
  const ports = {
    clock,
    firstBatch: 4,
    places: () => (isLookedUp() ? places : undefined),
    memberAddresses: () => new Set(replies.flatMap((reply, port) => (reply === 'member' ? `${port}` : []))),
    ask: ({ port }: Place) => {
      state.askedAt.push(clock.now())
      return Promise.resolve(replies[port] as Reply)
    },
    outvoted: (...counts: number[]) => void state.reports.push(counts),
  }
  untilSeedMajority(ports, stopped.signal).then(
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
