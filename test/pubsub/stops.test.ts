import { expect, it } from 'vitest'
import { cluster, simulate } from '../../src/testing/index.ts'
import { keptLog } from '../support/kept-log.ts'
import { listen, members, numbers, publishAll, slowDown, TOPIC } from './members.ts'

it.each(['pubsub', 'node'])(
  'a member that pauses gets a gap if a sender comes, and its %s closes meanwhile',
  (what) =>
    simulate({ seed: 1 }, async (net) => {
      const { logger, warnings } = keptLog()
      const [a, b, c] = await cluster(3, { net, each: (index) => (index === 2 ? { logger } : {}) })
      const [awake, paused] = [listen(a!), listen(b!)]
      await net.settle(paused.pubsub.whenReady())
      b!.stall(8_000)
      const { pubsub } = listen(c!, { publishOnly: true })
      pubsub.publish(TOPIC, 1)
      await net.settle(what === 'pubsub' ? pubsub.close() : c!.close())
      await net.run(60_000)
      expect([awake.seen, paused.seen]).toEqual([[1], [`gap ${c!.id}`]])
      expect(warnings.filter((line) => line.includes('pubsub'))).toEqual([
        expect.stringContaining(`the node b (${b!.id}) has not confirmed its last 1 messages`),
      ])
    }),
)

it.each([
  ['the rest of graceMs, and 1 s more', 0, 4_000],
  ['1 s after a drain that has used graceMs', 3_000, 4_000],
])('a shutdown gives the messages for a slow member %s', (_, workMs, endMs) =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await members(2, { net })
    net.setFaults(a.node, b.node, { bytesPerSecond: 100_000 })
    for (let count = 0; count < 1_000; count++) a.pubsub.publish(TOPIC, 'x'.repeat(1_000))
    const until = () => new Promise((resolve) => net.clock.setTimer(() => resolve(0), workMs))
    const startedAt = net.clock.now()
    await net.settle(a.node.registry.shutdown({ graceMs: 3_000, settleMs: 0, until }), 600_000)
    // The goodbye follows.
    expect(net.clock.now() - startedAt).toBeGreaterThanOrEqual(endMs)
    expect(net.clock.now() - startedAt).toBeLessThan(endMs + 900)
    await net.until('the member knows of its loss', 60_000, () => b.seen.at(-1) === `gap ${a.node.id}`)
    expect(b.messages.length).toBeGreaterThan(20)
  }),
)

it.each(['close', 'shutdown'] as const)(
  'after the %s of its node, publish drops, counts and logs once',
  (stop) =>
    simulate({ seed: 1 }, async (net) => {
      const { logger, warnings } = keptLog()
      const [a, b] = await members(2, { net, each: (index) => (index === 0 ? { logger } : {}) })
      const { registry } = a.node
      a.pubsub.on('close', () => publishAll(a, [1]))
      await net.settle(registry[stop]())
      publishAll(a, [2, 3])
      await net.settle(a.pubsub.flush())
      await net.run(10_000)
      expect([b.seen, registry.diagnostics().pubsub.dropped]).toEqual([[], 3])
      expect(warnings).toEqual([expect.stringContaining('because this node has left')])
      await a.pubsub.close()
      expect(() => publishAll(a, [4])).toThrow(expect.objectContaining({ code: 'ROLLCALL_CLOSED' }))
    }),
)

it('a shutdown gives up the backlog of the own subscribers at its deadline, and logs that', () =>
  simulate({ seed: 1 }, async (net) => {
    const { logger, warnings } = keptLog()
    const [a, b] = await members(2, { net, each: (index) => (index === 0 ? { logger } : {}) })
    const { registry } = a.node
    slowDown(a)
    publishAll(a, numbers(10_000))
    const startedAt = net.clock.now()
    await net.settle(registry.shutdown({ graceMs: 3_000, settleMs: 0 }))
    expect(net.clock.now() - startedAt).toSatisfy((ms: number) => ms >= 4_000 && ms <= 4_500)
    await net.run(10_000)
    expect(b.seen).toEqual(numbers(10_000))
    const rest = 10_000 - a.seen.length
    expect(a.seen).toEqual(numbers(10_000 - rest))
    expect(registry.diagnostics().pubsub.dropped).toBe(rest)
    expect(warnings).toEqual([expect.stringContaining(`has not confirmed its last ${rest} messages`)])
  }))
