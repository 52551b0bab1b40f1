import { expect, test } from 'vitest'
import { Monitor } from '../../../src/index.ts'
import { HOLD_TOPIC } from '../../../src/registry/state/claims.ts'
import type { SimNode } from '../../../src/testing/index.ts'
import { DOCS, KEYS, keysOf, routeOf, take, TOLD_MS, withFleet } from '../holds/fleet.ts'

const explain = ({ registry }: SimNode, key: string) =>
  registry.explain('Docs', undefined, { balance: 'owner', key })
const holders = (node: SimNode, key: string) => explain(node, key).filter((each) => 'heldSince' in each)

test('explain names the holder of a key until its release, also when its instance is unready or has ended', () =>
  withFleet(2, async ({ net, nodes: [a, b], instanceOf }) => {
    const key = keysOf(b!)[0]!
    expect(holders(a!, key)).toEqual([])
    const heldSince = net.clock.wallNow()
    const hold = await take(b!, key)
    const held = `It has held "${key}" since ${new Date(heldSince).toISOString()}`
    const waits = `${held}, and the next holder waits for its release`
    await net.run(TOLD_MS)
    expect(holders(a!, key)).toMatchObject([
      {
        node: b!.id,
        returned: true,
        heldSince,
        text: `Docs 1.0.0 on b is returned for the key "${key}". ${held}`,
      },
    ])
    instanceOf(b!).setState('unready')
    await net.run(TOLD_MS)
    expect(holders(a!, key)).toMatchObject([
      {
        node: b!.id,
        returned: false,
        reason: 'state',
        heldSince,
        text: expect.stringContaining(waits) as unknown,
      },
    ])
    instanceOf(b!).unregister()
    await net.run(TOLD_MS)
    expect(explain(a!, key)).toMatchObject([
      { node: a!.id, returned: true },
      {
        instance: undefined,
        node: b!.id,
        returned: false,
        reason: 'unlisted',
        heldSince,
        text: `Docs on b has ended, or is hidden by a freeze. ${waits}`,
      },
    ])
    hold.release()
    await net.run(TOLD_MS)
    expect(explain(a!, key)).toHaveLength(1)
  }))

test.each([1e300, -1e300])('a claim since %d has an unknown time', (since) =>
  withFleet(2, async ({ net, nodes: [a, b] }) => {
    b!.tracker.track(new Monitor(), HOLD_TOPIC, 'odd', { service: 'Docs', ref: 0, since })
    await net.run(TOLD_MS)
    expect(holders(a!, 'odd')[0]?.text).toContain('since an unknown time')
  }),
)

test('explain follows a holder against the hash, and why says that it cannot', () =>
  withFleet(1, async ({ net, nodes: [a], join }) => {
    for (const key of KEYS) await take(a!, key)
    const b = await join('b')
    b.registry.register(DOCS)
    await net.run(TOLD_MS)
    const key = KEYS.find((each) => routeOf(b, each, 'hash') === b.id)!
    expect(explain(b, key).filter(({ returned }) => returned)).toMatchObject([{ node: a!.id }])
    expect(b.registry.why('Docs', undefined, { balance: 'owner', key }).text).toContain('if the key was held')
    expect(b.registry.why('Docs', undefined, { balance: 'hash', key }).text).not.toContain('held')
  }))

test('explain counts the keys that each instance holds of this service', () =>
  withFleet(2, async ({ net, nodes: [a, b] }) => {
    b!.registry.register({ name: 'Other', version: '1.0.0' })
    await net.settle(b!.registry.hold('Other', 'k'))
    for (const key of keysOf(b!).slice(0, 3)) await take(b!, key)
    await net.run(TOLD_MS)
    const counts = a!.registry.explain('Docs').map(({ node, heldKeys }) => [node, heldKeys])
    expect(Object.fromEntries(counts)).toEqual({ [a!.id]: undefined, [b!.id]: 3 })
  }))
