import { expect, test } from 'vitest'
import { cluster, simulate } from '../../../src/testing/index.ts'
import { pull } from '../operations/levers/lever-cluster.ts'
import { ALL_KEYS, ask, DOCS, keysIn, keysOf, withFleet, work, type Asked, type Fleet } from './fleet.ts'

const isOpen = ({ state, hold }: Asked) => state === 'held' && !hold.signal.aborted

/**
 * `d` starts an instance, and `b` dies `crashMs` later. `a` hears of `d` only after `delayMs`. Both ask for the keys of `b`.
 * Returns a function that lists the distinct numbers of holders of those keys.
 */
async function crashAfterStart({ net, nodes: [a, b], join }: Fleet, delayMs: number, crashMs: number) {
  const d = await join('d')
  await net.run(10_000)
  const keys = keysOf(b)
  net.setFaults(a, d, { delayMs: [delayMs, delayMs] })
  net.setFaults(b, a, { gossipLoss: 1 })
  d.registry.register({ ...DOCS, weight: 1e6 })
  const requests = keys.map((key) => [a, d].map((node) => ask(node, key, { wait: true })))
  await net.run(crashMs)
  b.crash()
  return () => [...new Set(requests.map((pair) => pair.filter(isOpen).length))]
}

test.each([30, 100, 210])(
  'with a delay of 150 ms, a crash %i ms after a start gives no key two holders',
  (crashMs) =>
    withFleet(2, async (fleet) => {
      const holders = await crashAfterStart(fleet, 150, crashMs)
      for (let ms = 0; ms < 2_000; ms += 10) {
        await fleet.net.run(10)
        expect(holders()).not.toContain(2)
      }
      expect(holders()).toEqual([1])
    }),
)

// This is the exception to H1 in the protocol: until then, the keys have two holders.
test('with a delay of 400 ms, each key has one holder once the claims have met', () =>
  withFleet(2, async (fleet) => {
    const holders = await crashAfterStart(fleet, 400, 300)
    await fleet.net.run(500)
    expect(holders()).toEqual([1])
  }))

test.each([600, 800, 1_000, 1_200])(
  'a split %i ms after the start of a cluster, and a lever on one side, give no key two holders',
  (splitMs) =>
    simulate({ seed: 1, delayMs: [100, 150] }, async (net) => {
      const nodes = await cluster(5, { net, formWithinMs: 0, administrators: ['a-1'] })
      for (const [at, { registry }] of nodes.entries()) registry.register({ ...DOCS, version: `1.${at}.0` })
      const open = nodes.map((node) => work(node))
      await net.run(splitMs)
      net.partition(nodes.slice(0, 3), nodes.slice(3))
      pull(nodes[0], { kind: 'shift', service: 'Docs', version: '1.0.0', percent: 60 })
      for (let ms = 0; ms < 40_000; ms += 100) {
        await net.run(100)
        expect(keysIn(...open)).toEqual([...new Set(keysIn(...open))])
      }
      expect(keysIn(...open.slice(0, 3))).toEqual(ALL_KEYS)
    }),
)
