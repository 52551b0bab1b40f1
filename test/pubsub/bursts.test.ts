import { expect, it } from 'vitest'
import { createPubSub } from '../../src/pubsub/index.ts'
import { simAddress, SimNode, simulate } from '../../src/testing/index.ts'
import { keptLog } from '../support/kept-log.ts'
import { linksOf, lossesOf, members, numbers, publishAll, TOPIC } from './members.ts'

const TIGHT = { maxQueueBytes: 200_000 }

it('a sender that flushes in time loses nothing of a burst', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await members(2, { net }, TIGHT)
    for (const number of numbers(21_000)) {
      expect(a.pubsub.publish(TOPIC, number)).toBe(true)
      // A record has 8 bytes, the topic, the event, two tabs and up to five digits.
      if (number % 7_000 === 6_999) await net.settle(a.pubsub.flush())
    }
    expect([a.seen, b.seen]).toEqual([numbers(21_000), numbers(21_000)])
    expect(a.node.tracker.diagnostics().pubsub).toMatchObject({ sent: 21_000, dropped: 0 })
  }))

it('each turn that is too full causes one problem, and the next turn has room again', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await members(2, { net }, TIGHT)
    const problems: unknown[] = []
    a.pubsub.on('problem', ({ where, error }) => problems.push([where, error.code, error.message]))
    const [text, gap] = ['x'.repeat(90_000), `gap ${a.node.id}`]
    for (const round of [1, 2]) {
      expect(numbers(4).map(() => a.pubsub.publish(TOPIC, text))).toEqual([true, true, false, false])
      expect(problems).toHaveLength(round - 1)
      await net.settle(a.pubsub.flush())
    }
    const problem = [a.node.id, 'ROLLCALL_LIMIT_EXCEEDED', expect.stringMatching(/200000 bytes.*flush\(\)/)]
    expect(problems).toEqual([problem, problem])
    expect(b.seen).toEqual([text, text, gap, text, text, gap])
  }))

it('a node that never joins counts each message of a burst', () =>
  simulate({ seed: 1 }, async (net) => {
    const options = { logger: false as const }
    const { tracker } = await SimNode.start({ net, name: 'a', join: [simAddress('nobody')], options })
    const pubsub = createPubSub(tracker, { ...TIGHT, publishOnly: true })
    expect(numbers(3).map(() => pubsub.publish(TOPIC, new Uint8Array(90_000)))).toEqual([true, true, false])
    await net.settle(pubsub.close())
    expect(tracker.diagnostics().pubsub).toMatchObject({ sent: 3, dropped: 3 })
  }))

it('a short message does not overtake a long one that was dropped', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await members(2, { net }, TIGHT)
    publishAll(a, [1])
    expect(a.pubsub.publish(TOPIC, new Uint8Array(200_000))).toBe(false)
    expect(a.pubsub.publish(TOPIC, 2)).toBe(false)
    await net.settle(a.pubsub.flush())
    expect(b.seen).toEqual([1, `gap ${a.node.id}`])
  }))

it('messages for different members do not add up to a burst', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b, c] = await members(3, { net }, TIGHT)
    const payload = new Uint8Array(120_000)
    for (const { node } of [b, c]) a.pubsub.publish(TOPIC, payload, { to: node.id })
    expect(a.pubsub.publish(TOPIC, payload)).toBe(false)
    await net.settle(a.pubsub.flush())
    a.pubsub.publish(TOPIC, payload)
    expect(a.pubsub.publish(TOPIC, payload, { to: b.node.id })).toBe(false)
    await net.settle(a.pubsub.flush())
    expect([b.messages.length, c.messages.length]).toEqual([2, 2])
  }))

it('messages for the id and for the name of one member add up', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await members(2, { net }, TIGHT)
    a.pubsub.publish(TOPIC, new Uint8Array(120_000), { to: b.node.id })
    expect(a.pubsub.publish(TOPIC, new Uint8Array(120_000), { to: 'b' })).toBe(false)
  }))

it.each(['running', 'stopping'])('a %s node drops the rest of a burst, and each member gets a gap', (way) =>
  simulate({ seed: 1 }, async (net) => {
    const { logger, warnings } = keptLog()
    const [a, b] = await members(2, { net, each: (index) => (index === 0 ? { logger } : {}) }, TIGHT)
    const { id } = a.node
    const { tracker, registry } = a.node
    const stopped = way === 'stopping' ? registry.shutdown() : undefined
    const count = numbers(50_000).filter((number) => a.pubsub.publish(TOPIC, number)).length
    await net.settle(stopped ?? a.pubsub.flush())
    expect(count).toBeGreaterThan(7_000)
    for (const { seen } of [a, b]) expect(seen).toEqual([...numbers(count), `gap ${id}`])
    expect(tracker.diagnostics().pubsub.dropped).toBe(2 * (50_000 - count))
    expect(b.node.tracker.diagnostics().pubsub.lost).toBe(50_000 - count)
    expect(warnings).toEqual([expect.stringContaining(`has dropped ${50_000 - count} messages, because`)])
  }),
)

it('a slow member makes no publish throw, and its sender gets one problem each time that it begins to drop', () =>
  simulate({ seed: 1 }, async (net) => {
    const { logger, warnings } = keptLog()
    const [a, b, c] = await members(3, { net, each: (index) => (index === 0 ? { logger } : {}) }, TIGHT)
    const [problems, sent, missed] = [[] as unknown[], lossesOf(a), lossesOf(b)]
    a.pubsub.on('problem', ({ where, error }) => problems.push([where, error.code]))
    for (const round of [1, 2]) {
      b.node.stall(3_000)
      for (let n = 0; n < 50; n++) {
        a.pubsub.publish(TOPIC, new Uint8Array(20_000))
        await net.run(50)
      }
      expect(linksOf(a).find(({ node }) => node === b.node.id)).toMatchObject({
        waiting: 9,
        waitingBytes: 9 * 20_026,
        behindMs: 450,
      })
      await net.run(10_000)
      expect(problems).toEqual(Array(round).fill([b.node.id, 'ROLLCALL_LIMIT_EXCEEDED']))
    }
    const lost = 100 - b.messages.length
    const sum = (losses: { count: number }[]) => losses.reduce((all, { count }) => all + count, 0)
    expect([c.messages.length, sum(sent), sum(missed)]).toEqual([100, lost, lost])
    expect(sent[0]).toMatchObject({ name: 'default', node: b.node.id, side: 'sender', reason: 'overflow' })
    expect(missed[0]).toMatchObject({ node: a.node.id, side: 'receiver', reason: 'gap' })
    expect(linksOf(a).filter(({ dropped }) => dropped > 0)).toMatchObject([
      { node: b.node.id, dropped: lost },
    ])
    expect(linksOf(b).find(({ node }) => node === a.node.id)).toMatchObject({ waiting: 0, behindMs: 0 })
    expect(warnings.filter((line) => line.includes('pubsub'))).toEqual([
      expect.stringContaining(`for the node b (${b.node.id}), for which more than maxQueueBytes waited`),
    ])
  }))

it('flushTo does not wait for another member', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b, c] = await members(3, { net })
    c.node.stall(3_000)
    publishAll(a, [1])
    await net.settle(a.pubsub.flushTo(b.node.id), 100)
    expect([b.seen, c.seen]).toEqual([[1], []])
  }))
