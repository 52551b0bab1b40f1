import { expect, test } from 'vitest'
import { createRegistry } from '../../../src/registry/create-registry.ts'
import type { Registry } from '../../../src/registry/registry.ts'
import { simulate, type SimulatedNetwork } from '../../../src/testing/index.ts'

const NAMES = ['a', 'b', 'c'] as const

interface Line {
  readonly a: Registry
  readonly b: Registry
  readonly c: Registry
  /** The nodes that `a` allows. */
  readonly allow: Set<string>
}

/** Three nodes in a line, so `a` hears of `c` only from `b`. Each registers a service with its own name. */
async function line(net: SimulatedNetwork, allowed: readonly string[]): Promise<Line> {
  const allow = new Set(allowed)
  const [a, b, c] = await Promise.all(
    NAMES.map((name, at) =>
      createRegistry({
        name,
        administrators: ['c'],
        clock: net.clock,
        random: net.random,
        transport: net.transport({
          id: name,
          address: `/memory/${name}`,
          join: at === 0 ? [] : [`/memory/${NAMES[at - 1]!}`],
          ...(name === 'a' ? { allow } : {}),
        }),
      }),
    ),
  )
  net.limitLinks([
    ['/memory/a', '/memory/b'],
    ['/memory/b', '/memory/c'],
  ])
  for (const registry of [a!, b!, c!]) registry.register({ name: registry.tracker.name, version: '1.0.0' })
  await net.until('b sees all', 20_000, () => b!.services().length === 3)
  return { a: a!, b: b!, c: c!, allow }
}

const shown = (registry: Registry) => registry.services().map(({ name }) => name)

test('a node that is not allowed is never shown, although a member passes its entries on', async () => {
  await simulate({ seed: 1 }, async (net) => {
    const { a, c } = await line(net, ['b'])
    const seen: string[] = []
    a.tracker.on('node_up', ({ node }) => seen.push(node.id))
    await net.run(60_000)
    expect(shown(a)).toEqual(['a', 'b'])
    expect(a.nodes().map(({ id }) => id)).toEqual(['a', 'b'])
    expect(seen).not.toContain('c')
    expect(a.diagnostics().disallowed).toBeGreaterThan(0)
    expect(a.tracker.rejected).toEqual({})
    expect(shown(c)).toEqual(['a', 'b', 'c'])
    expect(c.diagnostics().disallowed).toBe(0)
  })
})

test('a node that is no longer allowed goes down and is forgotten at the next tick, until it is allowed again', async () => {
  await simulate({ seed: 1 }, async (net) => {
    const { a, allow } = await line(net, ['b', 'c'])
    await net.until('a sees all', 20_000, () => shown(a).length === 3)
    const events: string[] = []
    a.on('service_down', ({ instance, reason }) => events.push(`${instance.name} ${reason}`))
    a.tracker.on('node_down', ({ node, reason }) => events.push(`node ${node.id} ${reason}`))
    a.tracker.on('node_purged', ({ node }) => events.push(`purged ${node.id}`))
    allow.delete('c')
    await net.run(2_000)
    expect(events).toEqual(['c disallowed', 'node c disallowed', 'purged c'])
    expect(a.nodes().map(({ id }) => id)).toEqual(['a', 'b'])
    await net.run(60_000)
    expect(shown(a)).toEqual(['a', 'b'])
    allow.add('c')
    await net.until('a sees c again', 60_000, () => shown(a).length === 3)
    expect(events).toHaveLength(3)
  })
})

test('the levers of an administrator end when it is no longer allowed', () =>
  simulate({ seed: 1 }, async (net) => {
    const { a, b, c, allow } = await line(net, ['b', 'c'])
    c.levers.pull({ kind: 'out-of-service', service: 'b', reason: 'test', forMs: 600_000 })
    await net.until('a obeys', 20_000, () => a.levers.list().length === 1)
    allow.delete('c')
    await net.until('a has dropped the lever', 5_000, () => a.levers.list().length === 0)
    expect(b.levers.list()).toHaveLength(1)
    await net.settle(Promise.all([a, b, c].map((registry) => registry.close())))
  }))
