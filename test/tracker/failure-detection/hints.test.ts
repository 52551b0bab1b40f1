import { describe, expect, test, vi } from 'vitest'
import { NO_LOAD } from '../../../src/base/time/load.ts'
import type { Member } from '../../../src/core/life/member.ts'
import type { Membership } from '../../../src/core/membership.ts'
import { VirtualClock } from '../../../src/testing/virtual-clock.ts'
import { Hints } from '../../../src/tracker/failure-detection/hints.ts'
import { RepairQueue } from '../../../src/tracker/gossip/repair-queue.ts'
import { resolveTrackerOptions } from '../../../src/tracker/options.ts'
import { encodeHint, type Hint } from '../../../src/wire/gossip.ts'
import { effort } from '../../support/effort.ts'
import { StubTransport } from '../stub-transport.ts'
import { largeCluster } from './parts.ts'

const NODES = Array.from({ length: effort(5_000, 1_000) }, (_, n) => `n${n}`)

/** The hints of a node for which all `NODES` are down. */
function setUp() {
  const clock = new VirtualClock()
  const transport = new StubTransport('a')
  const get: Membership['get'] = () =>
    ({ status: 'down', life: { is: 'down' }, lastBeat: { incarnation: 1, heardAt: -5_000 } }) as Member
  const stub: Partial<Membership> = {
    size: NODES.length,
    upCount: 1,
    get,
    heardAt: () => -5_000,
    counts: { rare: 0 } as never,
  }
  const membership = stub as Membership
  const options = resolveTrackerOptions({ transport, clock })
  const publish = (hint: Hint) => void transport.publish(encodeHint(hint))
  const queue = new RepairQueue(options)
  const hints = new Hints(options, membership, {
    load: NO_LOAD,
    queue,
    requests: { areAnswersDue: false },
    publish,
    rankAt: () => 0,
    isLeftToOthers: () => false,
    haveAges: () => false,
  })
  return { clock, transport, hints }
}

test('a peer that tells of many silent nodes causes only a few hints', async () => {
  const { clock, transport, hints } = setUp()
  for (const node of NODES) hints.send(node, { kind: 'late', pauseMs: 5_000 })
  await clock.advance(1_000)
  expect(transport.published.length).toBeGreaterThan(0)
  expect(transport.published.length).toBeLessThan(100)
})

test('a node does not repeat the hints of others, even if there is one about each member', async () => {
  const { clock, transport, hints } = setUp()
  for (const node of NODES) hints.remember('b', { node, incarnation: 1, lost: true })
  for (const node of NODES) hints.send(node, { kind: 'silent' })
  await clock.advance(1_000)
  expect(transport.published).toHaveLength(0)
})

test('hints about invented nodes are forgotten', () => {
  const { hints } = setUp()
  for (let n = 0; n < 2 * NODES.length; n++)
    hints.remember('b', { node: `x${n}`, incarnation: 1, lost: true })
  expect(hints.lastAt('x0')).toBe(-Infinity)
})

function inLargeCluster({ rank = 0, isUnlisted = false, stretch = 1, haveAges = true } = {}) {
  const { options, membership, clock, set } = largeCluster(100)
  const sentAt: number[] = []
  const request = vi.fn()
  const hints = new Hints(options, membership, {
    load: { ...NO_LOAD, stretch },
    queue: new RepairQueue(options),
    requests: { send: request, areAnswersDue: false },
    drawChallenge: () => 1,
    publish: () => void sentAt.push(clock.now()),
    rankAt: () => rank,
    isLeftToOthers: () => isUnlisted,
    haveAges: () => haveAges,
  })
  return { hints, clock, set, sentAt, request }
}

test.each([
  ['has only been asked', {}, 10_000, 1],
  ['has just been asked', {}, 499, 0],
])('an overdue node %s', async (_, hint, agoMs, asks) => {
  const { hints, clock, sentAt } = inLargeCluster()
  await clock.advance(10_000)
  hints.remember('n1', { node: 'n0', incarnation: 1, ...hint })
  await clock.advance(agoMs)
  hints.send('n0', { kind: 'late', pauseMs: 500, isDue: true })
  await clock.advance(1_000)
  expect(sentAt).toHaveLength(asks)
})

test.each([
  [8, 'up', 0],
  [9, 'up', 1],
  [9, 'suspected', 0],
] as const)('%i overdue nodes that are %s cause %i beat requests', (count, is, requests) => {
  const { hints, set, request } = inLargeCluster()
  for (const node of NODES.slice(0, count)) {
    set(node, { life: { is, upAt: 0, since: 0, why: 'unanswered' } })
    hints.send(node, { kind: 'late', pauseMs: 500, isDue: true })
  }
  expect(request).toHaveBeenCalledTimes(requests)
})

test('a node answers the last challenge about it, unless it was lost again since', async () => {
  const { hints, clock, set } = inLargeCluster()
  const about = { node: 'n0', incarnation: 1 }
  const answers = (lostAt: number) => {
    set('n0', { proof: { lostAt } })
    return [7, 8].map((challenge) => hints.isAnswer({ ...about, challenge }))
  }
  await clock.advance(1_000)
  hints.remember('n1', { ...about, lost: true, challenge: 7 })
  await clock.advance(1_000)
  hints.remember('n2', about)
  expect(answers(1_000)).toEqual([true, false])
  expect(answers(1_001)).toEqual([false, false])
})

describe('the hint about a death', () => {
  /** `n0` is found dead at 10 s. Returns how much later this node tells of it. */
  async function delayOf({
    rank = 2,
    isUnlisted = false,
    stretch = 1,
    hint = {},
    hintAt = Infinity,
    by = 'n2',
  }) {
    const { hints, clock, set, sentAt } = inLargeCluster({ rank, isUnlisted, stretch })
    const received = { node: 'n1', incarnation: 1, lost: true, ...hint }
    if (hintAt < Infinity) clock.setTimer(() => hints.remember(by, received), 10_000 + hintAt)
    await clock.advance(10_000)
    set('n0', { status: 'down', life: { is: 'dead', reason: 'refused', since: 10_000 } })
    hints.send('n0', { kind: 'lost' })
    await clock.advance(30_000)
    return sentAt.map((at) => at - 10_000)
  }

  test.each([
    ['one of the first two neighbours', { rank: 1 }, 0, 100],
    ['one of them, although another node has died', { rank: 1, hintAt: -1 }, 0, 100],
    ['a later neighbour', {}, 100, 200],
    ['a later one under load', { stretch: 3 }, 300, 600],
    ['a later one, if another node has just died', { hintAt: -1_000 }, 1_100, 1_700],
    ['a later one, if another node dies meanwhile', { hintAt: 50 }, 1_100, 1_700],
    ['a later one under load, if another node dies', { hintAt: 50, stretch: 3 }, 3_300, 5_100],
    ['a later one, if another node died some time ago', { hintAt: -1_001 }, 100, 200],
    ['a later one that has told of another death', { hintAt: 50, by: 'a' }, 100, 200],
    ['a later one, if the node itself tells of a death', { hintAt: 50, by: 'n0' }, 100, 200],
    ['a later one, if another node is only late', { hintAt: 50, hint: { lost: false } }, 100, 200],
    ['a neighbour that a hub has not listed', { rank: 0, isUnlisted: true }, 2_000, 8_000],
  ])('is sent in its turn by %s', async (_, situation, fromMs, toMs) => {
    const [delayMs, ...further] = await delayOf(situation)
    expect(delayMs).toBeGreaterThanOrEqual(fromMs)
    expect(delayMs).toBeLessThanOrEqual(toMs)
    expect(further).toEqual([])
  })

  test('is left out if another neighbour was quicker', async () => {
    expect(await delayOf({ hintAt: 50, hint: { node: 'n0' } })).toEqual([])
  })
})

test.each<[string, { heardAt?: number; hint?: object; isUnlisted?: boolean }, number]>([
  ['is told', {}, 1],
  ['is told despite a beat that was on its way', { heardAt: 21_000 }, 1],
  ['is not told after an answer', { heardAt: 21_001 }, 0],
  ['is not told twice', { hint: { silentMs: 1 } }, 0],
  ['is told after a question', { hint: {} }, 1],
  ['is left to the neighbours that a hub lists', { isUnlisted: true }, 0],
])('a suspicion in a large cluster %s', async (_, { heardAt, hint, isUnlisted }, count) => {
  const { hints, clock, set, sentAt } = inLargeCluster({ isUnlisted })
  await clock.advance(10_000)
  if (hint) hints.remember('n1', { node: 'n0', incarnation: 1, ...hint })
  await clock.advance(10_000)
  set('n0', { heardAt })
  hints.send('n0', { kind: 'silent' })
  await clock.advance(1_000)
  expect(sentAt).toHaveLength(count)
})

test.each([
  [{ kind: 'silent' }, true, [7, 15]],
  [{ kind: 'late', pauseMs: 1 }, true, [8, 16]],
  [{ kind: 'late', pauseMs: 1, isDue: true }, true, [9, 18]],
  [{ kind: 'silent' }, false, [9, 18]],
])('the whole cluster sends few early hints where ages arrive: %j, %s', async (order, haveAges, counts) => {
  const { hints, clock, sentAt } = inLargeCluster({ haveAges })
  hints.remember('n1', { node: 'n99', incarnation: 1, silentMs: 1 })
  for (const [round, count] of counts.entries()) {
    for (const node of NODES.slice(9 * round, 9 * round + 9)) hints.send(node, order)
    await clock.advance(15_100)
    expect(sentAt).toHaveLength(count)
  }
})
