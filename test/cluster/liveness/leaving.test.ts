import { describe, expect, test } from 'vitest'
import { Monitor } from '../../../src/tracker/monitors/monitor.ts'
import type { Channel } from '../../../src/tracker/ports.ts'
import { cluster, expectSame, from } from '../../../src/testing/index.ts'
import type { RecordedEvent, SimNode } from '../../../src/testing/index.ts'
import { decodeGossip } from '../../../src/wire/gossip.ts'
import { decodeBeat } from '../../wire/decode-beat.ts'
import { WIRE_LIMITS } from '../../../src/wire/limits.ts'
import { encodeSyncMessage } from '../../../src/wire/sync-message.ts'
import { codeOf } from '../../wire/codes.ts'
import { expectOrderly, onSeeds, PERIOD_MS, ROUGH, service, told } from '../scenario.ts'
import type { Four, Three, Two } from '../scenario.ts'
import { beatOf, headOf, heartbeatOf, observer } from '../scripted.ts'
import type { Observer } from '../scripted.ts'

const PURGE = { downPeriodMs: 6_000, permdownPeriodMs: 20_000 } as const

const reasons = (events: readonly RecordedEvent<'service_down'>[]): string[] =>
  events.map(({ payload: [{ reason }] }) => reason)

describe('leave, down and purge of one incarnation', () => {
  const steps: Record<string, (node: Observer) => Promise<void> | void> = {
    leave: ({ transport }) =>
      void transport.events.gossip('b', 'c', heartbeatOf('b', { beat: 2, left: true })),
    down: ({ transport }) => {
      transport.events.disconnected('b')
      transport.events.dead('b', 'refused')
    },
    purge: ({ clock }) => clock.advance(PURGE.permdownPeriodMs + 2 * PERIOD_MS),
  }

  test('in any order, and each twice, cause one service_down and throw nothing', async () => {
    const orders = ordersOf(['leave', 'leave', 'down', 'down', 'purge', 'purge'])
    expect(orders).toHaveLength(90)
    for (const order of orders) {
      const node = await observer(PURGE)
      node.transport.events.gossip('b', 'b', beatOf('b'))
      expect(node.told).toEqual(['node_up b', 'service_up s'])
      for (const step of order) await steps[step]?.(node)
      // The incarnation is over. So everything from it is ignored, even a newer beat.
      node.transport.events.gossip('b', 'b', beatOf('b', { beat: 99 }))
      const reason = { leave: 'left', down: 'refused', purge: 'silent' }[order[0] as 'leave']
      expect(node.told, order.join()).toEqual([
        'node_up b',
        'service_up s',
        `service_down s ${reason}`,
        `node_down b ${reason}`,
        'node_purged b',
      ])
      expect(node.registry.nodes()).toHaveLength(1)
      await node.registry.close()
    }
  })

  test.each([
    ['leaves, and is gone', async (b: SimNode) => b.net.settle(b.close())],
    [
      'leaves while cut off',
      async (b: SimNode) => {
        b.net.isolate(b)
        await b.net.settle(b.close())
        await b.net.run(PERIOD_MS)
        b.net.heal()
      },
    ],
    [
      'is down, comes back and leaves',
      async (b: SimNode) => {
        b.net.isolate(b)
        await b.net.run(2 * PURGE.downPeriodMs)
        b.net.heal()
        await b.net.run(3 * PERIOD_MS)
        await b.net.settle(b.close())
      },
    ],
    [
      'is purged, and then leaves',
      async (b: SimNode) => {
        b.net.isolate(b)
        await b.net.run(2 * PURGE.permdownPeriodMs)
        await b.net.settle(b.close())
        b.net.heal()
      },
    ],
    ['crashes', async (b: SimNode) => crash(b)],
  ])('a node %s: each service_up is followed by exactly one service_down', async (_, end) => {
    await onSeeds(4, ROUGH, async (net) => {
      const [a, b, c] = (await cluster(3, { net, ...PURGE })) as Three
      b.registry.register(service('s'))
      await net.run(4 * PERIOD_MS)
      await end(b)
      await net.run(2 * PURGE.permdownPeriodMs)
      expectSame(a, c)
      for (const node of [a, c]) {
        const ups = node.events('service_up').filter(from(b)).length
        expect(ups).toBeGreaterThan(0)
        expect(node.events('service_down').filter(from(b))).toHaveLength(ups)
        expectOrderly(node)
        expect(node.tracker.nodes().filter(({ id }) => id === b.id)).toEqual([])
        expect(told(node)).not.toContain('rejected')
      }
    })
  })
})

function crash(node: SimNode): Promise<void> {
  node.crash()
  return Promise.resolve()
}

/** All distinct orders of the steps. */
function ordersOf(steps: readonly string[]): string[][] {
  if (steps.length === 0) return [[]]
  return [...new Set(steps)].flatMap((first) => {
    const rest = steps.toSpliced(steps.indexOf(first), 1)
    return ordersOf(rest).map((order) => [first, ...order])
  })
}

describe('a third node relays an old frame of a purged node', () => {
  test('only an answer of the purged node brings it back', async () => {
    const node = await observer(PURGE)
    const { events } = node.transport
    events.gossip('b', 'b', beatOf('b'))
    events.gossip('b', 'b', heartbeatOf('b', { beat: 2 }))
    await node.clock.advance(2 * PURGE.permdownPeriodMs)
    node.told.length = 0
    for (const old of [beatOf('b'), heartbeatOf('b', { beat: 2 })]) events.gossip('b', 'c', old)
    await node.clock.advance(PERIOD_MS)
    expect(node.told).toEqual([])
    expect(node.registry.nodes()).toHaveLength(1)
    expect(node.transport.challenges).toEqual([])
    events.gossip('b', 'c', beatOf('b', { beat: 3 }))
    await node.clock.advance(100)
    expect(node.told).toEqual([])
    events.gossip('b', 'c', heartbeatOf('b', { beat: 4, answers: node.transport.challenges }))
    expect(node.told).toEqual(['node_up b', 'service_up s'])
    await node.registry.close()
  })

  test('a late copy of a message does not bring the node back, even long after the purge', async () => {
    const strayMs = 4 * PURGE.permdownPeriodMs
    await onSeeds(6, {}, async (net) => {
      const nodes = (await cluster(4, { net, ...PURGE })) as Four
      const [a, b, c, d] = nodes
      // Each gossip message from c arrives twice at a and d. The second copy is up to four purge periods late.
      net.setFaults(c, [a, d], { repeat: 1, strayMs })
      b.registry.register(service('s'))
      await net.run(10 * PERIOD_MS)
      b.crash()
      await net.run(strayMs + PURGE.permdownPeriodMs)
      for (const node of [a, c, d]) {
        expect(told(node, b.id).filter((name) => name !== 'node_down')).toEqual([
          'node_up',
          'service_up',
          'service_down',
          'node_purged',
        ])
      }
      expectSame(a, c, d)
    })
  })
})

describe('a monitor with five entries is closed while a sixth is being registered', () => {
  test.each(['period', 'eager'] as const)(
    '%s: all six disappear on all nodes, and a second close does nothing',
    async (flush) => {
      await onSeeds(4, ROUGH, async (net) => {
        const [a, b, c] = (await cluster(3, { net, flush })) as Three
        const monitor = new Monitor()
        for (let n = 1; n <= 5; n++) a.registry.register(service(`s${n}`), { monitor })
        await net.run(4 * PERIOD_MS)
        for (const node of [b, c]) expect(node.registry.services()).toHaveLength(5)
        a.registry.on('service_up', ({ instance }) => {
          if (instance.name === 's6') monitor.close('while it is being registered')
        })
        const sixth = a.registry.register(service('s6'), { monitor })
        expect(a.registry.services()).toHaveLength(0)
        await net.run(6 * PERIOD_MS)
        expect(sixth.active).toBe(false)
        for (const node of [a, b, c]) {
          expect(node.registry.services()).toHaveLength(0)
          expectOrderly(node)
          node.forgetEvents()
        }
        const sent = net.traffic.gossip.bytes
        monitor.close('again')
        sixth.unregister()
        expect(codeOf(() => a.registry.register(service('s7'), { monitor }))).toBe('ROLLCALL_MONITOR_CLOSED')
        expect(net.traffic.gossip.bytes).toBe(sent)
        await net.run(6 * PERIOD_MS)
        for (const node of [a, b, c]) expect(told(node)).toEqual([])
        expectSame(a, b, c)
      })
    },
  )

  test('if the sixth was not sent yet, other nodes see the five leave in one diff', async () => {
    await onSeeds(3, {}, async (net) => {
      const [a, b] = (await cluster(2, { net })) as Two
      const monitor = new Monitor()
      for (let n = 1; n <= 5; n++) a.registry.register(service(`s${n}`), { monitor })
      await net.run(2 * PERIOD_MS)
      a.registry.register(service('s6'), { monitor })
      monitor.close()
      await net.run(2 * PERIOD_MS)
      const diffs = b.events('diff').filter(from(a)).slice(-1)
      expect(diffs.map(({ payload: [diff] }) => [diff.joins.length, diff.leaves.length])).toEqual([[0, 5]])
      expectSame(a, b)
    })
  })
})

describe('a leaving node receives its own goodbye', () => {
  test('it publishes nothing after the goodbye, whatever it receives while it closes', async () => {
    const { transport, registry, told: events } = await observer()
    transport.peers = ['b']
    const incarnation = registry.nodes()[0]!.incarnation
    // A sync with b is already running.
    let tell: (message: Uint8Array) => void = () => undefined
    const wants = new Promise<Uint8Array>((resolve) => (tell = resolve))
    const heads = encodeSyncMessage({ kind: 'heads', heads: [], more: false })
    const later = [{ owner: 'a', head: headOf('a', { incarnation, left: true }) }]
    transport.events.channelOpened('b', 'sync', channelOf([heads, wants]))
    let handOver: () => void = () => undefined
    transport.handedOver = new Promise((resolve) => (handOver = resolve))
    const closing = registry.close()
    const count = transport.published.length
    expect(decodeBeat(transport.published.at(-1)!, WIRE_LIMITS)).toMatchObject({
      head: { left: true, incarnation },
    })
    tell(encodeSyncMessage({ kind: 'wants', wants: [], later, more: false }))
    transport.events.gossip('a', 'b', transport.published.at(-1)!)
    await new Promise(setImmediate)
    handOver()
    await closing
    expect([transport.stopped, registry.closed]).toEqual([true, true])
    expect(transport.published).toHaveLength(count)
    expect(events).toEqual([])
  })

  test.each([
    ['on a good network', {}],
    ['with loss and repeats', ROUGH],
  ] as const)(
    'a peer that missed the goodbye does not bring the node back on any other node, %s',
    async (_, faults) => {
      await onSeeds(6, faults, async (net) => {
        const nodes = (await cluster(4, { net })) as Four
        const [a, b, c, d] = nodes
        b.registry.register(service('s'))
        await net.run(4 * PERIOD_MS)
        net.partition(d, [a, b, c])
        await net.settle(b.close())
        await net.run(4 * PERIOD_MS)
        net.heal()
        await net.run(20 * PERIOD_MS)
        for (const node of [a, c, d]) {
          // A dial can prove that b is dead before the goodbye arrives. Then b is not purged until the node learns that
          // it left.
          const gone = told(node, b.id)
          expect(gone.filter((name) => name !== 'node_purged')).toEqual([
            'node_up',
            'service_up',
            'service_down',
            'node_down',
          ])
          if (faults === ROUGH || node === d) continue
          expect(gone.at(-1)).toBe('node_purged')
          expect(reasons(node.events('service_down'))).toEqual(['left'])
        }
        expectSame(a, c, d)
      })
    },
  )

  test('its next incarnation comes up, even if its clock was set back or the old goodbye arrives again', async () => {
    for (const jumpMs of [0, -3_600_000]) {
      await onSeeds(4, { delayMs: [1, 50], repeat: 0.5, strayMs: 60_000 }, async (net) => {
        const [a, b, c] = (await cluster(3, { net })) as Three
        b.registry.register(service('s', { life: 1 }))
        await net.run(4 * PERIOD_MS)
        await net.settle(b.close())
        await net.run(PERIOD_MS)
        b.jumpWall(jumpMs)
        for (const node of [a, c]) node.forgetEvents()
        await b.restart()
        b.registry.register(service('s', { life: 2 }))
        await net.run(60 * PERIOD_MS)
        expectSame(a, b, c)
        for (const node of [a, c]) expect(told(node, b.id)).toEqual(['node_up', 'service_up'])
        expect(b.registry.closed).toBe(false)
      })
    }
  })
})

/** A channel to a peer that sends these messages and accepts everything. */
function channelOf(messages: readonly (Uint8Array | Promise<Uint8Array>)[]): Channel {
  return {
    send: () => Promise.resolve(),
    messages: (async function* () {
      for (const message of messages) yield await message
      await new Promise(() => undefined)
    })(),
    close: () => Promise.resolve(),
    abort: () => undefined,
  }
}

test.each([
  ['says why entries ended', true, ['service_down s drained', 'node_down b left', 'node_purged b']],
  ['changes nothing if its node is not allowed any more', false, []],
] as const)('a goodbye with writes %s', async (_, isAllowed, expected) => {
  const { transport, told } = await observer()
  transport.events.gossip('b', 'b', beatOf('b'))
  told.length = 0
  transport.allows = () => isAllowed
  const nodeEntry = {
    kind: 'put',
    version: 1,
    ref: 1,
    topic: '$node',
    key: 'b',
    meta: { addresses: ['/memory/b'], library: '1.0.0', revision: 2 },
  } as const
  const writes = [{ kind: 'remove', version: 3, ref: 2, reason: 'drained' }] as const
  const goodbye = beatOf('b', { beat: 2, left: true, from: 2, to: 3, writes }, [nodeEntry])
  transport.events.gossip('b', 'b', goodbye)
  expect(told).toEqual(expected)
})

test('nothing follows the goodbye, even if a listener closes the node while it judges the others', async () => {
  const { transport, clock, registry } = await observer({ maxSilentPeriods: 1 })
  for (const id of ['b', 'c', 'd']) transport.events.gossip(id, id, beatOf(id))
  registry.tracker.on('isolated', () => void registry.close())
  await clock.advance(60_000)
  expect(registry.closed).toBe(true)
  const left = transport.published
    .map((bytes) => decodeGossip(bytes, WIRE_LIMITS))
    .map((gossip) => gossip.kind === 'beat' && gossip.head.left)
  expect(left.indexOf(true)).toBe(left.length - 1)
})
