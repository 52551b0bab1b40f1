import { describe, expect, test } from 'vitest'
import type { RegistrationHandle } from '../../../src/index.ts'
import { serve } from '../../../src/service/index.ts'
import { cluster, SimNode, simAddress, simulate, type SimulatedNetwork } from '../../../src/testing/index.ts'
import { pull } from '../operations/levers/lever-cluster.ts'
import { ask, DOCS, KEYS, keysOf, reasonOf, routeOf, take, TOLD_MS, withFleet } from './fleet.ts'
import type { Asked, Fleet } from './fleet.ts'

const NOT_OWNER = 'ROLLCALL_NOT_OWNER'
const statesOf = (requests: Asked[]) => requests.map(({ state }) => state)
const heldOf = (requests: Asked[]) => requests.filter(({ state }) => state === 'held')

describe('one holder', () => {
  test('the owner gets a free key at once and sends nothing, and the others are refused', () =>
    withFleet(3, async ({ net, nodes: [a, b] }) => {
      const [key] = keysOf(b)
      const { version } = b.tracker.diagnostics().self
      const [own, other] = [ask(b, key), ask(a, key)]
      await net.run(0)
      expect(own).toMatchObject({ state: 'held', tookMs: 0, hold: { key } })
      expect(b.tracker.diagnostics().self.version).toBe(version + 1)
      await net.run(TOLD_MS)
      expect(other).toMatchObject({ state: NOT_OWNER, tookMs: 500 })
      expect(other.error.message).toMatch(/^cannot hold "doc \d+" of "Docs": (it belongs to b|b holds it)$/)
    }))

  test('further requests of one process get the key in turn', () =>
    withFleet(2, async ({ net, nodes: [a] }) => {
      const [key] = keysOf(a)
      const requests = [ask(a, key), ask(a, key), ask(a, key, { wait: true })]
      await net.run(60_000)
      expect(statesOf(requests)).toEqual(['held', 'pending', 'pending'])
      requests[0].hold.release()
      requests[0].hold.release()
      await net.run(0)
      expect(statesOf(requests)).toEqual(['held', 'held', 'pending'])
      requests[1].hold[Symbol.dispose]()
      await net.run(0)
      expect(requests[2].state).toBe('held')
      expect(requests[0].hold.signal.aborted).toBe(false)
    }))

  test('two services have their own keys', () =>
    withFleet(1, async ({ net, nodes: [a] }) => {
      a.registry.register({ name: 'Other', version: '1.0.0' })
      await take(a, 'k')
      expect(await net.settle(a.registry.hold('Other', 'k'))).toMatchObject({ key: 'k' })
    }))

  test.each([2, 4, 12])('%i nodes that register and ask in the same moment share the keys', (count) =>
    simulate({ seed: count }, async (net) => {
      const nodes = await cluster(count, { net, formWithinMs: 60_000 })
      await net.run(10_000)
      const requests = nodes.flatMap((node, at) => {
        node.registry.register({ ...DOCS, version: at % 2 === 0 ? '1.0.0' : '2.0.0-rc.1' })
        return KEYS.map((key) => ask(node, key, { wait: true }))
      })
      await net.run(10_000)
      expect(
        heldOf(requests)
          .map(({ key }) => key)
          .sort(),
      ).toEqual(KEYS.toSorted())
      expect(heldOf(requests).filter(({ hold }) => hold.signal.aborted)).toEqual([])
    }),
  )

  test('a newcomer that has missed the news of another one takes none of its keys', () =>
    withFleet(1, async ({ net, nodes: [a], join }) => {
      const [d, e] = [await join('d'), await join('e')]
      await net.run(10_000)
      net.setFaults(d, e, { delayMs: [1_000, 1_000] })
      // Only the message that `a` passes on for `d` is lost.
      net.setFaults(a, e, { gossipLoss: 1 })
      net.tap(({ kind, from, to }) => {
        if (kind === 'gossip' && from === a.address && to === e.address) net.setFaults(a, e, {})
      })
      const requests: Asked[] = []
      for (const node of [d, e]) {
        node.registry.register({ ...DOCS, weight: 1e6 })
        requests.push(...KEYS.map((key) => ask(node, key, { wait: true })))
        await net.run(10)
      }
      await net.run(10_000)
      const held = heldOf(requests).map(({ key }) => key)
      expect(held.sort()).toEqual(KEYS.toSorted())
    }))

  test('a signal ends a wait, and the next request gets the key', () =>
    withFleet(1, async ({ net, nodes: [a] }) => {
      const controller = new AbortController()
      const { signal } = controller
      const first = await net.settle(a.registry.hold(DOCS, 'k', { signal }))
      const [second, third] = [ask(a, 'k', { signal }), ask(a, 'k')]
      controller.abort('tired')
      const late = ask(a, 'free', { signal })
      first.release()
      await net.run(0)
      expect([second.error, late.error, third.state]).toEqual(['tired', 'tired', 'held'])
      expect(first.signal.aborted).toBe(false)
    }))

  test('a lever for one node and a freeze change nothing', () =>
    withFleet(3, async ({ net, nodes: [a, b, c], instanceOf }) => {
      const [ofA, ofB, ofC] = [keysOf(a), keysOf(b), keysOf(c)]
      const hold = await take(a, ofA[0])
      pull(a, { kind: 'out-of-service', node: a.id, scope: 'node' })
      pull(b, { kind: 'out-of-service', node: c.id, scope: 'node' })
      const requests = [ask(a, ofA[1]), ask(b, ofB[0]), ask(c, ofC[0]), ask(b, ofC[1])]
      await net.run(TOLD_MS)
      expect(statesOf(requests)).toEqual(['held', 'held', 'held', NOT_OWNER])
      expect(hold.signal.aborted).toBe(false)
      b.registry.freeze()
      for (const node of [a, c]) instanceOf(node).unregister()
      expect((await take(b, ofC[1])).key).toBe(ofC[1])
    }))
})

describe('a held key stays', () => {
  const CHANGES: Record<string, (fleet: Fleet) => unknown> = {
    'a new instance': async ({ join }) => (await join('d')).registry.register({ ...DOCS, weight: 1e6 }),
    'the weight 0': ({ instanceOf, nodes: [, b] }) => instanceOf(b).update({ weight: 0 }),
    'a lever shift': ({ nodes: [a] }) => {
      a.registry.register({ ...DOCS, version: '2.0.0' })
      pull(a, { kind: 'shift', service: 'Docs', version: '2.0.0', percent: 100 })
    },
  }

  test.each(Object.keys(CHANGES))('after %s, and follows the hash after its release', (change) =>
    withFleet(3, async (fleet) => {
      const { net, nodes, join } = fleet
      const [[, b], caller] = [nodes, await join('caller')]
      const [key, free] = keysOf(b)
      const hold = await take(b, key)
      await CHANGES[change](fleet)
      await net.run(TOLD_MS)
      expect([...nodes, caller].map((node) => routeOf(node, key))).toEqual(Array(4).fill(b.id))
      expect(caller.registry.acquire('Docs', undefined, { balance: 'owner', key }).service?.node).toBe(b.id)
      expect([key, free].map((each) => b.registry.owns(DOCS, '*', { key: each }))).toEqual([true, false])
      expect(routeOf(caller, key, 'hash')).not.toBe(b.id)
      expect(hold.signal.aborted).toBe(false)
      hold.release()
      await net.run(50)
      expect(routeOf(caller, key)).toBe(routeOf(caller, key, 'hash'))
    }),
  )

  test('a newcomer does not take a key whose claim was not sent yet', () =>
    withFleet(2, async ({ net, nodes: [a], join }) => {
      const d = await join('d')
      const holds = await Promise.all(keysOf(a).map((key) => a.registry.hold(DOCS, key)))
      d.registry.register({ ...DOCS, weight: 1e6 })
      const requests = holds.map(({ key }) => ask(d, key, { wait: true }))
      await net.run(10_000)
      expect(heldOf(requests)).toEqual([])
      holds[0].release()
      await net.run(20)
      expect(heldOf(requests)).toEqual([requests[0]])
    }))

  test('a hung node delays only the keys that it could have taken', () =>
    withFleet(3, async ({ net, nodes: [a, b, c], join }) => {
      const d = await join('d')
      await net.run(TOLD_MS)
      const [ofC, others] = [keysOf(c), [...keysOf(a), ...keysOf(b)]]
      c.stall(20_000)
      d.registry.register({ ...DOCS, weight: 1e6 })
      const [delayed, prompt] = [ofC, others].map((keys) => keys.map((key) => ask(d, key)))
      await net.run(300)
      expect(new Set(statesOf(prompt))).toEqual(new Set(['held']))
      await net.run(15_000)
      expect(new Set(statesOf(delayed))).toEqual(new Set(['pending']))
      await net.run(10_000)
      expect(new Set(statesOf(delayed))).toEqual(new Set(['held']))
    }))

  test('a hung node that a lever puts out of service keeps its keys until it is down', () =>
    withFleet(3, async ({ net, nodes: [a, b, c] }) => {
      const [ofB, ofC] = [keysOf(b), keysOf(c)]
      c.stall(60_000)
      pull(a, { kind: 'out-of-service', node: c.id })
      await net.run(TOLD_MS)
      const [prompt, delayed] = [ofB, keysOf(b).filter((key) => ofC.includes(key))].map((keys) =>
        keys.map((key) => ask(b, key, { wait: true })),
      )
      await net.run(TOLD_MS)
      expect([new Set(statesOf(prompt)), new Set(statesOf(delayed))]).toEqual([
        new Set(['held']),
        new Set(['pending']),
      ])
      await net.run(32_000)
      expect(new Set(statesOf(delayed))).toEqual(new Set(['held']))
    }))
})

describe('a stop hands over', () => {
  const STOPS: Record<string, (parts: { a: SimNode; b: SimNode; instance: RegistrationHandle }) => unknown> =
    {
      'a drain': ({ instance }) => void instance.drain(),
      'a state that is set by hand': ({ instance }) => instance.setState('unready'),
      'the end of the registration': ({ instance }) => instance.unregister(),
      'a lever': ({ a, b }) => pull(a, { kind: 'out-of-service', node: b.id }),
      'a shutdown': ({ b }) => void b.registry.shutdown({ until: () => undefined }),
      close: ({ b }) => void b.registry.close(),
      'close of the tracker': ({ b }) => void b.tracker.close(),
    }

  test.each(Object.keys(STOPS))('%s aborts the hold, and the next owner starts after its release', (stop) =>
    withFleet(2, async ({ net, nodes: [a, b], instanceOf }) => {
      const [key] = keysOf(b)
      const hold = await take(b, key)
      const standby = ask(a, key, { wait: true })
      STOPS[stop]({ a, b, instance: instanceOf(b) })
      await net.until('the signal aborts', TOLD_MS, () => hold.signal.aborted, 1)
      expect(reasonOf(hold).code).toBe(NOT_OWNER)
      await net.run(20)
      expect(routeOf(a, key)).toBe(a.id)
      const call = ask(a, key)
      await net.run(4_000)
      expect(statesOf([standby, call])).toEqual(['pending', 'pending'])
      hold.release()
      await net.run(10)
      expect(statesOf([standby, call])).toEqual(['held', 'pending'])
    }),
  )

  test('a request that comes before the news of a drain gets the key', () =>
    withFleet(2, async ({ net, nodes: [a, b], instanceOf }) => {
      const request = ask(a, keysOf(b)[0])
      await net.run(300)
      void instanceOf(b).drain()
      await net.run(TOLD_MS)
      expect(request.state).toBe('held')
    }))

  test.each(['shutdown', 'close'] as const)(
    '%s ends at the release, or else after graceMs with a warning',
    async (stop) => {
      for (const [releaseMs, endMs] of [
        [3_000, 3_000],
        [Infinity, 7_000],
      ]) {
        const warnings: string[] = []
        const logger = { debug() {}, info() {}, warn: (line: string) => warnings.push(line), error() {} }
        await withFleet(
          2,
          async ({ net, nodes: [a, b] }) => {
            const [key] = keysOf(b)
            const hold = await take(b, key)
            const standby = ask(a, key, { wait: true })
            if (releaseMs < Infinity) b.clock.setTimer(hold.release, releaseMs)
            const beganAt = net.clock.now()
            await net.settle(
              stop === 'close' ? b.registry.close() : b.registry.shutdown({ until: () => undefined }),
            )
            expect(net.clock.now() - beganAt - endMs).toSatisfy(
              (lateMs: number) => lateMs >= 0 && lateMs < 500,
            )
            await net.run(20)
            expect(standby.tookMs).toBeGreaterThanOrEqual(endMs)
            expect(warnings.filter((line) => line.includes('cuts 1 hold of a key'))).toHaveLength(
              Number(releaseMs === Infinity),
            )
            hold.release()
          },
          { logger },
        )
      }
    },
  )

  test('waits end with undefined, and later requests are refused at once', () =>
    withFleet(2, async ({ net, nodes: [a, b], instanceOf }) => {
      const [key] = keysOf(a)
      const both = () => [ask(b, key, { wait: true }), ask(b, key)]
      const requests = both()
      instanceOf(b).setState('unready')
      await net.run(100)
      expect(statesOf(requests)).toEqual(['pending', 'pending'])
      const drained = instanceOf(b).drain()
      requests.push(...both())
      await net.run(0)
      expect(statesOf(requests)).toEqual(['ended', NOT_OWNER, 'ended', NOT_OWNER])
      await net.settle(drained)
      const later = both()
      expect(b.tracker.entriesOf(b.id).map(({ topic }) => topic)).toEqual(['$node'])
      await net.settle(b.registry.close())
      later.push(...both())
      await net.run(0)
      expect(statesOf(later)).toEqual(['ended', NOT_OWNER, 'ended', 'ROLLCALL_CLOSED'])
    }))

  test('a hold belongs to one instance of its process', () =>
    withFleet(1, async ({ net, nodes: [a], instanceOf }) => {
      a.registry.register(DOCS)
      const { id } = instanceOf(a).instance
      const isOfFirst = (key: string) =>
        a.registry.acquire('Docs', '*', { balance: 'owner', key }).service?.id === id
      const expected = KEYS.map(isOfFirst)
      const holds = await net.settle(Promise.all(KEYS.map((key) => a.registry.hold(DOCS, key))))
      instanceOf(a).unregister()
      expect(holds.map(({ signal }) => signal.aborted)).toEqual(expected)
    }))

  test('the keys of a killed holder are free as soon as it is down', () =>
    withFleet(3, async ({ net, nodes: [a, b, c] }) => {
      const keys = keysOf(c)
      for (const key of keys) await take(c, key)
      const requests = [a, b].flatMap((node) => keys.map((key) => ask(node, key, { wait: true })))
      await net.run(TOLD_MS)
      c.crash()
      await net.run(50)
      expect(
        heldOf(requests)
          .map(({ key }) => key)
          .sort(),
      ).toEqual(keys.toSorted())
    }))
})

describe('a split', () => {
  test.each([undefined, 'local', 'lan', 'wan'] as const)(
    'the smaller side gives up before the larger one takes over, with the profile %s',
    (profile) =>
      withFleet(
        3,
        async ({ net, nodes: [a, b, c], join }) => {
          const callers = [await join('x'), await join('y'), await join('z')]
          const { downPeriodMs } = c.options
          const [key, free] = keysOf(c)
          const hold = await take(c, key)
          const standbys = [ask(a, key, { wait: true }), ask(b, key, { wait: true })]
          await net.run(4 * downPeriodMs)
          expect(hold.signal.aborted).toBe(false)
          net.partition([a, b, ...callers.slice(1)], [c, callers[0]])
          await net.run(downPeriodMs / 2 + 10)
          expect(reasonOf(hold).message).toMatch(/heard only [23] of 6 nodes, and 1 of 3 with an instance/)
          expect(heldOf(standbys)).toEqual([])
          hold.release()
          const refused = ask(c, free)
          await net.run(2 * downPeriodMs + 500)
          expect(refused.error.message).toContain('heard only 2 of 6 nodes')
          expect(KEYS.filter((each) => c.registry.owns(DOCS, undefined, { key: each }))).toEqual([])
          expect(heldOf(standbys)).toHaveLength(1)
          const again = ask(c, key, { wait: true })
          net.heal()
          await net.run(60_000)
          expect([again.state, heldOf(standbys)[0].hold.signal.aborted]).toEqual(['pending', false])
          expect(c.registry.owns(DOCS, undefined, { key: free })).toBe(true)
          expect((await take(c, free)).key).toBe(free)
        },
        { profile },
      ),
  )

  test('nodes that have left or are proven dead do not count', () =>
    withFleet(4, async ({ net, nodes: [a, b, c, d] }) => {
      const hold = await take(a, keysOf(a)[0])
      b.crash()
      c.crash()
      await net.settle(d.close())
      await net.run(60_000)
      expect(hold.signal.aborted).toBe(false)
      expect(a.registry.owns(DOCS, undefined, { key: 'any' })).toBe(true)
    }))

  test('after an even split, the older hold wins', () =>
    withFleet(2, async ({ net, nodes: [a, b] }) => {
      const [key] = keysOf(b)
      const older = await take(b, key)
      net.isolate(b)
      await net.run(40_000)
      const newer = await take(a, key)
      net.heal()
      await net.run(40_000)
      expect(older.signal.aborted).toBe(false)
      expect(reasonOf(newer).message).toBe('release this key of "Docs": b has held it for longer')
      expect([routeOf(a, key), routeOf(b, key)]).toEqual([b.id, b.id])
    }))

  test('of two holds of the same age, that of the lower id wins', () =>
    withFleet(2, async ({ net, nodes }) => {
      net.isolate(nodes[0])
      await net.run(40_000)
      const requests = nodes.map((node) => ask(node, 'k'))
      net.heal()
      await net.run(40_000)
      expect(requests.map(({ hold }) => hold.signal.aborted)).toEqual([false, true])
    }))

  test('a holder that was paused for long gives up, and a short pause changes nothing', () =>
    withFleet(3, async ({ net, nodes: [, , c] }) => {
      const [key, free] = keysOf(c)
      const hold = await take(c, key)
      c.stall(5_000)
      await net.run(10_000)
      expect(hold.signal.aborted).toBe(false)
      c.stall(60_000)
      await net.run(60_010)
      expect(hold.signal.aborted).toBe(true)
      expect((await take(c, free)).key).toBe(free)
    }))
})

describe('a node that has met no other', () => {
  const lonely = (net: SimulatedNetwork, join: string[]) =>
    SimNode.start({ net, name: 'a', join: join.map(simAddress), options: {} })

  test.each([
    [['gone'], 1_000],
    [['a', 'gone'], 40_000],
  ])('with the seeds %j follows the verdict of serve after %i ms', (join, aloneMs) =>
    simulate({ seed: 1 }, async (net) => {
      const node = await lonely(net, join)
      const served = serve(node.registry, DOCS, (_, response) => response.end(), { aloneMs })
      await net.run(aloneMs - 500)
      const request = ask(node, 'k')
      await net.run(400)
      expect([request.state, node.registry.owns(DOCS, undefined, { key: 'k' })]).toEqual(['pending', false])
      await net.settle(served)
      await net.run(200)
      expect([request.state, node.registry.owns(DOCS, undefined, { key: 'k' })]).toEqual(['held', true])
    }),
  )

  test('waits until it has joined', () =>
    simulate({ seed: 1 }, async (net) => {
      const node = await lonely(net, ['b'])
      node.registry.register(DOCS)
      const request = ask(node, 'k')
      await net.run(60_000)
      expect(request.state).toBe('pending')
      await SimNode.start({ net, name: 'b', join: [node.address], options: {} })
      await net.run(TOLD_MS)
      expect(request.state).toBe('held')
    }))
})

describe('limits', () => {
  test('a key that is too long, and one more than the node may have, are rejected', () =>
    withFleet(
      1,
      async ({ net, nodes: [a] }) => {
        const requests = ['k'.repeat(257), 'a', 'b', 'c'].map((key) => ask(a, key))
        await net.run(0)
        expect(statesOf(requests)).toEqual([
          'ROLLCALL_LIMIT_EXCEEDED',
          'held',
          'held',
          'ROLLCALL_LIMIT_EXCEEDED',
        ])
        requests[1].hold.release()
        expect((await take(a, 'c')).key).toBe('c')
      },
      { maxEntriesPerNode: 3 },
    ))

  test('a service without holds has no further entries', () =>
    withFleet(2, async ({ net, nodes }) => {
      for (const { registry } of nodes) registry.register({ name: 'Other', version: '1.0.0' })
      await net.run(TOLD_MS)
      expect(nodes[0].tracker.list('$roster').map(({ key }) => key)).toEqual(['Docs', 'Docs'])
    }))
})
