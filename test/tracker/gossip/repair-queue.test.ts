import { expect, test } from 'vitest'
import { SeededRandom, VirtualClock } from '../../../src/testing/index.ts'
import { RepairQueue, type RepairKind } from '../../../src/tracker/gossip/repair-queue.ts'

function setUp() {
  const clock = new VirtualClock()
  const queue = new RepairQueue({ clock, random: new SeededRandom(1), downPeriodMs: 32_000 })
  const sent: string[] = []
  const add = (kind: RepairKind, subject: string, delayMs = 0, isNeeded = true) =>
    queue.add({ kind, subject, delayMs, send: () => isNeeded && sent.push(`${kind} ${subject}`) > 0 })
  return { clock, queue, sent, add }
}

test('it sends 64 messages at once, and 64 in each downPeriodMs', async () => {
  const { clock, sent, add } = setUp()
  for (let n = 0; n < 1_000; n++) add('lost', `n${n}`)
  await clock.advance(1)
  expect(sent).toHaveLength(64)
  await clock.advance(32_000)
  expect(sent.length).toBeGreaterThanOrEqual(126)
  expect(sent.length).toBeLessThanOrEqual(128)
})

test('a death goes first, and does not wait when other hints have used their budget', async () => {
  const { clock, sent, add } = setUp()
  for (let n = 0; n < 1_000; n++) add(n % 2 === 0 ? 'late' : 'silent', `n${n}`)
  add('lost', 'x')
  await clock.advance(10_000)
  add('lost', 'y')
  await clock.advance(0)
  expect([sent[0], sent.at(-1)]).toEqual(['lost x', 'lost y'])
})

test('of two messages about one subject, the more urgent one goes at the earlier time', async () => {
  const { clock, sent, add } = setUp()
  add('lost', 'x', 5_000)
  add('late', 'x', 100)
  await clock.advance(100)
  expect(sent).toEqual(['lost x'])
  await clock.advance(10_000)
  expect(sent).toEqual(['lost x'])
})

test('a message that is no longer needed costs nothing', async () => {
  const { clock, sent, add } = setUp()
  for (let n = 0; n < 1_000; n++) add('late', `n${n}`, 0, n === 999)
  await clock.advance(0)
  expect(sent).toEqual(['late n999'])
})

test('the hints of others use up the budget for late nodes, and no other', async () => {
  const { clock, queue, sent, add } = setUp()
  for (let n = 0; n < 1_000; n++) queue.heard()
  add('late', 'x')
  add('silent', 'y')
  await clock.advance(0)
  expect(sent).toEqual(['silent y'])
  await clock.advance(2_000)
  expect(sent).toEqual(['silent y', 'late x'])
})

test('each message waits for its own delay, in whatever order they were added', async () => {
  const { clock, sent, add } = setUp()
  for (const delayMs of [200, 100, 400, 300]) add('late', `${delayMs}`, delayMs)
  for (const dueMs of [100, 200, 300, 400]) {
    await clock.advance(99)
    expect(sent).toEqual([])
    await clock.advance(1)
    expect(sent.splice(0)).toEqual([`late ${dueMs}`])
  }
})

test('a message without a delay goes at once, and one that it causes goes after it', async () => {
  const { clock, queue, sent } = setUp()
  const note = (text: string) => () => sent.push(text) > 0
  const send = () => {
    queue.add({ kind: 'beat', subject: 'y', send: note('second') })
    return note('first')()
  }
  queue.add({ kind: 'beat', subject: 'x', send })
  expect(sent).toEqual(['first'])
  await clock.advance(0)
  expect(sent).toEqual(['first', 'second'])
  queue.add({ kind: 'beat', subject: 'z', send: note('third') })
  expect(sent.at(-1)).toBe('third')
})

test.each(['late', 'lost'] as const)(
  'a newer message of the kind %s replaces a waiting one about a late node',
  async (kind) => {
    const { clock, queue, sent, add } = setUp()
    add('late', 'x', 100)
    queue.add({ kind, subject: 'x', delayMs: 100, send: () => sent.push('newer') > 0 })
    await clock.advance(100)
    expect(sent).toEqual(['newer'])
  },
)

test('when the budget is used up, the message that has waited longest goes first', async () => {
  const { clock, queue, sent, add } = setUp()
  for (let n = 0; n < 1_000; n++) queue.heard()
  for (const delayMs of [20, 30, 10]) add('late', `${delayMs}`, delayMs)
  await clock.advance(10_000)
  expect(sent).toEqual(['late 10', 'late 20', 'late 30'])
})

test('nodes that have heard the same hints do not all send when their budgets return', async () => {
  const clock = new VirtualClock()
  const times = new Set<number>()
  for (let seed = 1; seed <= 10; seed++) {
    const queue = new RepairQueue({ clock, random: new SeededRandom(seed), downPeriodMs: 32_000 })
    for (let n = 0; n < 1_000; n++) queue.heard()
    queue.add({ kind: 'late', subject: 'x', send: () => times.add(clock.now()).size > 0 })
  }
  await clock.advance(1_000)
  expect(times.size).toBeGreaterThan(5)
})

test('a closed queue sends nothing', async () => {
  const { clock, queue, sent, add } = setUp()
  add('lost', 'x', 100)
  queue.close()
  add('lost', 'y')
  await clock.advance(1_000)
  expect(sent).toEqual([])
})
