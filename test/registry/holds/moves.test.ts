import { describe, expect, test } from 'vitest'
import type { Hold } from '../../../src/index.ts'
import { createClient, serve } from '../../../src/service/index.ts'
import type { SimNode } from '../../../src/testing/index.ts'
import { pull } from '../operations/levers/lever-cluster.ts'
import { ALL_KEYS, ask, DOCS, keyLogs, KEYS, keysIn, keysOf, reasonOf, routeOf } from './fleet.ts'
import { TOLD_MS, withFleet, work, type Fleet } from './fleet.ts'

const movable = true
const MANY = Array.from({ length: 400 }, (_, at) => `key ${at}`)

const shareOf = (node: SimNode, keys: string[]) =>
  keys.filter((key) => routeOf(node, key, 'hash') === node.id).sort()
const takeAll = (node: SimNode, keys: string[], options = { movable }) =>
  node.net.settle(Promise.all(keys.map((key) => node.registry.hold(DOCS, key, options))))
const told = (holds: Hold[]) => holds.filter(({ signal }) => signal.aborted)

const CHANGES: Record<string, (fleet: Fleet) => unknown> = {
  'a further instance in one process': ({ nodes: [a] }) => a.registry.register({ ...DOCS, weight: 3 }),
  'a higher weight': ({ instanceOf, nodes: [, b] }) => instanceOf(b).update({ weight: 5 }),
  'the weight 0': ({ instanceOf, nodes: [, b] }) => instanceOf(b).update({ weight: 0 }),
  'a lever shift': ({ nodes: [a] }) => {
    a.registry.register({ ...DOCS, version: '2.0.0' })
    pull(a, { kind: 'shift', service: 'Docs', version: '2.0.0', percent: 80 })
  },
  'the end of a lever out-of-service': ({ nodes: [a, b] }) =>
    pull(a, { kind: 'out-of-service', node: b.id, forMs: 3_000 }),
}

test.each(Object.keys(CHANGES))('movable keys follow the hash after %s', (change) =>
  withFleet(3, async (fleet) => {
    const { net, nodes } = fleet
    const open = nodes.map((node) => work(node, KEYS, { movable }, 300))
    await net.run(TOLD_MS)
    CHANGES[change](fleet)
    for (let step = 0; step < 100; step++) {
      await net.run(100)
      expect(keysIn(...open)).toEqual([...new Set(keysIn(...open))])
    }
    expect(open.map((holds) => keysIn(holds))).toEqual(nodes.map((node) => shareOf(node, KEYS)))
    const idOf = (key: string, balance: 'owner' | 'hash') =>
      nodes[0]!.registry.explain(DOCS, '*', { balance, key }).find(({ returned }) => returned)?.instance?.id
    expect(KEYS.filter((key) => idOf(key, 'owner') !== idOf(key, 'hash'))).toEqual([])
  }),
)

test('only the movable keys of the new instance are told to move, and calls go there before the release', () =>
  withFleet(1, async ({ net, nodes: [a], join }) => {
    const [moving, staying] = [
      await takeAll(a, KEYS.slice(0, 30)),
      await takeAll(a, KEYS.slice(30), { movable: false }),
    ]
    const b = await join('b')
    b.registry.register(DOCS)
    await net.run(TOLD_MS)
    expect([
      told(moving)
        .map(({ key }) => key)
        .sort(),
      told(staying),
    ]).toEqual([shareOf(b, KEYS.slice(0, 30)), []])
    const [hold] = told(moving)
    expect(reasonOf(hold)).toMatchObject({
      code: 'ROLLCALL_NOT_OWNER',
      message: 'release this key of "Docs": it moves to b',
    })
    expect([routeOf(a, hold.key), routeOf(b, hold.key)]).toEqual([b.id, b.id])
    const texts = b.registry.explain(DOCS, '*', { balance: 'owner', key: hold.key }).map(({ text }) => text)
    expect(texts.join()).toContain('the next holder waits for its release')
    const [next, late] = [ask(b, hold.key), ask(a, hold.key)]
    await net.run(TOLD_MS)
    expect([next.state, late.state]).toEqual(['pending', 'ROLLCALL_NOT_OWNER'])
    hold.release()
    await net.run(20)
    expect(next.state).toBe('held')
  }))

test('at most 32 moves are open, each release starts one more, and a key that the hash gives back stays', () =>
  withFleet(1, async ({ net, nodes: [a], join }) => {
    const holds = await takeAll(a, MANY)
    const instance = (await join('b')).registry.register(DOCS)
    await net.run(5 * TOLD_MS)
    expect(told(holds)).toHaveLength(32)
    for (const hold of [
      ...told(holds).slice(0, 5),
      ...holds.filter((each) => !each.signal.aborted).slice(-5),
    ])
      hold.release()
    await net.run(TOLD_MS)
    expect(told(holds)).toHaveLength(37)
    instance.update({ weight: 0 })
    await net.run(TOLD_MS)
    for (const hold of told(holds)) hold.release()
    await net.run(TOLD_MS)
    expect(told(holds)).toHaveLength(37)
  }))

test('a key whose target hangs before its turn stays, and the others still move', () =>
  withFleet(1, async ({ net, nodes: [a], join }) => {
    const holds = await takeAll(a, MANY)
    const [b, c] = [await join('b'), await join('c')]
    for (const node of [b, c]) node.registry.register(DOCS)
    await net.run(TOLD_MS)
    const [first, ofC] = [told(holds), shareOf(c, MANY)]
    b.stall(14_000)
    await net.until('a suspects b', 10_000, () => a.tracker.suspicionOf(b.id) !== undefined)
    for (const hold of holds) hold.signal.addEventListener('abort', hold.release)
    for (const hold of first) hold.release()
    await net.run(100)
    const keysOfHolds = (some: Hold[]) => new Set(some.map(({ key }) => key))
    expect(keysOfHolds(told(holds))).toEqual(keysOfHolds(first).union(new Set(ofC)))
  }))

test('a hold that has already aborted takes no place among the open moves', () =>
  withFleet(1, async ({ net, nodes: [a], instanceOf, join }) => {
    await takeAll(a, MANY.slice(0, 200))
    instanceOf(a).setState('unready')
    instanceOf(a).clearState()
    const holds = await takeAll(a, MANY.slice(200))
    ;(await join('b')).registry.register(DOCS)
    await net.run(TOLD_MS)
    expect(told(holds)).toHaveLength(32)
  }))

test('holders that release at once move all keys, 32 in a turn', () =>
  withFleet(1, async ({ net, nodes: [a], join }) => {
    const holds = await takeAll(a, MANY)
    let [inTurn, most] = [0, 0]
    for (const hold of holds) {
      hold.signal.addEventListener('abort', () => {
        if (inTurn++ === 0) net.clock.setTimer(() => (inTurn = 0), 0)
        hold.release()
        most = Math.max(most, inTurn)
      })
    }
    const b = await join('b')
    b.registry.register(DOCS)
    await net.run(TOLD_MS)
    expect([told(holds).length, most]).toEqual([shareOf(b, MANY).length, 32])
  }))

test('no key is told to move to a node that is suspected, until it answers', () =>
  withFleet(2, async ({ net, nodes: [a, b], instanceOf }) => {
    const holds = await takeAll(a, keysOf(a))
    b.stall(12_000)
    await net.until('a suspects b', 10_000, () => a.tracker.suspicionOf(b.id) !== undefined)
    instanceOf(a).update({ weight: 0 })
    await net.run(3_000)
    expect(told(holds)).toEqual([])
    await net.run(15_000)
    expect(told(holds)).toEqual(holds)
  }))

test('the moves stop when their target hangs', () =>
  withFleet(1, async ({ net, nodes: [a], join }) => {
    const holds = await takeAll(a, MANY)
    const b = await join('b')
    b.registry.register(DOCS)
    await net.run(TOLD_MS)
    b.stall(12_000)
    await net.until('a suspects b', 10_000, () => a.tracker.suspicionOf(b.id) !== undefined)
    for (const hold of told(holds)) hold.release()
    await net.run(TOLD_MS)
    expect(told(holds)).toHaveLength(32)
    await net.run(15_000)
    expect(told(holds)).toHaveLength(64)
  }))

test('no key is told to move to an instance that a lever has added', () =>
  withFleet(1, async ({ net, nodes: [a] }) => {
    const holds = await takeAll(a, KEYS)
    pull(a, { kind: 'add-instance', service: 'Docs', version: '1.0.0', address: 'h:1' })
    await net.run(5 * TOLD_MS)
    expect([told(holds), shareOf(a, KEYS).length < 50]).toEqual([[], true])
  }))

test('a lever for one node, and a freeze, move no key', () =>
  withFleet(2, async ({ net, nodes: [a] }) => {
    const holds = await takeAll(a, keysOf(a))
    pull(a, { kind: 'out-of-service', node: a.id, scope: 'node' })
    a.registry.freeze()
    await net.run(5 * TOLD_MS)
    expect(told(holds)).toEqual([])
  }))

test('movable must be true or false', () =>
  withFleet(1, async ({ nodes: [a] }) => {
    await expect(a.registry.hold(DOCS, 'k', { movable: 'yes' as never })).rejects.toThrow(
      'The option movable is "yes": must be true or false',
    )
  }))

describe('an instance within its observeMs', () => {
  const answer = (status: number) => (_: unknown, response: { writeHead(status: number): { end(): void } }) =>
    response.writeHead(status).end()

  test.each([
    [400, 1],
    [400, 4],
    [24, 4],
    [6, 1],
  ])('gets a sample of %i keys of %i holders, and the rest when it has passed', (count, holders) =>
    withFleet(
      holders,
      async ({ net, nodes, join }) => {
        const keys = MANY.slice(0, count)
        const open = nodes.map((node) => work(node, keys, { movable }, 100))
        const fresh = await join('fresh')
        await net.run(TOLD_MS)
        const served = serve(fresh.registry, DOCS, answer(200), { observeMs: 20_000 })
        await net.run(15_000)
        // Nobody asks for the keys that have moved, and yet no others follow them.
        const [share, moved] = [shareOf(fresh, keys), count - keysIn(...open).length]
        if (share.length <= 12) expect(moved).toBeGreaterThanOrEqual(Math.min(3, share.length))
        else expect(moved / share.length).toSatisfy((part: number) => part > 0.15 && part < 0.35)
        expect(moved).toBeLessThanOrEqual(Math.max(3, share.length / 2))
        await net.settle(served)
        const taken = work(fresh, keys, { movable })
        await net.run(5 * TOLD_MS)
        expect(keysIn(taken)).toEqual(share)
      },
      { logger: keyLogs().logger },
    ),
  )

  test('gets no further keys when other things change, although those of its sample are free', () =>
    withFleet(1, async ({ net, nodes: [a], join }) => {
      const open = work(a, MANY.slice(0, 16), { movable })
      serve((await join('fresh')).registry, DOCS, answer(200), { observeMs: 60_000 }).catch(() => undefined)
      await net.run(TOLD_MS)
      const kept = keysIn(open)
      for (const name of ['x', 'y']) {
        ;(await join(name)).registry.register({ ...DOCS, weight: 0 })
        await net.run(TOLD_MS)
      }
      expect([keysIn(open), kept.length < 16]).toEqual([kept, true])
    }))

  test('stalls the rollout if it fails the calls of its sample', () =>
    withFleet(
      2,
      async ({ net, nodes, join }) => {
        const open = nodes.map((node) => work(node, KEYS, { movable }))
        const fresh = await join('fresh')
        let isReady = false
        void serve(fresh.registry, DOCS, answer(500), { observeMs: 5_000 }).then(
          () => (isReady = true),
          () => undefined,
        )
        await net.run(TOLD_MS)
        const client = createClient(nodes[0].registry, DOCS)
        const sample = ALL_KEYS.filter((key) => !keysIn(...open).includes(key))
        for (const key of sample)
          expect((await net.settle(client('/', { balance: 'owner', key }))).status).toBe(500)
        await net.run(120_000)
        expect([isReady, keysIn(...open).length]).toEqual([false, KEYS.length - sample.length])
        expect(sample.length).toSatisfy((size: number) => size >= 3 && size < 10)
      },
      { logger: keyLogs().logger },
    ))

  test.each([
    [false, 'Other instances hold keys, and get all requests for them. Give those holds the option movable'],
    [true, 'That is normal at a first deployment'],
  ])('counts a 421 as no request, and its warning fits holds with movable: %s', (isMovable, text) => {
    const warnings = keyLogs(/untested/)
    return withFleet(
      1,
      async ({ net, nodes: [a], join }) => {
        await takeAll(a, ['k'], { movable: isMovable })
        const fresh = await join('fresh')
        const served = serve(fresh.registry, DOCS, answer(421), { observeMs: 5_000 })
        await net.run(TOLD_MS)
        const response = await net.settle(createClient(a.registry, DOCS)('/', { node: fresh.id }))
        await net.settle(served)
        expect(response.status).toBe(421)
        expect(warnings.lines).toEqual([
          expect.stringContaining(`it had no request, so it is untested. ${text}`),
        ])
      },
      { logger: warnings.logger },
    )
  })
})
