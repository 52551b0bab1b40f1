import { describe, expect, test } from 'vitest'
import { cluster, SimNode, simAddress } from '../../../src/testing/index.ts'
import { peekSync } from '../../wire/peek.ts'
import { onSeeds, PERIOD_MS, service, type Three, type Two } from '../scenario.ts'
import { beatOf, observer } from '../scripted.ts'

// The node with the lower id starts the sync. So the newcomer has the lowest id in one run, and the highest in another.
test.each(['a-newcomer', 'z-newcomer'])(
  '%s has all services as soon as it connects, and does not wait for a heartbeat',
  async (name) => {
    await onSeeds(10, { delayMs: [1, 5] }, async (net) => {
      const nodes = (await cluster(2, { net, names: ['m', 'n'] })) as Two
      for (const node of nodes) node.registry.register(service('S'))
      // The beats that follow a write are over. From here on there are only heartbeats, ten periods apart.
      await net.run(20 * PERIOD_MS)
      const newcomer = await SimNode.start({
        net,
        name,
        join: nodes.map((node) => simAddress(node.name)),
        options: {},
      })
      await net.until('it is connected', 1_000, () => newcomer.transport.neighbours().length === 2)
      // A sync opens a channel and exchanges heads, wants and frames. That takes a few round trips of at most 10 ms.
      await net.run(100)
      expect(
        newcomer.registry
          .lookupAll('S')
          .map(({ nodeName }) => nodeName)
          .sort(),
      ).toEqual(['m', 'n'])
    })
  },
)

test('a newcomer asks another neighbour when the first one falls silent', async () => {
  await onSeeds(20, { delayMs: [1, 5] }, async (net) => {
    const nodes = (await cluster(3, { net })) as Three
    const [a, b, c] = nodes
    c.registry.register(service('S'))
    await net.run(20 * PERIOD_MS)
    let asked: string | undefined
    const untap = net.tap(({ kind, from, to, payload }) => {
      if (asked !== undefined || kind !== 'sync' || from !== simAddress('n') || payload === undefined) return
      const message = peekSync(payload)
      if (message?.$case !== 'wants' || message.value.wants.every(({ owner }) => owner !== c.id)) return
      asked = to
      net.oneWay(to, from)
    })
    const join = [a, b].map((node) => node.address)
    const newcomer = await SimNode.start({ net, name: 'n', join, options: {} })
    await net.until('it has asked', 1_000, () => asked !== undefined, 1)
    untap()
    // The first sync stalls for half a second, then another one fetches the frame. The next beat of c comes much later.
    await net.until('it has it', 600, () => newcomer.registry.lookupAll('S').length === 1)
  })
})

describe('addresses that exist on many hosts', () => {
  const at = (owner: string, ...addresses: string[]): Uint8Array =>
    beatOf(owner, {
      to: 1,
      writes: [
        {
          kind: 'put',
          version: 1,
          ref: 1,
          topic: '$node',
          key: owner,
          meta: { addresses, library: '1.0.0', revision: 2 },
        },
      ],
    })

  test('do not matter: a node replaces another one only if it has all addresses of the other', async () => {
    const { transport, clock, told } = await observer()
    const hear = async (owner: string, ...addresses: string[]): Promise<void> => {
      transport.events.gossip(owner, 'x', at(owner, ...addresses))
      await clock.advance(100)
    }
    await hear('b', '/memory/b', '/memory/bridge')
    await hear('c', '/memory/c', '/memory/bridge')
    // Our own address is '/memory/a'.
    await hear('d', '/memory/d', '/memory/a')
    expect(told).toEqual(['node_up b', 'node_up c', 'node_up d'])
    transport.checkAlive = (node) => Promise.resolve(node === 'b' ? 'replaced' : 'alive')
    await hear('e', '/memory/bridge', '/memory/b')
    await hear('f', '/memory/a')
    // Nobody has lost a connection to b. It may live on another host with the same addresses, so it has time to answer.
    await clock.advance(5_000)
    expect(told.slice(3).filter((each) => !each.includes('suspected'))).toEqual([
      'node_up e',
      'node_down b replaced',
    ])
  })

  test('a node whose connection was lost goes down before the node that has taken its place comes up', async () => {
    const { transport, clock, told } = await observer()
    transport.events.gossip('old', 'x', at('old', '/memory/place'))
    transport.events.disconnected('old')
    transport.checkAlive = (node) => Promise.resolve(node === 'old' ? 'replaced' : 'alive')
    transport.events.gossip('new', 'x', at('new', '/memory/place'))
    await clock.advance(100)
    expect(told).toEqual(['node_up old', 'node_down old replaced', 'node_up new'])
  })

  test('if two nodes have the same addresses, only the living one stays up, whichever is heard first', async () => {
    for (const order of [
      ['old', 'new'],
      ['new', 'old'],
    ]) {
      const { transport, clock, told } = await observer()
      transport.checkAlive = (node) => Promise.resolve(node === 'new' ? 'alive' : 'refused')
      for (const owner of order) {
        transport.events.gossip(owner, 'x', at(owner, '/memory/place'))
        await clock.advance(2_000)
      }
      expect(told.filter((each) => each.includes('new'))).toEqual(['node_up new'])
      expect(told.filter((each) => each.includes('old'))).toEqual(
        order[0] === 'old' ? ['node_up old', 'node_down old refused'] : [],
      )
    }
  })

  test('a node that changes its address frees the old one for another node', async () => {
    const { transport, clock, told } = await observer()
    const hear = async (owner: string, message: Uint8Array): Promise<void> => {
      transport.events.gossip(owner, 'x', message)
      await clock.advance(100)
    }
    await hear('b', at('b', '/memory/one'))
    const moved = { addresses: ['/memory/two'], library: '1.0.0', revision: 2 }
    const writes = [{ kind: 'put', version: 2, ref: 1, topic: '$node', key: 'b', meta: moved }] as const
    await hear('b', beatOf('b', { beat: 2, from: 1, to: 2, writes }, writes))
    await hear('c', at('c', '/memory/one'))
    expect(told).toEqual(['node_up b', 'node_up c'])
  })
})
