import { expect, test, vi } from 'vitest'
import { encodeCall, RollCall, type RollCallPorts } from '../../../src/tracker/failure-detection/roll-call.ts'
import { encodeBeatRequest } from '../../../src/wire/gossip.ts'
import { DOWN_MS, largeCluster } from './parts.ts'

function setUp() {
  const { clock, options, membership, load } = largeCluster(40)
  const state = { isUnanswered: true, isHealing: false }
  const published: Uint8Array[] = []
  const beatAtRandomWithin = vi.fn<RollCallPorts['broadcaster']['beatAtRandomWithin']>()
  const add: RollCallPorts['queue']['add'] = ({ send, delayMs = 0 }) => void clock.setTimer(send, delayMs)
  Object.assign(membership, { size: 40 })
  const rollCall = new RollCall({ ...options, random: { next: () => 0 } }, membership, {
    load: load as never,
    queue: { add } as never,
    weigh: () => {},
    isUnanswered: () => state.isUnanswered,
    isHealing: () => state.isHealing,
    hasEarlierNode: () => false,
    broadcaster: { called: () => {}, beatAtRandomWithin },
    lastHintAt: () => -Infinity,
    publish: (message) => void published.push(message),
  })
  return { clock, load, state, rollCall, published, beatAtRandomWithin }
}

test.each([
  [1, { silentMs: 7_501 }],
  [4_499, { silentMs: 11_999 }],
  [4_500, {}],
])('a call about a silence of %i ms is repeated for a new neighbour as %j', async (silentMs, content) => {
  const { clock, rollCall, published } = setUp()
  rollCall.receive(silentMs)
  rollCall.connected()
  await clock.advance(DOWN_MS)
  expect(published).toEqual([encodeCall('a', content)])
})

test('a node that has received no call tells a new neighbour no time', async () => {
  const { clock, rollCall, published } = setUp()
  rollCall.connected()
  await clock.advance(DOWN_MS)
  expect(published).toEqual([encodeCall('a', {})])
})

test.each<[string, (world: ReturnType<typeof setUp>) => unknown]>([
  ['all have answered', ({ state }) => (state.isUnanswered = false)],
  ['this node is slow', ({ load }) => (load.hasLongDelays = true)],
  ['another node was quicker', ({ rollCall }) => rollCall.receive()],
])('a call is not repeated if %s', async (_, change) => {
  const world = setUp()
  world.rollCall.receive()
  world.rollCall.connected()
  await world.clock.advance(1)
  change(world)
  await world.clock.advance(DOWN_MS)
  expect(world.published).toEqual([])
})

test.each([
  [1, 80, 'urgent'],
  [2, 160, 'plain'],
])('with a stretch of %i, a beat request is answered within %i ms: %s', (stretch, withinMs, kind) => {
  const { load, rollCall, beatAtRandomWithin } = setUp()
  load.stretch = stretch
  rollCall.receiveRequest('n0')
  expect(beatAtRandomWithin.mock.calls).toEqual([[withinMs, kind]])
})

test.each([false, true])('beats are requested unless a split is healing: %s', async (isHealing) => {
  const { clock, state, rollCall, published } = setUp()
  state.isHealing = isHealing
  rollCall.request()
  await clock.advance(0)
  expect(published).toEqual(isHealing ? [] : [encodeBeatRequest()])
})
