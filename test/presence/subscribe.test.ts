import { expect, test } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { nextUncaught } from '../tracker/uncaught.ts'
import { BrowserState } from './browser-state.ts'
import { ROOM, SPREAD_MS, withRooms } from './rooms.ts'

test('a subscriber gets the state, and then one diff for the changes of a turn, only of its topic', () =>
  withRooms({}, async ({ net, here }) => {
    const ada = new Monitor()
    const browser = new BrowserState(here, ROOM)
    here.track(ada, ROOM, 'ada')
    expect(browser.log).toEqual([])
    await net.run(1)
    for (const key of ['grace', 'linus']) here.track(new Monitor(), ROOM, key)
    ada.close()
    await net.run(1)
    here.track(new Monitor(), 'room:other', 'ada')
    await net.run(1)
    expect(browser.log).toEqual(['state ada', 'diff +grace +linus -ada'])
    const [, diff] = browser.messages
    expect(JSON.parse(diff!.json)).toEqual({ topic: ROOM, event: 'presence_diff', payload: diff!.payload })
    expect(JSON.stringify(diff)).toBe(diff!.json)
  }))

test('all subscribers of a topic get the same message object', () =>
  withRooms({}, async ({ net, here }) => {
    const [first, second] = [new BrowserState(here, ROOM), new BrowserState(here, ROOM)]
    await net.run(1)
    here.track(new Monitor(), ROOM, 'ada')
    await net.run(1)
    expect(first.log).toEqual(['state', 'diff +ada'])
    for (const [index, message] of first.messages.entries()) expect(second.messages[index]).toBe(message)
  }))

test('phx_ref_prev names the meta that the subscriber has, also if its node missed an update', () =>
  withRooms({}, async ({ net, here, there }) => {
    const tab = new Monitor()
    here.track(tab, ROOM, 'ada', { step: 0 })
    const [near, far] = [new BrowserState(here, ROOM), new BrowserState(there, ROOM)]
    await net.run(SPREAD_MS)
    const first = here.getByKey(ROOM, 'ada')!.metas[0]!
    here.update(tab, ROOM, 'ada', { step: 1 })
    const second = here.getByKey(ROOM, 'ada')!.metas[0]!
    here.update(tab, ROOM, 'ada', { step: 2 })
    const third = here.getByKey(ROOM, 'ada')!.metas[0]!
    await net.run(SPREAD_MS)
    const update = (from: typeof first, to: typeof first): unknown => ({
      joins: { ada: { metas: [{ ...to, phx_ref_prev: from.phx_ref }] } },
      leaves: { ada: { metas: [from] } },
    })
    expect(near.messages.slice(1).map(({ payload }) => payload)).toEqual([
      update(first, second),
      update(second, third),
    ])
    expect(far.messages.at(-1)?.payload).toEqual(update(first, third))
    expect([near.state, far.state]).toEqual([here.list(ROOM), there.list(ROOM)])
  }))

test('a subscription ends by its function or with its connection, and the topic can be subscribed again', () =>
  withRooms({}, async ({ net, here }) => {
    const tab = new Monitor()
    here.track(tab, ROOM, 'ada')
    const [own, other] = [new BrowserState(here, ROOM, { until: tab }), new BrowserState(here, ROOM)]
    await net.run(1)
    tab.close()
    await net.run(1)
    other.unsubscribe()
    const next = new BrowserState(here, ROOM)
    other.unsubscribe()
    await net.run(1)
    here.track(new Monitor(), ROOM, 'grace')
    await net.run(1)
    expect([own.log, other.log, next.log]).toEqual([
      ['state ada'],
      ['state ada', 'diff -ada'],
      ['state', 'diff +grace'],
    ])
  }))

test('a listener can track, subscribe and unsubscribe', () =>
  withRooms({}, async ({ net, here }) => {
    let inner: BrowserState | undefined
    here.subscribe(ROOM, ({ event }) => {
      if (event !== 'presence_state') return
      here.track(new Monitor(), ROOM, 'ada')
      inner = new BrowserState(here, ROOM)
      removed.unsubscribe()
    })
    const [removed, kept] = [new BrowserState(here, ROOM), new BrowserState(here, ROOM)]
    await net.run(1)
    expect([removed.log, kept.log, inner?.log]).toEqual([[], ['state', 'diff +ada'], ['state ada']])
  }))

test('a subscription that begins in an event of the tracker gets no change twice', () =>
  withRooms({}, async ({ net, a, here }) => {
    const early = new BrowserState(here, ROOM)
    await net.run(1)
    let late: BrowserState | undefined
    a.tracker.once('diff', () => {
      here.track(new Monitor(), ROOM, 'grace')
      late = new BrowserState(here, ROOM)
    })
    here.track(new Monitor(), ROOM, 'ada')
    await net.run(1)
    expect([early.log, late?.log]).toEqual([['state', 'diff +ada +grace'], ['state ada grace']])
  }))

test('a listener that throws stops neither the others nor its later messages', () =>
  withRooms({}, async ({ net, here }) => {
    const error = new Error('the socket is broken')
    const events: string[] = []
    here.subscribe(ROOM, ({ event }) => {
      if (events.push(event) === 1) throw error
    })
    const browser = new BrowserState(here, ROOM)
    const uncaught = nextUncaught()
    await net.run(1)
    expect(await uncaught).toBe(error)
    here.track(new Monitor(), ROOM, 'ada')
    await net.run(1)
    expect([events, browser.log]).toEqual([
      ['presence_state', 'presence_diff'],
      ['state', 'diff +ada'],
    ])
  }))
