import { getMaxListeners } from 'node:events'
import { expect, test } from 'vitest'
import { cluster, simulate } from '../../../src/testing/index.ts'
import { pull } from '../operations/levers/lever-cluster.ts'
import { ask, DOCS, KEYS, keysOf, reasonOf, take, TOLD_MS, withFleet, type Asked } from './fleet.ts'

const heldKeys = (requests: Asked[]) => requests.flatMap(({ key, state }) => (state === 'held' ? key : []))

test('an instance that is ready again takes no key that was taken while it was not', () =>
  withFleet(2, async ({ net, nodes: [a, b], instanceOf }) => {
    const [key] = keysOf(b)
    net.setFaults(a, b, { delayMs: [400, 400] })
    instanceOf(b).setState('unready')
    const hold = await take(a, key)
    instanceOf(b).setState('ready')
    const request = ask(b, key, { wait: true })
    await net.run(5 * TOLD_MS)
    expect([request.state, hold.signal.aborted]).toEqual(['pending', false])
  }))

test('a request that came before a drain waits for the release, however late that is', () =>
  withFleet(2, async ({ net, nodes: [a, b], instanceOf }) => {
    const hold = await take(b, keysOf(b)[0])
    await net.run(TOLD_MS)
    const request = ask(a, hold.key)
    await net.run(300)
    void instanceOf(b).drain()
    await net.run(TOLD_MS)
    expect(request.state).toBe('pending')
    hold.release()
    await net.run(20)
    expect(request.state).toBe('held')
  }))

test('a request that has waited in line is refused only after the time for news', () =>
  withFleet(1, async ({ net, nodes: [a], instanceOf }) => {
    await take(a, 'k')
    const request = ask(a, 'k')
    await net.run(400)
    instanceOf(a).setState('unready')
    await net.run(TOLD_MS)
    expect(request.tookMs).toBe(900)
    expect(request.error.message).toBe('cannot hold "k" of "Docs": no instance is ready')
  }))

test.each(['shutdown', 'close'] as const)('%s waits for the last of several holds', (stop) =>
  withFleet(1, async ({ net, nodes: [a] }) => {
    const [first, last] = [await take(a, 'first'), await take(a, 'last')]
    a.clock.setTimer(first.release, 1_000)
    a.clock.setTimer(last.release, 4_000)
    const beganAt = net.clock.now()
    await net.settle(stop === 'close' ? a.registry.close() : a.registry.shutdown({ until: () => undefined }))
    expect(net.clock.now() - beganAt).toBeCloseTo(4_000, -3)
    expect(reasonOf(last).message).toMatch(/: (the registry closes|its instance is not ready any more)$/)
  }),
)

test('close ends the waits of a node that holds nothing', () =>
  withFleet(2, async ({ net, nodes: [a, b] }) => {
    const [waiting, brief] = [ask(a, keysOf(b)[0], { wait: true }), ask(a, keysOf(b)[0])]
    await net.settle(a.registry.close())
    expect(waiting.state).toBe('ended')
    expect(brief.error.message).toContain('drains or has ended')
  }))

test('the last release after the end of an instance leaves no entry behind', () =>
  withFleet(1, async ({ net, nodes: [a], instanceOf }) => {
    const hold = await take(a, 'k')
    instanceOf(a).unregister()
    await net.run(TOLD_MS)
    hold.release()
    await net.run(0)
    expect(a.tracker.entriesOf(a.id).map(({ topic }) => topic)).toEqual(['$node'])
  }))

test('holds that nobody waits for travel in batches', () =>
  withFleet(2, async ({ net, nodes: [a] }) => {
    let messages = 0
    net.tap(({ kind, from }) => void (messages += Number(kind === 'gossip' && from === a.address)))
    for (const key of keysOf(a)) {
      const hold = await take(a, key)
      await net.run(10)
      hold.release()
      await net.run(10)
    }
    expect(messages).toBeLessThanOrEqual(2)
  }))

test('a hung node that still lists an instance that has ended delays no key of the others', () =>
  withFleet(3, async ({ net, nodes: [a, b, c], instanceOf }) => {
    const keys = keysOf(a)
    c.stall(20_000)
    instanceOf(b).unregister()
    await net.run(TOLD_MS)
    const requests = keys.map((key) => ask(a, key))
    await net.run(0)
    expect(heldKeys(requests)).toEqual(keys)
  }))

test('at the first hold of a service, a hung node delays only the keys for which it is next', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a, b, c] = await cluster(3, { net })
    for (const node of [b, c]) node.registry.register(DOCS)
    await net.run(TOLD_MS)
    const ofB = keysOf(b)
    a.registry.register(DOCS)
    await net.run(TOLD_MS)
    c.stall(20_000)
    const requests = keysOf(a).map((key) => ask(a, key))
    await net.run(5_000)
    expect(heldKeys(requests)).toEqual(keysOf(a).filter((key) => ofB.includes(key)))
    expect(heldKeys(requests).length).toSatisfy((count: number) => count > 0 && count < requests.length)
  }))

test('the only instance of a service gets its first keys within a round trip', () =>
  simulate({ seed: 1 }, async (net) => {
    const [a] = await cluster(2, { net })
    a.registry.register(DOCS)
    await net.run(TOLD_MS)
    const requests = KEYS.map((key) => ask(a, key))
    await net.run(50)
    expect(heldKeys(requests)).toEqual(KEYS)
  }))

test('the abort reaches each of many listeners, and Node does not warn of their number', () =>
  withFleet(1, async ({ nodes: [a], instanceOf }) => {
    const hold = await take(a, 'k')
    let heard = 0
    for (let at = 0; at < 20; at++) hold.signal.addEventListener('abort', () => heard++)
    instanceOf(a).setState('unready')
    expect([heard, getMaxListeners(hold.signal)]).toEqual([20, 0])
  }))

test('under a lever shift, a new instance takes no key that a hung node may hold', () =>
  withFleet(3, async ({ net, nodes: [a, , c], join }) => {
    const d = await join('d')
    a.registry.register({ ...DOCS, version: '2.0.0' })
    pull(a, { kind: 'shift', service: 'Docs', version: '2.0.0', percent: 10 })
    await net.run(2 * TOLD_MS)
    const holds = await Promise.all(keysOf(c).map((key) => c.registry.hold(DOCS, key)))
    c.stall(10_000)
    d.registry.register({ ...DOCS, weight: 1e6 })
    const requests = holds.map(({ key }) => ask(d, key, { wait: true }))
    await net.run(20_000)
    expect(holds).not.toEqual([])
    expect(heldKeys(requests)).toEqual([])
  }))

test('an instance that changes just after it was cut off takes no key, because one on the other side may change too', () =>
  withFleet(5, async ({ net, nodes, instanceOf }) => {
    const [a, , , d, e] = nodes
    net.partition(nodes.slice(0, 3), [d, e])
    const requests = [a, e].map((node) => {
      instanceOf(node).update({ weight: 1e6 })
      return KEYS.map((key) => ask(node, key, { wait: true }))
    })
    await net.run(20_000)
    expect(requests.map((each) => heldKeys(each).length > 0)).toEqual([true, false])
  }))

test('most instances that hang delay all keys of a new one only for half of the down period', () =>
  withFleet(4, async ({ net, nodes: [a, b, c, d], join }) => {
    const [fresh] = [await join('fresh'), await join('x'), await join('y')]
    for (const node of [b, c, d]) node.stall(25_000)
    const ofA = keysOf(a)
    fresh.registry.register({ ...DOCS, weight: 1e6 })
    const requests = ofA.map((key) => ask(fresh, key))
    await net.run(14_000)
    expect(heldKeys(requests)).toEqual([])
    await net.run(2_000)
    expect(heldKeys(requests)).toEqual(ofA)
  }))
