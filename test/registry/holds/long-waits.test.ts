import { expect, test } from 'vitest'
import { SimNode, simAddress, simulate } from '../../../src/testing/index.ts'
import { ask, DOCS, keyLogs, keysOf, take, TOLD_MS, withFleet, work, type Fleet } from './fleet.ts'

/** Each begins a wait, and returns what the log must say about it. */
const WAITS: Record<string, (fleet: Fleet) => Promise<string> | string> = {
  'a holder that was told to end': async ({ nodes: [a, b], instanceOf }) => {
    const { key } = await take(b, keysOf(b)[0])
    instanceOf(b).setState('unready')
    ask(a, key)
    return 'b was told to release it, and has not'
  },
  'a holder that was told to move': async ({ nodes: [a, b], instanceOf }) => {
    const { key } = await b.registry.hold(DOCS, keysOf(b)[0], { movable: true })
    instanceOf(b).update({ weight: 0 })
    ask(a, key, { wait: true })
    return 'b was told to release it, and has not'
  },
  'an owner that does not ask': ({ nodes: [a, b] }) => {
    ask(a, keysOf(b)[0], { wait: true })
    return 'it belongs to b, which leaves it free. Each instance of the service must keep asking for it'
  },
  'a hung node that may have taken the key': ({ nodes: [a, b], instanceOf }) => {
    const [key] = keysOf(b)
    b.stall(25_000)
    instanceOf(a).update({ weight: 1e6 })
    ask(a, key)
    return 'b does not answer, and may hold it'
  },
  'a ready instance': ({ nodes, instanceOf }) => {
    for (const node of nodes) instanceOf(node).setState('unready')
    ask(nodes[0], 'k', { wait: true })
    return 'no instance is ready'
  },
  'another hold of this process': async ({ nodes: [a] }) => {
    ask(a, (await take(a, keysOf(a)[0])).key)
    return 'this process holds it already. Let all users of a key share one hold, and release it'
  },
}

test.each(Object.keys(WAITS))('after 10 s, the log tells of a wait for %s', (name) => {
  const { lines, logger } = keyLogs()
  return withFleet(
    2,
    async (fleet) => {
      const cause = await WAITS[name](fleet)
      await fleet.net.run(9_900)
      expect(lines).toEqual([])
      await fleet.net.run(TOLD_MS)
      expect(lines.map((line) => line.replace(/"(doc \d+|k)"/, 'KEY'))).toEqual([
        `hold has waited 10 s for the key KEY of "Docs": ${cause}`,
      ])
    },
    { logger },
  )
})

test('a standby logs nothing behind a working holder, and names one that hangs', () => {
  const { lines, logger } = keyLogs()
  return withFleet(
    3,
    async ({ net, nodes: [a, b] }) => {
      const { key } = await take(b, keysOf(b)[0])
      for (const node of [a, b]) ask(node, key, { wait: true })
      await net.run(120_000)
      expect(lines).toEqual([])
      b.stall(60_000)
      await net.run(20_000)
      expect(lines).toEqual([expect.stringMatching(/: b does not answer, and may hold it$/)])
    },
    { logger },
  )
})

test('many waits make one line, which is repeated only while they last', () => {
  const { lines, logger } = keyLogs()
  return withFleet(
    2,
    async ({ net, nodes: [a, b] }) => {
      const keys = keysOf(b)
      work(a, keys)
      await net.run(80_000)
      expect(lines).toEqual([
        expect.stringContaining(`"${keys[0]}" (and ${keys.length - 1} more) of "Docs"`),
        expect.stringMatching(/\(still so after 1 min\)$/),
      ])
      work(b, keys)
      await net.run(700_000)
      expect(lines).toHaveLength(2)
    },
    { logger },
  )
})

test('a wait that has ended, and a line that moves, are not logged', () => {
  const { lines, logger } = keyLogs()
  return withFleet(
    2,
    async ({ net, nodes: [a, b] }) => {
      const controller = new AbortController()
      ask(a, keysOf(b)[0], { wait: true, signal: controller.signal })
      ask(a, keysOf(b)[1])
      const line = Array.from({ length: 5 }, () => ask(a, keysOf(a)[0]))
      await net.run(5_000)
      controller.abort()
      for (const request of line) {
        request.hold.release()
        await net.run(6_000)
      }
      expect(lines).toEqual([])
    },
    { logger },
  )
})

test('a node that cannot join says that its hold waits for that', () =>
  simulate({ seed: 1 }, async (net) => {
    const { lines, logger } = keyLogs()
    const node = await SimNode.start({ net, name: 'a', join: [simAddress('gone')], options: { logger } })
    node.registry.register(DOCS)
    ask(node, 'line" break')
    await net.run(11_000)
    expect(lines).toEqual([
      'hold has waited 10 s for the key "line\\" break" of "Docs": this node is joining its cluster, or catches up after a pause',
    ])
  }))

test('a cause that has ended is not repeated while another one lasts', () => {
  const { lines, logger } = keyLogs()
  return withFleet(
    2,
    async ({ net, nodes: [a, b] }) => {
      const hold = await take(a, keysOf(a)[0])
      ask(a, hold.key)
      ask(a, keysOf(b)[0], { wait: true })
      await net.run(20_000)
      hold.release()
      await net.run(60_000)
      expect(lines.slice(2)).toEqual([expect.stringMatching(/leaves it free.*still so/)])
    },
    { logger },
  )
})
