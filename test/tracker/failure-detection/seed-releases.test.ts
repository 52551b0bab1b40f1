import { describe, expect, test } from 'vitest'
import { SeedReleases } from '../../../src/tracker/failure-detection/seed-releases.ts'
import { DOWN, DOWN_MS, largeCluster, names } from './parts.ts'

/** The neighbours of this node are `n0`, `n1`, …. `n0` is its seed, and a hub. */
function setUp(neighbours = 5, size = 40) {
  const world = largeCluster(size, names(neighbours))
  const calls: string[] = []
  const state = {
    agrees: true,
    isReplaced: true,
    isWanted: false,
    blocked: [] as string[],
    list: { tags: [] as number[], more: true },
    isCutOff: false,
  }
  const links = {
    isWanted: () => state.isWanted,
    blockedPeers: () => state.blocked,
    replace: () => state.isReplaced,
    reclaim: (peer: string, isUrgent: boolean) => calls.push(`reclaim ${peer}${isUrgent ? ' at once' : ''}`),
  }
  Object.assign(world.transport, { links })
  const releases = new SeedReleases(world.options, world.membership, {
    load: world.load as never,
    lists: { of: (peer) => (peer === 'n0' ? state.list : undefined) },
    isCutOff: () => state.isCutOff,
    broadcaster: { floodBeatWithin: (ms) => void calls.push(`beat in ${ms}`) },
    ask: (peer) => Promise.resolve(calls.push(`ask ${peer}`) > 0 && state.agrees),
    connect: (peer) => void calls.push(`connect ${peer}`),
  })
  const tick = async (afterMs = 0) => {
    await world.clock.advance(afterMs)
    releases.tick()
    await world.clock.advance(0)
  }
  return { ...world, releases, calls, state, tick }
}

/** The seed is released at 0, and heard at 1 s unless it is `deaf`. */
async function released({ isHeard = true } = {}) {
  const world = setUp()
  await world.tick()
  world.peers.shift()
  world.calls.length = 0
  if (isHeard) world.set('n0', { heardAt: 1_000 })
  return world
}

describe('a node', () => {
  test('closes the connection after the seed has agreed, and expects its end for a short time', async () => {
    const { releases, calls, hangUps, clock } = setUp()
    releases.tick()
    releases.tick()
    await clock.advance(3_999)
    expect([calls, hangUps, releases.isAgreed('n0')]).toEqual([['ask n0'], ['n0'], true])
    await clock.advance(1)
    expect(releases.isAgreed('n0')).toBe(false)
  })

  test.each<[string, number, number, (state: ReturnType<typeof setUp>['state']) => unknown]>([
    ['in a cluster of 25', 5, 24, () => {}],
    ['with two other neighbours', 3, 40, () => {}],
    ['whose chosen peers are not connected', 5, 40, (state) => (state.isReplaced = false)],
    [
      'whose seed has 16 neighbours',
      5,
      40,
      (state) => (state.list = { tags: Array<number>(16).fill(1), more: false }),
    ],
  ])('%s keeps its seed', async (_, neighbours, size, change) => {
    const { state, tick, calls } = setUp(neighbours, size)
    change(state)
    await tick()
    expect(calls).toEqual([])
  })

  test('that was refused asks again after downPeriodMs', async () => {
    const { state, tick, calls, hangUps } = setUp()
    Object.assign(state, { agrees: false, list: { tags: Array<number>(17).fill(1), more: false } })
    await tick()
    await tick(DOWN_MS - 1)
    expect(calls).toEqual(['ask n0'])
    await tick(1)
    expect([calls, hangUps]).toEqual([['ask n0', 'ask n0'], []])
  })

  test('takes back for good a seed that it has not heard since', async () => {
    const { tick, calls, peers } = await released({ isHeard: false })
    await tick(DOWN_MS / 4)
    expect(calls).toEqual([])
    await tick(1)
    peers.unshift('n0')
    await tick(10 * DOWN_MS)
    expect(calls).toEqual(['reclaim n0 at once', 'connect n0'])
  })

  test('dials a seed that is cut off', async () => {
    const { tick, calls, state } = await released()
    await tick(DOWN_MS)
    expect(calls).toEqual([])
    state.isCutOff = true
    await tick(1)
    expect(calls).toEqual(['reclaim n0 at once', 'connect n0'])
  })

  test('dials its seed at once when it has few neighbours left', async () => {
    const { tick, calls, peers } = await released()
    peers.pop()
    await tick()
    expect(calls).toEqual([])
    peers.pop()
    await tick()
    expect(calls).toEqual(['reclaim n0 at once', 'connect n0'])
  })

  test.each<[string, (world: Awaited<ReturnType<typeof released>>) => unknown]>([
    ['goes down', ({ set }) => set('n0', { ...DOWN, heardAt: 1_000 })],
    ['has left', ({ members }) => members.delete('n0')],
    ['connects again', ({ releases }) => releases.connected('n0')],
  ])('treats its seed as before, without hurry, when that %s', async (_, change) => {
    const world = await released()
    await world.tick(DOWN_MS)
    change(world)
    await world.tick()
    await world.tick()
    expect(world.calls).toEqual(['reclaim n0'])
  })
})

describe('a seed', () => {
  test('agrees until 16 neighbours stay, and sends a beat', () => {
    const { releases, calls } = setUp(18)
    expect(['n1', 'n2', 'n3'].map((peer) => releases.answer(peer))).toEqual([true, true, false])
    expect(calls).toEqual(['beat in 3750', 'beat in 3750'])
    releases.connected('n1')
    expect(['n1', 'n2'].map(releases.isAgreed)).toEqual([false, true])
  })

  test('keeps a node that it has chosen itself, and all while it cannot dial some node', () => {
    const { releases, state } = setUp(30)
    state.isWanted = true
    expect(releases.answer('n1')).toBe(false)
    state.isWanted = false
    state.blocked = ['n39']
    expect(releases.answer('n1')).toBe(false)
  })
})
