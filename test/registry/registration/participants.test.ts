import { expect, test, vi } from 'vitest'
import { Drain } from '../../../src/registry/registration/drain.ts'
import { VirtualClock } from '../../../src/testing/index.ts'

const TIMES = { graceMs: 10_000, settleMs: 1_000 }

function setUp() {
  const clock = new VirtualClock()
  const began = clock.now()
  const events: string[] = []
  const note = (what: string) =>
    void events.push(`${what} at ${Math.floor((clock.now() - began) / 100) * 100}`)
  const sleep = (ms: number) => new Promise<void>((resolve) => clock.setTimer(resolve, ms))
  const drainCut = vi.fn()
  const drain = new Drain(clock, { drainFailed: vi.fn(), drainCut })
  void drain.over.then(() => note('over'))
  const add = (name: string, workMs: number, more = {}) =>
    drain.add({
      finish: () => (note(`finish ${name}`), sleep(workMs)),
      cut: () => (note(`cut ${name}`), { requests: 1 }),
      ...more,
    })
  const begin = (times = TIMES) => {
    drain.limit(times)
    drain.begin(false)
  }
  return { clock, drain, events, note, sleep, drainCut, add, begin }
}

test('each participant hears of the drain once', () => {
  const { add, begin } = setUp()
  const [early, late] = [vi.fn(), vi.fn()]
  add('early', 0, { begin: early })
  begin()
  add('late', 0, { begin: late })
  expect([early.mock.calls, late.mock.calls]).toEqual([[[]], [[]]])
})

test('a participant that is removed is not waited for', async () => {
  const { clock, events, add, begin } = setUp()
  const remove = add('server', 60_000)
  begin()
  await clock.advance(2_000)
  remove()
  await clock.advance(60_000)
  expect(events).toEqual(['finish server at 1000', 'over at 2000'])
})

test('one that comes while the last ones finish is waited for too', async () => {
  const { clock, events, add, begin } = setUp()
  add('proxy', 2_000, { isLast: true })
  begin()
  await clock.advance(2_000)
  add('server', 2_000)
  add('second proxy', 500, { isLast: true })
  await clock.advance(60_000)
  expect(events).toEqual([
    'finish proxy at 1000',
    'finish server at 2000',
    'finish second proxy at 2000',
    'over at 4000',
  ])
})

test('the deadline cuts each unfinished participant once, and reports only those', async () => {
  const { clock, drain, events, drainCut, add, begin } = setUp()
  const whenAnswered = vi.fn(() => new Promise(() => undefined))
  add('quick', 100)
  add('slow', 60_000, { whenAnswered })
  begin()
  await clock.advance(60_000)
  expect(events.slice(2)).toEqual(['cut slow at 10000', 'over at 10000'])
  expect(drainCut.mock.calls).toEqual([[10_000, [{ requests: 1 }]]])
  expect(await drain.untilAnswered({ graceMs: 10_000 })).toBe(true)
})

test.each([
  [500, ['over at 500']],
  [2_000, ['finish quick at 1000', 'finish slow at 1000', 'cut slow at 2000', 'over at 2000']],
  [
    9_500,
    [
      'finish quick at 1000',
      'finish slow at 1000',
      'finish proxy at 5000',
      'cut slow at 9500',
      'over at 9500',
    ],
  ],
])(
  'an end at %i ms cuts only the servers that have stopped accepting, and no proxy',
  async (atMs, expected) => {
    const { clock, drain, events, add, begin } = setUp()
    add('quick', 100)
    add('slow', 60_000)
    add('proxy', 60_000, { isLast: true })
    begin()
    await clock.advance(atMs)
    drain.end()
    drain.end()
    drain.limit({ graceMs: 100, settleMs: 0 })
    await clock.advance(100_000)
    expect(events).toEqual(expected)
  },
)

test.each([
  [3_000, 'true at 3000'],
  [60_000, 'false at 5000'],
])('after an end without a drain, a request of %i ms is awaited: %s', async (requestMs, result) => {
  const { clock, drain, events, note, sleep, add } = setUp()
  add('server', 0, { whenAnswered: () => sleep(requestMs) })
  add('proxy', 0, { isLast: true })
  drain.end()
  void drain.untilAnswered({ graceMs: 5_000 }).then((areAnswered) => note(String(areAnswered)))
  await clock.advance(60_000)
  expect(events).toEqual(['over at 0', result])
})

test('after an end in a drain, a request is awaited only until the deadline', async () => {
  const { clock, drain, events, note, sleep, add, begin } = setUp()
  add('server', 0, { whenAnswered: () => sleep(60_000) })
  begin()
  await clock.advance(500)
  drain.end()
  void drain.untilAnswered({ graceMs: 30_000 }).then((areAnswered) => note(String(areAnswered)))
  await clock.advance(60_000)
  expect(events).toEqual(['over at 500', 'false at 10000'])
})

test.each([
  ['a server', {}],
  ['a proxy', { isLast: true }],
])('a process without services settles if it has %s', async (_, more) => {
  const { clock, drain, events, add, begin } = setUp()
  add('it', 0, more)
  begin()
  drain.skipSettling()
  await clock.advance(60_000)
  expect(events[0]).toBe('finish it at 1000')
})

test('a deadline within settleMs aborts stopping too', async () => {
  const { clock, drain, begin } = setUp()
  begin({ graceMs: 0, settleMs: 1_000 })
  await clock.advance(600)
  expect(drain.stopping.aborted).toBe(true)
})

test('after an end, the deadline goes with the last proxy', async () => {
  const { clock, drain, drainCut, add, begin } = setUp()
  add('slow', 60_000)
  const remove = add('proxy', 60_000, { isLast: true })
  begin()
  await clock.advance(500)
  drain.end()
  remove()
  await clock.advance(100_000)
  expect(drainCut).not.toHaveBeenCalled()
})

test('times that are taken back no longer count', async () => {
  const { clock, drain, events, add, begin } = setUp()
  add('slow', 60_000)
  const takeBack = drain.limit({ graceMs: 500, settleMs: 100 })
  begin()
  takeBack()
  expect([drain.leftMs, drain.settleMs]).toEqual([10_000, 1_000])
  await clock.advance(60_000)
  expect(events).toEqual(['finish slow at 1000', 'cut slow at 10000', 'over at 10000'])
})

test('a later deadline of another caller does not cut a proxy again', async () => {
  const { clock, drain, drainCut, add, begin } = setUp()
  add('proxy', 60_000, { isLast: true })
  drain.limit({ graceMs: 20_000, settleMs: 1_000 })
  begin()
  await clock.advance(100_000)
  expect(drainCut.mock.calls).toEqual([[10_000, [{ requests: 1 }]]])
})
