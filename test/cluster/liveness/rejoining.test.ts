import { describe, expect, test } from 'vitest'
import { cluster, expectSame, from, haveMet, SimNode, simAddress } from '../../../src/testing/index.ts'
import { LINK_DEFAULTS } from '../../../src/testing/links.ts'
import type { SimulatedNetwork } from '../../../src/testing/index.ts'
import { encodeBeat } from '../../../src/wire/gossip.ts'
import { WIRE_LIMITS } from '../../../src/wire/limits.ts'
import { decodeSyncMessage, encodeSyncMessage } from '../../../src/wire/sync-message.ts'
import { decodeBeat } from '../../wire/decode-beat.ts'
import {
  expectOrderly,
  instanceOf,
  metadataAt,
  onSeeds,
  PERIOD_MS,
  ROUGH,
  service,
  told,
} from '../scenario.ts'
import type { Five, Three } from '../scenario.ts'
import { beatOf, headOf, heartbeatOf, observer, type Observer } from '../scripted.ts'

describe('nodes join a few milliseconds after each other, each with an instance of the same service', () => {
  test.each([
    ['on a good network', {}],
    ['with delay and loss', ROUGH],
  ] as const)('%s: all nodes see all instances, and nothing goes down', async (_, faults) => {
    await onSeeds(6, faults, async (net) => {
      const random = net.random.fork('C9')
      const join = ['n1', 'n2'].map(simAddress)
      const nodes: SimNode[] = []
      for (let index = 1; index <= 12; index++) {
        const node = await SimNode.start({ net, name: `n${index}`, join, options: {} })
        node.registry.register(service('s'))
        nodes.push(node)
        await net.run(random.between(1, 20))
      }
      await net.until('all see all', 30_000, () =>
        nodes.every((node) => node.registry.lookupAll('s').length === nodes.length),
      )
      await net.run(60_000)
      expectSame(...nodes)
      for (const node of nodes) {
        expect(node.events('service_down')).toEqual([])
        expect(node.events('node_down')).toEqual([])
        const ups = node.events('service_up').filter((event) => !from(node)(event))
        expect(ups).toHaveLength(nodes.length - 1)
      }
    })
  })
})

describe('a node restarts at the same address within one period', () => {
  test.each([
    ['a new incarnation, at once', true, [0, 0]],
    ['a new identity, at once', false, [0, 0]],
    ['a new incarnation, within the period', true, [0, PERIOD_MS]],
    ['a new identity, within the period', false, [0, PERIOD_MS]],
  ] as const)('%s: the old one goes down before the new one comes up', async (_, sameIdentity, pauseMs) => {
    for (const { withinMs, ...faults } of [
      { withinMs: PERIOD_MS },
      { delayMs: [1, 200] as const, repeat: 0.2, loss: 0.1, withinMs: 4 * PERIOD_MS },
    ]) {
      await onSeeds(8, faults, async (net) => {
        const nodes = (await cluster(3, { net })) as Three
        const [a, b, c] = nodes
        b.registry.register(service('s', { life: 1 }))
        await net.run(8 * PERIOD_MS)
        const old = a.registry.lookupAll('s')[0]!
        const overlaps: number[] = []
        for (const node of [a, c]) {
          node.forgetEvents()
          node.registry.on('service_up', () => overlaps.push(node.registry.lookupAll('s').length))
        }
        const random = net.random.fork('C12')
        b.crash()
        await net.run(random.between(pauseMs[0], pauseMs[1]))
        await b.restart({ sameIdentity })
        b.registry.register(service('s', { life: 2 }))
        const startedAt = net.clock.now()
        const firstHeard = tapFirstGossip(net, b)
        await net.run(10 * PERIOD_MS)
        for (const node of [a, c]) {
          const events = [...node.events('service_down'), ...node.events('service_up')]
            .filter(from(b))
            .sort((x, y) => x.atMs - y.atMs)
          expect(events.map(({ name }) => name)).toEqual(['service_down', 'service_up'])
          expect(events.map((event) => instanceOf(event).id === old.id)).toEqual([true, false])
          expect(metadataAt(node, 's')).toEqual([{ life: 2 }])
          const nodeUp = node.events('node_up').filter(({ about }) => about === b.id)
          expect(nodeUp).toHaveLength(1)
          // The new node announces itself when it connects. To notice the silence of the old one would take much
          // longer.
          expect(nodeUp[0]!.atMs - startedAt).toBeLessThan(withinMs)
          if (withinMs === PERIOD_MS) {
            // The first frame of the new process ends the old instance. It can arrive before its connection is
            // accepted. Then a dial has to prove that the old process is dead.
            const tookMs = events[0]!.atMs - firstHeard.get(node.address)!
            expect(tookMs).toBeLessThan(3 * LINK_DEFAULTS.delayMs[1])
          }
          expect(told(node).indexOf('node_down')).toBeLessThan(told(node).indexOf('node_up'))
        }
        expect(overlaps).toEqual([1, 1])
      })
    }
  })

  test('the order is the same if a new identity connects before others notice that the old connection is dead', async () => {
    await onSeeds(8, {}, async (net) => {
      const nodes = (await cluster(3, { net })) as Three
      const [a, b, c] = nodes
      b.registry.register(service('s', { life: 1 }))
      await net.run(8 * PERIOD_MS)
      const overlaps: number[] = []
      for (const node of [a, c]) {
        node.forgetEvents()
        node.registry.on('service_up', () => overlaps.push(node.registry.lookupAll('s').length))
      }
      // The end of the old connections reaches a and c only after 800 ms. New connections open sooner.
      net.setFaults(b, [a, c], { delayMs: [800, 800] })
      b.crash()
      net.setFaults(b, [a, c], { delayMs: [1, 5] })
      await b.restart({ sameIdentity: false })
      b.registry.register(service('s', { life: 2 }))
      await net.run(2 * PERIOD_MS)
      for (const node of [a, c]) {
        const [old, next] = b.ids as [string, string]
        expect(told(node, old)).toEqual(['service_down', 'node_down'])
        expect(told(node, next)).toEqual(['node_up', 'service_up'])
        expect(told(node).filter((name) => name.startsWith('service'))).toEqual([
          'service_down',
          'service_up',
        ])
        expect(metadataAt(node, 's')).toEqual([{ life: 2 }])
      }
      expect(overlaps).toEqual([1, 1])
    })
  })
})

test('an old beat does not bring up a node whose address now belongs to a neighbour', async () => {
  const { transport, clock, told: said } = await observer()
  const meta = { addresses: ['/memory/b'], library: '1.0.0', revision: 2 }
  const writes = [{ kind: 'put', version: 1, ref: 1, topic: '$node', key: 'b', meta }] as const
  transport.peers = ['new', 'c']
  transport.checkAlive = (node) => Promise.resolve(node === 'old' ? 'replaced' : 'alive')
  transport.events.gossip('new', 'new', beatOf('new', { to: 1, writes }))
  transport.events.gossip('old', 'c', beatOf('old', { to: 1, writes }))
  await clock.advance(2 * PERIOD_MS)
  expect(said).toEqual(['node_up new'])
  // If the old node answers, it runs on another host with the same address.
  const answer = { beat: 2, from: 1, to: 1, answers: transport.challenges }
  transport.events.gossip('old', 'c', heartbeatOf('old', answer, writes))
  await clock.advance(PERIOD_MS)
  expect(said).toEqual(['node_up new', 'node_up old'])
})

describe('all nodes restart within one period', () => {
  test.each([true, false])(
    'same identity: %s: all nodes see each other up again within three periods',
    async (sameIdentity) => {
      // Without loss, two periods are enough. A restart can break off a sync. The next beat or the next sync then
      // brings the missing data, one period later.
      // With a fifth of all packets lost, there is no strict limit. A dial times out after 3 s if three packets in a
      // row are lost (1 in 125). Four losses of a message take 2.4 s (1 in 625). If such delays meet on every path
      // between two nodes, three periods are not enough. That happens in about one run of 25. A death that
      // nobody has proved shows after the down period.
      for (const [faults, periods, lateRuns] of [
        [{ delayMs: [1, 50] as const }, 2, 0],
        [ROUGH, 3, sameIdentity ? 0 : 1],
      ] as const) {
        let late = 0
        await onSeeds(16, faults, async (net) => {
          const nodes = (await cluster(5, { net })) as Five
          for (const node of nodes) node.registry.register(service('s', { life: 1 }))
          await net.run(3 * PERIOD_MS)
          const random = net.random.fork('C13')
          const at = new Map(nodes.map((node) => [node, random.between(0, PERIOD_MS)]))
          let now = 0
          for (const [node, due] of [...at].sort(([, x], [, y]) => x - y)) {
            await net.run(due - now)
            now = due
            await node.restart({ sameIdentity })
            node.forgetEvents()
            node.registry.register(service('s', { life: 2 }))
          }
          const dueAt = net.clock.now() + periods * PERIOD_MS
          await net.until(
            'all are up, all see all',
            periods * PERIOD_MS + 30_000,
            () =>
              haveMet(nodes) && nodes.every((node) => node.registry.lookupAll('s').length === nodes.length),
          )
          if (net.clock.now() > dueAt) expect(++late, 'late runs').toBeLessThanOrEqual(lateRuns)
          await net.run(2 * 30_000)
          expectSame(...nodes)
          for (const node of nodes) {
            expect(metadataAt(node, 's')).toEqual(nodes.map(() => ({ life: 2 })))
            expectOrderly(node)
          }
        })
      }
    },
  )
})

/** By address: when the first gossip message that `sender` sends from now on arrives there directly. */
function tapFirstGossip(net: SimulatedNetwork, sender: SimNode): Map<string, number> {
  const first = new Map<string, number>()
  net.tap(({ kind, from: at, to, atMs, delaysMs }) => {
    if (kind !== 'gossip' || at !== sender.address || delaysMs.length === 0) return
    first.set(to, Math.min(first.get(to) ?? Infinity, atMs + Math.min(...delaysMs)))
  })
  return first
}

/** Starts a sync with the node, and returns the owners that it offers. */
async function offeredBy({ transport }: Observer): Promise<string[]> {
  const sent: Uint8Array[] = []
  transport.events.channelOpened('b', 'sync', {
    send: (message) => {
      sent.push(message)
      return Promise.resolve()
    },
    messages: (async function* () {
      yield encodeSyncMessage({ kind: 'heads', heads: [], more: false })
      await new Promise(() => undefined)
    })(),
    close: () => Promise.resolve(),
    abort: () => undefined,
  })
  await new Promise(setImmediate)
  return sent
    .map((message) => decodeSyncMessage(message, WIRE_LIMITS))
    .flatMap((message) => (message.kind === 'heads' ? message.heads.map(({ owner }) => owner) : []))
}

test('an owner is not offered to others while writes of it are missing here, so that they see no old state', async () => {
  const node = await observer()
  const { transport, clock } = node
  transport.events.gossip('c', 'c', beatOf('c'))
  await clock.advance(100)
  expect(await offeredBy(node)).toEqual(['a', 'c'])
  // Version 3 is missing here. So version 4, a removal, cannot be applied yet.
  const remove = { kind: 'remove', version: 4, ref: 2 } as const
  transport.events.gossip('c', 'c', beatOf('c', { beat: 2, from: 3, to: 4, writes: [remove] }))
  await clock.advance(100)
  expect(await offeredBy(node)).toEqual(['a'])
})

test('an owner that publishes a head with a wrong signature is not offered to others until it signs again', async () => {
  const node = await observer()
  const { transport, clock } = node
  const signed = beatOf('c')
  const { head, ...frame } = decodeBeat(signed, WIRE_LIMITS)
  const wrong = encodeBeat({ ...frame, head: { ...head, signature: headOf('d').signature } }, signed.length)
  transport.events.gossip('c', 'c', wrong!)
  await clock.advance(100)
  expect(await offeredBy(node)).toEqual(['a'])
  transport.events.gossip('c', 'c', beatOf('c', { beat: 2 }))
  await clock.advance(100)
  expect(await offeredBy(node)).toEqual(['a', 'c'])
})
