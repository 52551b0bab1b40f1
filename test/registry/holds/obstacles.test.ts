import { expect, test } from 'vitest'
import { Monitor } from '../../../src/index.ts'
import { createClient, serve } from '../../../src/service/index.ts'
import { cluster, simulate } from '../../../src/testing/index.ts'
import { pull } from '../operations/levers/lever-cluster.ts'
import { ask, DOCS, KEYS, keysOf, routeOf, take, TOLD_MS, withFleet } from './fleet.ts'

const NOT_OWNER = 'ROLLCALL_NOT_OWNER'

test('a node with a partial copy of another one takes no key, until there is room', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b] = await cluster(2, { net, each: (at) => (at === 0 ? { maxReplicaBytes: 1_000_000 } : {}) })
    a.registry.register(DOCS)
    b.registry.register(DOCS)
    await net.run(TOLD_MS)
    const [held, key] = keysOf(a)
    const hold = await take(a, held)
    const monitor = new Monitor()
    for (let at = 0; at < 200; at++) b.tracker.track(monitor, 'ballast', String(at), String(at).padEnd(5_000))
    await net.run(5 * TOLD_MS)
    const [refused, waiting] = [ask(a, key), ask(a, key, { wait: true })]
    await net.run(TOLD_MS)
    expect(refused.error.message).toContain('maxReplicaBytes')
    expect([waiting.state, hold.signal.aborted]).toEqual(['pending', false])
    monitor.close()
    await net.until('a takes the key', 120_000, () => waiting.state === 'held')
  }))

test.each([
  ['hears this node', 1, TOLD_MS],
  ['has no room for the writes of this node', 0, 16_000],
])('a node that takes no keys, and %s, delays none for long', (_, crowded, limitMs) =>
  simulate({ seed: 1 }, async (net) => {
    const nodes = await cluster(3, { net, each: (at) => (at === 2 ? { maxReplicaBytes: 1_000_000 } : {}) })
    const [a] = nodes
    const [instance] = nodes.map(({ registry }) => registry.register(DOCS))
    await net.run(TOLD_MS)
    ;(await take(a, keysOf(a)[0])).release()
    const monitor = new Monitor()
    for (let at = 0; at < 200; at++)
      nodes[crowded].tracker.track(monitor, 'ballast', String(at), String(at).padEnd(5_000))
    await net.run(5 * TOLD_MS)
    instance.update({ weight: 200 })
    const requests = keysOf(a).map((key) => ask(a, key, { wait: true }))
    await net.run(limitMs)
    expect(new Set(requests.map(({ state }) => state))).toEqual(new Set(['held']))
  }),
)

test('a node without room for its roster rejects, and takes keys when there is room', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a] = await cluster(1, { net, maxEntriesPerNode: 2 })
    const monitor = new Monitor()
    for (const key of ['x', 'y']) a.tracker.track(monitor, 'ballast', key, 0)
    a.registry.register(DOCS)
    const request = ask(a, 'k', { wait: true })
    await net.run(TOLD_MS)
    expect(request.state).toBe('ROLLCALL_LIMIT_EXCEEDED')
    monitor.close()
    await net.run(200)
    expect((await take(a, 'k')).key).toBe('k')
  }))

test('an instance that authorize refuses gets no keys, and delays none', () =>
  simulate({ seed: 1 }, async (net) => {
    let isAllowed = false
    const authorize = ({ name }: { name: string }) => name === 'a' || isAllowed
    const [a, b] = await cluster(2, { net, each: (at) => (at === 0 ? { authorize } : {}) })
    a.registry.register(DOCS)
    b.registry.register(DOCS)
    await net.run(TOLD_MS)
    const [first, second] = keysOf(b)
    const stranger = ask(b, first)
    await take(a, first)
    isAllowed = true
    a.registry.reauthorize()
    const late = ask(a, second)
    await net.run(TOLD_MS)
    expect([stranger.state, late.state]).toEqual([NOT_OWNER, NOT_OWNER])
    expect((await take(b, second)).key).toBe(second)
  }))

test('an instance that a lever adds for the cluster takes its keys away, and one for a node does not', () =>
  withFleet(1, async ({ net, nodes: [a] }) => {
    const added = { kind: 'add-instance', service: 'Docs', version: '1.0.0', address: 'h:1' } as const
    const heldKeys = async () => {
      const requests = KEYS.map((key) => ask(a, key))
      await net.run(TOLD_MS)
      const held = requests.filter(({ state }) => state === 'held')
      for (const { hold } of held) hold.release()
      return held.map(({ key }) => key)
    }
    const local = pull(a, { ...added, scope: 'node' })
    expect(await heldKeys()).toEqual(KEYS)
    a.registry.levers.release(local)
    pull(a, added)
    expect(keysOf(a).length).toBeLessThan(50)
    expect(await heldKeys()).toEqual(keysOf(a))
  }))

test.each([
  ['cluster', false],
  ['node', true],
] as const)('under a lever limit-removal for the %s, an unready holder aborts: %s', (scope, aborts) =>
  withFleet(1, async ({ nodes: [a], instanceOf }) => {
    const hold = await take(a, 'k')
    pull(a, { kind: 'limit-removal', service: 'Docs', maxShare: 0, windowMs: 60_000, scope })
    instanceOf(a).setState('unready')
    expect(hold.signal.aborted).toBe(aborts)
  }),
)

test('a node that wakes from a pause takes no key that the other one has taken meanwhile', () =>
  withFleet(2, async ({ net, nodes: [a, b] }) => {
    const [key] = keysOf(b)
    const requests: ReturnType<typeof ask>[] = []
    b.clock.setTimer(() => requests.push(ask(b, key, { wait: true })), 0)
    b.stall(60_000)
    await net.run(40_000)
    const hold = await take(a, key)
    await net.run(40_000)
    expect([requests[0].state, routeOf(b, key)]).toEqual(['pending', a.id])
    hold.release()
    await net.run(50)
    expect(requests[0].state).toBe('held')
  }))

test('entries in the topics of holds that are not valid change nothing', () =>
  withFleet(2, async ({ net, nodes: [a, b], join }) => {
    const c = await join('c')
    const [key] = keysOf(a)
    for (const meta of [null, 7, {}, { service: 'Docs', ref: 1 }, { service: 'Docs', since: 1 }]) {
      c.tracker.track(new Monitor(), '$hold', key, meta)
      b.tracker.track(new Monitor(), '$roster', 'Docs', meta)
    }
    await net.run(TOLD_MS)
    expect((await take(a, key)).signal.aborted).toBe(false)
  }))

test('hold works inside a listener, and a listener of the abort may release, ask again and close', () =>
  withFleet(1, async ({ net, nodes: [a], instanceOf }) => {
    const requests: ReturnType<typeof ask>[] = []
    a.registry.once('service_changed', () => requests.push(ask(a, 'k'), ask(a, 'other')))
    instanceOf(a).update({ metadata: { changed: true } })
    await net.run(0)
    const { hold } = requests[0]!
    const other = requests[1]!
    let closed: Promise<void> | undefined
    hold.signal.addEventListener('abort', () => {
      for (const each of [hold, other.hold]) each.release()
      requests.push(ask(a, 'k', { wait: true }))
      closed = a.registry.close()
    })
    instanceOf(a).setState('unready')
    await net.settle(closed!, 1_000)
    expect([requests[2].state, other.hold.signal.aborted]).toEqual(['ended', false])
  }))

test.each([
  { kind: 'shift', service: 'Docs', version: '1.1.0', percent: 20 },
  { kind: 'out-of-service', service: 'Docs', node: 'a' },
] as const)('if one node does not obey a lever $kind, each key still has one holder', (lever) =>
  simulate({ seed: 1 }, async (net) => {
    const nodes = await cluster(3, { net, each: (at) => (at === 2 ? {} : { administrators: ['a-1'] }) })
    nodes.forEach(({ registry }, at) => registry.register({ ...DOCS, version: at === 1 ? '1.1.0' : '1.0.0' }))
    await net.run(TOLD_MS)
    pull(nodes[0], lever)
    await net.run(TOLD_MS)
    const routed = nodes.flatMap((node) => KEYS.filter((key) => routeOf(nodes[0], key) === node.id))
    const requests = nodes.flatMap((node) => KEYS.map((key) => ask(node, key, { wait: true })))
    await net.run(TOLD_MS)
    expect(requests.filter(({ state }) => state === 'held').map(({ key }) => key)).toEqual(routed)
  }),
)

test('nodes that keep different instances under a lever limit-removal agree on the keys', () =>
  withFleet(4, async ({ net, nodes, instanceOf, join }) => {
    pull(nodes[0], {
      kind: 'limit-removal',
      service: 'Docs',
      maxShare: 0.25,
      windowMs: 600_000,
      forMs: 600_000,
    })
    for (const node of nodes.slice(1)) {
      await net.run(TOLD_MS)
      instanceOf(node).setState('unready')
    }
    const late = await join('late')
    late.registry.register(DOCS)
    await net.run(3 * TOLD_MS)
    const requests = [...nodes, late].flatMap((node) => KEYS.map((key) => ask(node, key, { wait: true })))
    await net.run(TOLD_MS)
    const held = requests.filter(({ state }) => state === 'held').map(({ key }) => key)
    expect(held.sort()).toEqual(KEYS.toSorted())
  }))

test('nodes whose instances authorize refuses do not count in a split', () =>
  simulate({ seed: 1 }, async (net) => {
    const nodes = await cluster(3, { net, authorize: ({ name }) => name === 'a' })
    for (const node of nodes) node.registry.register(DOCS)
    await net.run(TOLD_MS)
    const hold = await take(nodes[0], 'k')
    net.isolate(nodes[0])
    await net.run(60_000)
    expect([hold.signal.aborted, nodes[0].registry.owns(DOCS, '*', { key: 'k' })]).toEqual([false, true])
  }))

test('the first hold after the end of an instance is answered like a later one', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a] = await cluster(1, { net })
    await net.settle(a.registry.register(DOCS).drain())
    const requests = [ask(a, 'k'), ask(a, 'k', { wait: true })]
    await net.run(0)
    expect(requests.map(({ state }) => state)).toEqual([NOT_OWNER, 'ended'])
  }))

test('during close, a holder can save through a client, until its release', () =>
  withFleet(2, async ({ net, nodes: [a, b] }) => {
    const STORE = { name: 'Store', version: '1.0.0' }
    await net.settle(serve(a.registry, STORE, (_, response) => response.end('saved')))
    const store = createClient(b.registry, STORE)
    const hold = await take(b, keysOf(b)[0])
    const closed = b.registry.close()
    const save = () => net.settle(store('/', { method: 'PUT' }).then((response) => response.text()))
    expect(await save()).toBe('saved')
    hold.release()
    await expect(save()).rejects.toThrow('closed')
    await net.settle(closed)
  }))

test('close during a shutdown waits for a hold until the graceMs of that shutdown', () =>
  withFleet(1, async ({ net, nodes: [a] }) => {
    await take(a, 'k')
    const beganAt = net.clock.now()
    void a.registry.shutdown({ graceMs: 20_000 })
    await net.run(500)
    await net.settle(a.registry.close())
    expect(net.clock.now() - beganAt).toBeCloseTo(20_000, -2)
  }))

test('close waits for a hold until the graceMs of a shutdown that waits for a signal', () =>
  withFleet(1, async ({ net, nodes: [a] }) => {
    await take(a, 'k')
    const stopped = a.registry.shutdown({ graceMs: 20_000, signals: ['SIGUSR2'] })
    const beganAt = net.clock.now()
    await net.settle(a.registry.close())
    expect(net.clock.now() - beganAt).toBeCloseTo(20_000, -2)
    await net.settle(stopped)
  }))
