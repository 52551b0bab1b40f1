import { expect, test, vi } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPresence } from '../../src/presence/index.ts'
import { cluster, simulate, SimNode } from '../../src/testing/index.ts'
import { BrowserState } from './browser-state.ts'
import { recordKeyEvents, ROOM, SPREAD_MS, withRooms } from './rooms.ts'

test.each([
  ['period', 5_000, 450],
  ['period', 5_000, 4_700],
  ['period', 1_000, 450],
  ['eager', 1_000, 450],
] as const)(
  'with the flush %s and a grace of %i, a user who polls after %i ms is online everywhere',
  (flush, graceMs, pauseMs) =>
    simulate({ seed: 1 }, async (net) => {
      const presences = (await cluster(2, { net, flush })).map(({ tracker }) =>
        createPresence(tracker, { graceMs }),
      )
      const events = presences.map(recordKeyEvents)
      const counts: number[] = []
      presences[1].subscribeCount(ROOM, ({ payload }) => counts.push(payload.keys), { grace: true })
      await net.run(SPREAD_MS)
      for (let polls = 0; polls < 40; polls++) {
        const request = new Monitor()
        presences[0].set(request, ROOM, 'ada')
        await net.run(50)
        request.close()
        await net.run(pauseMs)
      }
      await net.run(graceMs + SPREAD_MS)
      expect(events).toEqual(Array(2).fill(['online ada', 'offline ada']))
      expect(counts.filter((count, at) => count !== counts[at - 1])).toEqual([0, 1, 0])
    }),
)

test('a visit with the longest meta is told, and visits never take the room of the library', () =>
  simulate({ seed: 1 }, async (net) => {
    const nodes = await cluster(2, { net, maxEntriesPerNode: 10, maxMetaBytes: 1_000 })
    const [here, there] = nodes.map(({ tracker }) => createPresence(tracker, { graceMs: 5_000 }))
    for (let at = 0; at < 2_000; at++) {
      const tab = new Monitor()
      here.set(tab, ROOM, `u${at}`, { text: 'x'.repeat(at === 0 ? 985 : 0) })
      tab.close()
    }
    here.on('online', () => undefined)
    await net.run(SPREAD_MS)
    expect(there.online(ROOM)).toContain('u0')
    expect(nodes[1].tracker.count('rollcall/presence/online')).toBe(1)
  }))

test('a new node fires no event for a visit that was over before it started', () =>
  withRooms({ graceMs: 200 }, async ({ net, a, here }) => {
    const tab = new Monitor()
    here.set(tab, ROOM, 'ada')
    tab.close()
    await net.run(SPREAD_MS)
    const late = await SimNode.start({ net, name: 'late', join: [a.address] })
    const events = recordKeyEvents(createPresence(late.tracker, { graceMs: 200 }))
    await net.run(500)
    expect([late.tracker.count('rollcall/presence/visits'), events]).toEqual([1, []])
  }))

test('a note that tells of no user is ignored', () =>
  withRooms({ graceMs: 5_000 }, async ({ net, b, here }) => {
    const [events, monitor] = [recordKeyEvents(here), new Monitor()]
    const notes = [null, { topic: '$node', key: 'a', ref: 1 }, { topic: ROOM, key: 7, ref: 1 }]
    for (const [at, meta] of notes.entries())
      b.tracker.track(monitor, 'rollcall/presence/visits', `${at}`, meta)
    await net.run(SPREAD_MS)
    expect(events).toEqual([])
    monitor.close()
  }))

test('set sends nothing for an equal meta, and update always does', () =>
  withRooms({}, async ({ net, here, there }) => {
    const [tab, listener] = [new Monitor(), vi.fn()]
    here.set(tab, ROOM, 'ada', { status: 'here', since: new Date(0), tags: ['a'] })
    await net.run(SPREAD_MS)
    there.subscribe(ROOM, listener)
    const messagesAfter = async (write: () => boolean) => {
      await net.run(1)
      listener.mockClear()
      expect(write()).toBe(true)
      await net.run(SPREAD_MS)
      return listener.mock.calls.length
    }
    const same = { tags: ['a'], since: new Date(0), status: 'here', away: undefined }
    expect(await messagesAfter(() => here.set(tab, ROOM, 'ada', same))).toBe(0)
    expect(await messagesAfter(() => here.update(tab, ROOM, 'ada', same))).toBe(1)
    expect(await messagesAfter(() => here.set(tab, ROOM, 'ada', { ...same, tags: ['b'] }))).toBe(1)
    tab.close()
  }))

test('a short visit in a second tab sends nothing to a page with grace', () =>
  withRooms({ graceMs: 5_000 }, async ({ net, b, here }) => {
    const there = createPresence(b.tracker, { graceMs: 5_000 })
    using first = new Monitor()
    here.track(first, ROOM, 'ada')
    const page = new BrowserState(here, ROOM, { grace: true })
    await net.run(SPREAD_MS)
    const second = new Monitor()
    there.track(second, ROOM, 'ada')
    second.close()
    await net.run(10_000)
    expect(page.log).toEqual(['state ada'])
  }))
