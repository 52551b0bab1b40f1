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
