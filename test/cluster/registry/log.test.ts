import { describe, expect, test } from 'vitest'
import { splitPosition } from '../../../src/registry/observers/log-position.ts'
import type { Logger } from '../../../src/registry/api/types.ts'
import { cluster, simAddress, simulate, SimNode } from '../../../src/testing/index.ts'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'
import { createTracker } from '../../../src/tracker/tracker.ts'
import { createRegistry } from '../../../src/registry/create-registry.ts'
import { PERIOD_MS, service, type Three } from '../scenario.ts'

const MIN_MS = 60_000

/** Collects the warnings and errors of a node, without their revision and incarnation. */
function recordLog(): { readonly logger: Logger; readonly lines: string[] } {
  const lines: string[] = []
  const ignore = (): void => undefined
  const write = (line: string): void => void lines.push(splitPosition(line)[0])
  return { logger: { debug: ignore, info: ignore, warn: write, error: write }, lines }
}

describe('a logger gets a warning that says what to do', () => {
  test('about a seed that does not answer, and that the node is alone, repeated until it answers', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const { logger, lines } = recordLog()
      const seed = simAddress('seed')
      await SimNode.start({ net, name: 'a', join: [seed], options: { logger } })
      await net.run(12 * MIN_MS)
      expect(lines).toHaveLength(6)
      expect(lines[1]).toMatch(new RegExp(`^cannot connect to ${seed}.*Check the option join.*firewall`))
      expect(lines[0]).toMatch(/^this node is alone/)
      expect(lines.slice(2).map((line) => /\([^(]*\)$/.exec(line)?.[0])).toEqual([
        '(still so after 1 min)',
        '(still so after 1 min)',
        '(still so after 11 min)',
        '(still so after 11 min)',
      ])
      await SimNode.start({ net, name: 'seed', join: [], options: {} })
      await net.run(120 * MIN_MS)
      expect(lines).toHaveLength(6)
    })
  })

  test('about a node whose machine is lost, by its name', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const { logger, lines } = recordLog()
      const [, , lost] = await cluster(3, { net, each: (at) => (at === 0 ? { logger } : {}) })
      net.isolate(lost!)
      await net.run(2 * MIN_MS)
      expect(lines.find((line) => line.startsWith('cannot connect'))).toContain(
        `cannot connect to ${lost!.name} (${lost!.id}): no answer`,
      )
    })
  })

  test('about two nodes with one name', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const { logger, lines } = recordLog()
      const [a, b] = await cluster(2, { net, each: (at) => (at === 0 ? { logger } : {}) })
      const transport = net.transport({ id: 'double', join: [a!.address], clock: net.clock })
      const double = await createTracker({ transport, name: b!.name, clock: net.clock, random: net.random })
      await net.run(2 * PERIOD_MS)
      expect(lines).toEqual([
        `two nodes have the name "${b!.name}": ${b!.id} and double. Give each node a name of its own`,
      ])
      await net.run(MIN_MS)
      expect(lines[1]).toContain('still so after 1 min')
      await net.settle(double.close())
    })
  })

  test('about isolation and stale services', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const { logger, lines } = recordLog()
      const options = { stale: 'keep-last', logger } as const
      const [a, b] = (await cluster(3, { net, each: (at) => (at === 0 ? options : {}) })) as Three
      b.registry.register(service('s'))
      await net.run(2 * PERIOD_MS)
      net.isolate(a)
      await net.run(a.options.downPeriodMs + 2 * PERIOD_MS)
      expect(a.registry.lookup('s')).toMatchObject({ stale: true })
      await net.run(0)
      const about = (text: string) => lines.filter((line) => line.includes(text))
      expect(about('2 of 2 other nodes became silent together')).toHaveLength(1)
      expect(about('Check the network of this machine')).toHaveLength(1)
      expect(about('no instance of "s" matches any longer')).toHaveLength(1)
    })
  })

  test('about rejected messages and services', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const { logger, lines } = recordLog()
      const [, b] = await cluster(2, { net, each: (at) => (at === 0 ? { logger } : {}) })
      const monitor = new Monitor()
      b!.tracker.track(monitor, '$service', 'Broken', { version: 'two' })
      for (let times = 0; times < 5; times++) await b!.transport.publish(Uint8Array.of(255, times))
      await net.run(2 * PERIOD_MS)
      expect(lines).toHaveLength(2)
      expect(lines.sort()).toEqual([
        expect.stringMatching(/published "Broken", which is not a valid service.*Correct the program/),
        expect.stringMatching(/^dropped a message from .*Run the same version/),
      ])
      await net.run(MIN_MS)
      expect(lines.slice(2).sort()).toEqual([
        expect.stringContaining('(still so after 1 min)'),
        expect.stringContaining('(4 more times in the last 1 min)'),
      ])
      monitor.close()
      await net.run(60 * MIN_MS)
      expect(lines).toHaveLength(4)
    })
  })

  test('about another process with the same identity', async () => {
    await simulate({ seed: 1 }, async (net) => {
      const { logger, lines } = recordLog()
      const [a, b] = await cluster(2, { net, each: () => ({ logger }) })
      for (const node of [a!, b!]) node.tracker.on('error', () => undefined)
      const { clock, random } = net
      const transport = net.transport({ id: a!.id, address: '/memory/copy', join: [b!.address], clock })
      const copy = await createRegistry({ transport, name: 'copy', clock, random, logger })
      copy.tracker.on('error', () => undefined)
      await net.until('one has closed', 5 * MIN_MS, () => copy.closed || a!.registry.closed)
      const warnings = lines.filter((line) => line.includes('Give each process an identity file of its own'))
      expect(warnings).toHaveLength(1)
      expect([a!.registry.closed, copy.closed].filter((closed) => closed)).toHaveLength(1)
      await net.settle(copy.close())
    })
  })
})
