import { describe, expect, test } from 'vitest'
import { AgeTable } from '../../../src/core/life/age-table.ts'
import { AgeExchange } from '../../../src/tracker/failure-detection/age-exchange.ts'
import {
  beatMark,
  DEAD_MARK,
  encodeRows,
  NO_MARK,
  readRows,
  tagsOf,
  type AgeRow,
} from '../../../src/wire/ages.ts'
import { DOWN, DOWN_MS, largeCluster, names } from './parts.ts'

const tag = (node: string) => tagsOf(node, 1)[0]!
const SUSPECTED = { life: { is: 'suspected', upAt: 0, since: 0, why: 'unreachable' } } as const

/** The neighbours `n0`, `n1`, … have exchanged ages with this node at 0. The member `far` was alive then. */
function setUp(neighbours = 3) {
  const world = largeCluster(40, names(neighbours))
  const { clock } = world
  // The first tag of `twin` is that of this node.
  const table = new AgeTable((node, at) => (node === 'twin' ? [tag('a'), 5] : tagsOf(node, at)))
  const set: typeof world.set = (node, fields) => table.follow(world.set(node, fields).get(node)!)
  const load = { stretch: 1, untilCalmMs: 0 }
  const done: string[] = []
  Object.assign(world.membership, { ages: table, haveManyDied: () => false })
  /** Each ping ends when `answer` resolves. */
  const own = { incarnation: 1, answer: Promise.resolve() }
  const exchange = new AgeExchange(world.options, world.membership, {
    load,
    ticks: { within: () => undefined },
    incarnation: () => own.incarnation,
    beat: () => 7,
    ping: (peer) => {
      done.push(`ping ${peer}`)
      return own.answer
    },
    sync: (peer) => done.push(`sync ${peer}`),
    weigh: (node, { is }) => done.push(`${is} ${node}`),
  })
  const { epoch } = exchange.write('n0')
  const tell = (peer: string, { node = 'far', ageMs = 0, mark = beatMark(1), sentAt = clock.now() } = {}) =>
    exchange.read(peer, {
      epoch: 1,
      clockMs: sentAt,
      receiverEpoch: epoch,
      receiverClockMs: sentAt,
      ...encodeRows([[tag(node), ageMs, mark]]),
    })
  const rowsFor = (peer: string) => {
    const rows: AgeRow[] = []
    readRows(exchange.write(peer), (...row) => rows.push(row))
    return rows
  }
  const after = (ms: number) => clock.advance(ms).then(() => done.splice(0))
  set('far')
  for (const peer of world.peers) {
    tell(peer)
    rowsFor(peer)
  }
  return { ...world, set, own, load, table, exchange, tell, rowsFor, after }
}

test('a node sends its own age, and the lowest of each other one for a down period', async () => {
  const { tell, rowsFor, after, table, exchange } = setUp()
  await after(3_000)
  tell('n0', { ageMs: 1_000 })
  tell('n1', { ageMs: 2_000 })
  tell('n1', { node: 'a' })
  tell('n1', { node: 'unknown' })
  const own = [tag('a'), 0, beatMark(7)]
  exchange.watch()
  expect(rowsFor('n0')).toEqual([own, [tag('far'), 1_010, beatMark(1)], [tag('unknown'), 0, NO_MARK]])
  await after(DOWN_MS + 4_000)
  expect([rowsFor('n0'), table.all.size]).toEqual([[own], 1])
})

test('the age of an unknown node is passed on again after it was forgotten', async () => {
  const { tell, rowsFor, after, exchange } = setUp()
  tell('n1', { node: 'unknown' })
  exchange.watch()
  await after(2 * DOWN_MS)
  tell('n1', { node: 'unknown' })
  expect(rowsFor('n0')).toContainEqual([tag('unknown'), 0, NO_MARK])
})

test('the usual age rises in steps to the highest one of a trusted node, and fades', async () => {
  const { tell, table, set, after } = setUp()
  for (const [ms, fields, usualMs] of [
    [8_000, {}, DOWN_MS / 8],
    [8_000, {}, DOWN_MS / 4],
    [8_000, {}, 8_000],
    [800, {}, 7_900],
    [20_000, SUSPECTED, 7_900],
  ] as const) {
    set('far', fields)
    await after(ms)
    tell('n0')
    expect(table.usualMs('far')).toBe(usualMs)
  }
})

test('after many deaths, it asks before a quarter of the down period is over', async () => {
  const { exchange, membership, after } = setUp()
  Object.assign(membership, { haveManyDied: () => true })
  exchange.watch()
  expect(await after(7_000)).toEqual(['ping n0'])
})

test('a new connection gets a ping, and rows only when it has sent ages', async () => {
  const { exchange, tell, rowsFor, after } = setUp()
  exchange.disconnected('n0')
  exchange.connected('n0')
  tell('stranger')
  expect([await after(0), rowsFor('n0'), rowsFor('n0'), rowsFor('stranger')]).toEqual([
    ['ping n0'],
    [],
    [],
    [],
  ])
})

test('a probe from a stalled link makes nobody younger, and is followed by a ping', async () => {
  const { tell, table, after } = setUp()
  await after(8_000)
  tell('n0', { sentAt: 100 })
  expect([table.livedAt('far'), await after(0)]).toEqual([100, ['ping n0']])
})

test('a node whose clock has stopped passes on no earlier age, and asks all neighbours', async () => {
  const { tell, rowsFor, after } = setUp(2)
  await after(1)
  tell('n0', { sentAt: 60_000 })
  expect([await after(0), rowsFor('n1').length]).toEqual([['ping n0', 'ping n1'], 1])
})

test('it asks the source of an overdue age, and passes good news to those that got that age', async () => {
  const { exchange, tell, rowsFor, after } = setUp()
  exchange.watch()
  expect([await after(9_000), exchange.overdue]).toEqual([[], 0])
  expect([await after(2_000), exchange.overdue]).toEqual([['ping n0'], 1])
  for (const peer of ['n0', 'n1']) rowsFor(peer)
  tell('n0', { ageMs: 10_000 })
  expect(await after(0)).toEqual([])
  tell('n0')
  expect(await after(0)).toEqual(['ping n1'])
  await after(20_000)
  expect(await after(DOWN_MS)).toEqual([])
})

test.each([
  [1, 32, 16],
  [4, 8, 4],
])('with a stretch of %i, a hub sends %i pings at once, and %i a second', async (stretch, ...counts) => {
  const { exchange, load, after } = setUp(100)
  load.stretch = stretch
  exchange.spread()
  expect([(await after(0)).length, (await after(1_020)).length]).toEqual(counts)
  exchange.close()
  exchange.spread()
  expect(await after(DOWN_MS)).toEqual([])
})

test.each([
  [[4_000], DOWN_MS],
  [[5_000, 4_000, 6_000], 5_000],
  [[1, 1], 800],
])('beside the down periods %j, the links serve %i ms', (periods, ms) => {
  const { exchange, set, counts } = setUp()
  for (const [at, downPeriodMs] of periods.entries()) set(`n${at}`, { downPeriodMs })
  set('n9', { ...DOWN, downPeriodMs: 1_000 })
  exchange.watch()
  expect(exchange.periodMs).toBe(ms)
  Object.assign(counts, { all: 3, up: 3, rare: 0 })
  expect(exchange.periodMs).toBe(Infinity)
})

test('a second member with a short down period shortens the period at once, down to the limit', () => {
  const { exchange, set } = setUp()
  exchange.watch()
  const comeUp = (node: string, downPeriodMs?: number) => {
    set(node, { downPeriodMs })
    return [exchange.serve(downPeriodMs), exchange.periodMs]
  }
  expect([comeUp('n0'), comeUp('n1', 4_000), comeUp('n2', 5_000), comeUp('n3', 1), comeUp('n4', 1)]).toEqual([
    [false, DOWN_MS],
    [false, DOWN_MS],
    [true, 5_000],
    [true, 4_000],
    [true, 800],
  ])
})

test('a neighbour gets the next ping only when the last has ended', async () => {
  const { exchange, own, after } = setUp(1)
  let answer = () => {}
  own.answer = new Promise((resolve) => (answer = resolve))
  exchange.spread()
  expect(await after(0)).toEqual(['ping n0'])
  exchange.spread()
  expect(await after(1_000)).toEqual([])
  answer()
  expect([await after(0), await after(1_000)]).toEqual([['ping n0'], []])
})

test('a planned ping is dropped if the neighbour has got the ages meanwhile, or has gone', async () => {
  const { exchange, rowsFor, after } = setUp()
  exchange.spread()
  rowsFor('n0')
  exchange.disconnected('n1')
  expect(await after(0)).toEqual(['ping n2'])
})

test('it does not ask a source that is no neighbour any more', async () => {
  const { exchange, after } = setUp()
  exchange.disconnected('n0')
  exchange.watch()
  expect([await after(15_000), exchange.overdue]).toEqual([[], 1])
})

test('in a small cluster, it passes on ages, but sends no pings for them', async () => {
  const { exchange, counts, tell, rowsFor, after } = setUp()
  Object.assign(counts, { all: 7, up: 7, rare: 0 })
  await after(1_000)
  tell('n0')
  expect(rowsFor('n1')).toContainEqual([tag('far'), 0, beatMark(1)])
  exchange.spread()
  expect(await after(0)).toEqual([])
})

test.each([
  { all: 40, up: 8, rare: 0 },
  { all: 3, up: 3, rare: 1 },
])('ages are needed among more than 8 nodes, or if one beats rarely: %j', (fields) => {
  const { exchange, counts } = setUp()
  Object.assign(counts, fields)
  expect(exchange.periodMs).toBe(DOWN_MS)
})

test('after a close, it no longer looks for overdue nodes', async () => {
  const { exchange, after } = setUp()
  exchange.watch()
  exchange.close()
  exchange.watch()
  await after(15_000)
  expect(exchange.overdue).toBe(0)
})

test('its own row has the tag of its present incarnation', () => {
  const { own, rowsFor } = setUp()
  own.incarnation = 2
  expect(rowsFor('n0')[0]).toEqual([tagsOf('a', 2)[0], 0, beatMark(7)])
})

test('it passes on the age of a node with a longer down period for that period', async () => {
  const { set, rowsFor, after } = setUp()
  set('far', { downPeriodMs: 2 * DOWN_MS })
  await after(2 * DOWN_MS)
  expect(rowsFor('n0').map(([each]) => each)).toEqual([tag('a'), tag('far')])
  await after(1)
  expect(rowsFor('n0').map(([each]) => each)).toEqual([tag('a')])
})

test('this node and a member with the same tag both go by their second one', async () => {
  const { set, table, tell, rowsFor, after } = setUp()
  set('twin')
  await after(1_000)
  tell('n0', { node: 'a' })
  expect(table.livedAt('twin')).toBe(-Infinity)
  table.rowOf(5)!.livedAt = 1_000
  expect(rowsFor('n0').map(([each]) => each)).toEqual([tagsOf('a', 1)[1], tag('far'), 5])
})

test('this node goes by its second tag once a neighbour has sent that', () => {
  const { exchange, rowsFor } = setUp()
  const [, second] = tagsOf('a', 1)
  const { epoch } = exchange.write('n0')
  exchange.read('n0', {
    epoch: 1,
    clockMs: 0,
    receiverEpoch: epoch,
    receiverClockMs: 0,
    ...encodeRows([[second, 0, NO_MARK]]),
  })
  expect(rowsFor('n1')[0][0]).toBe(second)
})

test('a probe with a usual delay is followed by no ping', async () => {
  const { tell, after } = setUp()
  await after(8_000)
  tell('n0', { sentAt: 7_000 })
  expect(await after(0)).toEqual([])
})

test('a closed exchange pings no new connection', async () => {
  const { exchange, after } = setUp()
  exchange.close()
  exchange.connected('n0')
  expect(await after(0)).toEqual([])
})

test('a suspected member is overdue too, counted from when it last lived', async () => {
  const { exchange, set, tell, after } = setUp()
  await after(8_000)
  tell('n1')
  set('far', SUSPECTED)
  exchange.watch()
  expect([await after(8_000), exchange.overdue]).toEqual([[], 0])
  expect([await after(4_000), exchange.overdue]).toEqual([['ping n1'], 1])
})

test.each([
  ['is no longer overdue', 10_000, 8_500],
  ['is still overdue, but much lower', 18_000, 10_000],
])('it passes on an age that %s', async (_, ms, ageMs) => {
  const { tell, rowsFor, after } = setUp()
  await after(ms)
  rowsFor('n1')
  tell('n0', { ageMs })
  expect(await after(0)).toEqual(['ping n1'])
})

test('beside half its down period, a hub may send twice as many pings', async () => {
  const { exchange, set, after } = setUp(100)
  for (const node of ['n0', 'n1']) set(node, { downPeriodMs: DOWN_MS / 2 })
  exchange.watch()
  exchange.spread()
  expect(await after(0)).toHaveLength(64)
})

describe('the mark of a row', () => {
  test.each([
    ['up', {}, DEAD_MARK, 10_000, []],
    [
      'up only since its last sign of life',
      { life: { is: 'up', upAt: 5_000 } },
      DEAD_MARK,
      10_000,
      ['markedDead far'],
    ],
    ['back after an answer', { life: { is: 'up', upAt: 5_000 }, answeredAt: 0 }, DEAD_MARK, 10_000, []],
    ['joining', { status: 'joining', life: { is: 'joining' } }, beatMark(1), 0, ['lived far']],
    ['suspected and overdue', SUSPECTED, DEAD_MARK, 10_000, ['markedDead far']],
    ['only suspected', SUSPECTED, DEAD_MARK, 0, ['lived far']],
    ['known to be lost', { ...SUSPECTED, proof: { lostAt: 0 } }, DEAD_MARK, 10_000, ['lived far']],
    ['overdue, and dead nowhere', SUSPECTED, NO_MARK, 10_000, ['lived far']],
    ['down', DOWN, beatMark(1), 0, ['lived far']],
    ['down at the sender too', DOWN, NO_MARK, 0, []],
    ['down, and dead at the sender', DOWN, DEAD_MARK, 0, []],
    ['down, and has sent a beat since', DOWN, beatMark(2), 10_000, ['sync n0']],
    ['overdue, and has sent a beat since', {}, beatMark(2), 0, ['sync n0']],
  ])('about a node that is %s', async (_, fields, mark, ageMs, done) => {
    const { set, tell, after } = setUp()
    set('far', fields)
    await after(10_000)
    tell('n0', { mark, ageMs })
    expect(await after(0)).toEqual(done)
  })

  test.each([
    ['tells of a proven death', 1, DEAD_MARK],
    ['tells of no death if the node has lived since the proof', 0, NO_MARK],
  ])('%s', (_, since, mark) => {
    const { set, rowsFor } = setUp()
    set('far', { status: 'down', life: { is: 'dead', reason: 'refused', since } })
    expect(rowsFor('n0')[1]).toEqual([tag('far'), 0, mark])
  })

  test('leads to a sync after an outage, if gossip does not bring the beat', async () => {
    const { set, tell, rowsFor, after } = setUp()
    await after(10_000)
    tell('n0')
    tell('n1', { mark: beatMark(2) })
    expect([rowsFor('n0')[1]![2], await after(999), await after(1)]).toEqual([NO_MARK, [], ['sync n1']])
    tell('n1', { mark: beatMark(2) })
    set('far', { lastBeat: { incarnation: 1, beat: 2, promiseMs: 1, heardAt: 0 } })
    expect(await after(1_000)).toEqual([])
    for (const done of [['sync n2'], []]) {
      tell('n2', { node: 'unknown' })
      expect(await after(1_000)).toEqual(done)
    }
  })

  test('keeps a node down until its beats have come, and repeats a sync that did not bring them', async () => {
    const { exchange, load, set, tell, after } = setUp()
    set('far', DOWN)
    load.stretch = 2
    for (let round = 0; round < 2; round++) {
      for (const peer of ['n0', 'n1']) tell(peer, { mark: beatMark(2) })
      expect([await after(1_999), await after(1)]).toEqual([['sync n0'], ['sync n0']])
    }
    tell('n0', { mark: beatMark(2) })
    exchange.close()
    expect(await after(DOWN_MS)).toEqual(['sync n0'])
  })

  test.each([
    [0, ['sync n2']],
    [900, []],
  ])('leaves gossip its whole time for a beat that is missed %i ms after another', async (ms, done) => {
    const { set, tell, after } = setUp()
    await after(10_000)
    tell('n0')
    tell('n1', { mark: beatMark(2) })
    await after(ms)
    tell('n2', { node: 'unknown', mark: beatMark(0) })
    set('far', { lastBeat: { incarnation: 1, beat: 2, promiseMs: 1, heardAt: 0 } })
    expect(await after(1_000)).toEqual(done)
  })

  test('leads to no sync while many nodes start', async () => {
    const { load, tell, after } = setUp()
    load.untilCalmMs = 1
    await after(10_000)
    tell('n0', { mark: beatMark(2) })
    expect(await after(2_000)).toEqual([])
  })
})
