import { expect, test, vi } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPresence, type Presence } from '../../src/presence/index.ts'
import { cluster, simulate } from '../../src/testing/index.ts'
import { recordKeyEvents, ROOM, SPREAD_MS, withRooms } from './rooms.ts'

function store(presence: Presence, stored: string[]): Presence {
  for (const event of ['online', 'offline'] as const) {
    presence.on(event, ({ key, responsible }) => responsible && stored.push(`${event} ${key}`))
  }
  return presence
}

test.each([0, 1, 2, 3])(
  'one listener is responsible, also when node %i is killed and starts again',
  (victim) =>
    simulate({ seed: 1 }, async (net) => {
      const nodes = await cluster(5, { net })
      const stored: string[] = []
      // The first node does not listen, and the last has no presence.
      const presences = nodes.slice(0, 4).map(({ tracker }) => createPresence(tracker, { graceMs: 0 }))
      for (const presence of presences.slice(1)) store(presence, stored)
      await net.run(SPREAD_MS)
      using tab = new Monitor()
      for (const [key, presence] of presences.entries()) presence.track(tab, ROOM, key)
      await net.run(SPREAD_MS)
      expect(stored.splice(0).toSorted()).toEqual(['online 0', 'online 1', 'online 2', 'online 3'])
      nodes[victim]!.crash()
      await net.run(SPREAD_MS)
      await nodes[victim]!.restart()
      store(createPresence(nodes[victim]!.tracker, { graceMs: 0 }), stored)
      await net.run(10_000)
      expect(stored).toEqual([`offline ${victim}`])
    }),
)

test.each(['removeAllListeners', 'close'] as const)(
  'only listeners have an entry, and %s hands over',
  (end) =>
    withRooms({}, async ({ net, a, here, there }) => {
      expect(a.tracker.topics()).toEqual(['$node'])
      here.removeAllListeners().on('online', vi.fn())
      await net.run(SPREAD_MS)
      const stored: string[] = []
      store(there, stored).track(new Monitor(), ROOM, 'ada')
      here[end]()
      await net.run(SPREAD_MS)
      there.track(new Monitor(), ROOM, 'grace')
      expect(stored).toEqual(['online grace'])
    }),
)

test('only the last node fires offline when it closes, for waiting keys and its own', () =>
  withRooms({ graceMs: 60_000 }, async ({ net, a, b, here, there }) => {
    here.track(new Monitor(), ROOM, 'ada')
    there.track(new Monitor(), ROOM, 'grace')
    await net.run(SPREAD_MS)
    const stored: string[] = []
    const ofFirst = recordKeyEvents(there)
    store(here, stored).on('close', () => stored.push('close'))
    await net.run(SPREAD_MS)
    await net.settle(b.close())
    await net.run(SPREAD_MS)
    expect([ofFirst, stored]).toEqual([[], []])
    await net.settle(a.close())
    expect(stored).toEqual(['offline ada', 'offline grace', 'close'])
  }))

test('a node that remains but does not listen holds no offline back', () =>
  withRooms({}, async ({ net, a, here, there }) => {
    const stored: string[] = []
    store(here, stored).track(new Monitor(), ROOM, 'ada')
    there.track(new Monitor(), ROOM, 'grace')
    await net.run(SPREAD_MS)
    await net.settle(a.close())
    expect(stored).toEqual(['online ada', 'online grace', 'offline ada'])
  }))
