import { expect, test, vi } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPresence, type KeySubscription } from '../../src/presence/index.ts'
import { BrowserState } from './browser-state.ts'
import { ROOM, SPREAD_MS, withRooms } from './rooms.ts'

test('a subscriber with keys gets only those, and can change them', () =>
  withRooms({}, async ({ net, here }) => {
    const tab = new Monitor()
    for (const key of ['ada', 'grace', 7]) here.track(tab, ROOM, key)
    const browser = new BrowserState(here, ROOM, { keys: ['ada', 'ada', 'linus'] })
    const { setKeys } = browser.unsubscribe as KeySubscription
    await net.run(1)
    here.set(tab, ROOM, 'grace')
    here.set(tab, ROOM, 'linus')
    await net.run(1)
    setKeys(new Set([7, 'linus']))
    await net.run(1)
    tab.close()
    await net.run(1)
    expect(browser.log).toEqual(['state ada', 'diff +linus', 'diff +7 -ada', 'diff -7 -linus'])
  }))

test('the followers of a busy key share the calls of fetch, and are paced like a room', () => {
  const fetch = vi.fn(() => ({}))
  return withRooms({ fetch }, async ({ net, here }) => {
    const browsers = Array.from({ length: 500 }, () => new BrowserState(here, ROOM, { keys: ['ada'] }))
    const tab = new Monitor()
    for (let step = 0; step < 200; step++) {
      here.set(tab, ROOM, 'ada', { step })
      await net.run(1)
    }
    await net.run(1_000)
    expect(browsers.at(-1)?.state).toMatchObject({ ada: { metas: [{ step: 199 }] } })
    expect(browsers.at(-1)?.messages.length).toBeLessThan(10)
    expect(fetch.mock.calls.length).toBeLessThan(20)
  })
})

test('after a change of a popular key, a subscriber gets the changes of its other keys at once again', () =>
  withRooms({}, async ({ net, here }) => {
    for (let page = 0; page < 500; page++) here.subscribe(ROOM, () => undefined, { keys: ['ada'] })
    const browser = new BrowserState(here, ROOM, { keys: ['ada', 'grace'] })
    const tab = new Monitor()
    await net.run(1)
    here.set(tab, ROOM, 'ada')
    await net.run(1_000)
    for (let step = 0; step < 3; step++) {
      here.set(tab, ROOM, 'grace', { step })
      await net.run(1)
      expect(browser.state).toMatchObject({ grace: { metas: [{ step }] } })
    }
    tab.close()
  }))

test('a room that fills sends each page a few counts, and none for an update', () =>
  withRooms({}, async ({ net, here }) => {
    const sent: string[] = []
    const tabs = Array.from({ length: 1_000 }, () => new Monitor())
    for (const [index, tab] of tabs.entries()) {
      here.track(tab, ROOM, index % 600)
      here.subscribeCount(ROOM, ({ json }) => sent.push(json), { until: tab })
      await net.run(1)
    }
    await net.run(1_000)
    const last = JSON.stringify({
      topic: ROOM,
      event: 'presence_count',
      payload: { keys: 600, metas: 1_000 },
    })
    here.update(tabs[0]!, ROOM, 0, { away: true })
    await net.run(1_000)
    expect(sent.filter((json) => json === last)).toHaveLength(1_000)
    expect(sent.length).toBeLessThan(10_000)
  }))

test('with grace, a reload does not blink, and only the last leave waits', () =>
  withRooms({ graceMs: 1_000 }, async ({ net, here }) => {
    const [first, second, reloaded] = [new Monitor(), new Monitor(), new Monitor()]
    for (const tab of [first, second]) here.track(tab, ROOM, 'ada')
    const early = new BrowserState(here, ROOM, { grace: true })
    const counts: number[] = []
    here.subscribeCount(ROOM, ({ payload }) => counts.push(payload.metas), { grace: true })
    await net.run(1)
    for (const tab of [first, second]) tab.close()
    const late = new BrowserState(here, ROOM, { grace: true, keys: ['ada'] })
    await net.run(900)
    here.track(reloaded, ROOM, 'ada')
    const list = here.list(ROOM)
    reloaded.close()
    await net.run(900)
    expect([early.state, late.state, late.log]).toEqual([list, list, ['state ada', 'diff +ada -ada']])
    await net.run(101)
    expect([early.state, late.state, counts]).toEqual([{}, {}, [2, 1, 0]])
  }))

test('with grace, a node that is down for a short time causes no message', () =>
  withRooms({ graceMs: 100_000 }, async ({ net, a, b, here, there }) => {
    there.track(new Monitor(), ROOM, 'ada')
    await net.run(SPREAD_MS)
    const browser = new BrowserState(here, ROOM, { grace: true })
    net.partition([a], [b])
    await net.until('ada has left', 60_000, () => here.count(ROOM).keys === 0)
    net.heal()
    await net.run(110_000)
    expect(browser.log).toEqual(['state ada'])
  }))

test.each(['answers', 'is dead'])('the first state of a fresh node waits for a seed that %s', (seed) =>
  withRooms({}, async ({ net, a, b, here }) => {
    here.track(new Monitor(), ROOM, 'ada')
    if (seed === 'is dead') a.crash()
    await b.restart({ sameIdentity: false })
    const fresh = createPresence(b.tracker)
    const browser = new BrowserState(fresh, ROOM)
    const counts: number[] = []
    fresh.subscribeCount(ROOM, ({ payload }) => counts.push(payload.keys))
    await net.run(1_000)
    expect(browser.log).toEqual(seed === 'answers' ? ['state ada'] : [])
    await net.run(4_100)
    expect([browser.log, counts]).toEqual(seed === 'answers' ? [['state ada'], [1]] : [['state'], [0]])
  }),
)
