import { expect, test } from 'vitest'
import { DOCS, keysOf, take, withFleet } from './fleet.ts'

test.each([0, 1, 2])('the larger side keeps its holds if node %i of three is cut off', (cut) =>
  withFleet(3, async ({ net, nodes }) => {
    const holds = []
    for (const node of nodes) holds.push(await take(node, keysOf(node)[0]))
    net.isolate(nodes[cut])
    await net.run(60_000)
    expect(holds.map(({ signal }) => signal.aborted)).toEqual(nodes.map((_, at) => at === cut))
  }),
)

test('owns follows a split that ends before any node is down', () =>
  withFleet(3, async ({ net, nodes: [, , c] }) => {
    const [key] = keysOf(c)
    const owns = () => c.registry.owns(DOCS, '*', { key })
    expect(owns()).toBe(true)
    net.isolate(c)
    await net.run(c.options.downPeriodMs / 2 + 10)
    expect(owns()).toBe(false)
    net.heal()
    await net.until('c owns its key again', 10_000, owns)
    expect(c.registry.owns('Unknown', '*', { key })).toBe(false)
  }))
