import { EventEmitter } from 'node:events'
import { describe, expect, expectTypeOf, test, vi } from 'vitest'
import { internalsOf } from '../../src/tracker/internals.ts'
import { Monitor, type Tracker } from '../../src/index.ts'
import { createPresence } from '../../src/presence/index.ts'
import { CountedClock } from '../support/counted-clock.ts'
import { settle } from '../support/settle.ts'
import { BrowserState, sorted } from './browser-state.ts'
import { ROOM, SPREAD_MS, withRooms } from './rooms.ts'

const REF = expect.stringMatching(/^[\w-]{13,}$/) as string
const coded = (code: string, message = /./): unknown =>
  expect.objectContaining({ code, message: expect.stringMatching(message) as string })

describe('metas', () => {
  test('list groups the metas of all nodes by key, and each has the same unique ref everywhere', () =>
    withRooms({}, async ({ net, here, there }) => {
      here.track(new Monitor(), ROOM, 'ada', { device: 'phone' })
      there.track(new Monitor(), ROOM, 'ada', { device: 'laptop', avatar: undefined })
      there.track(new Monitor(), ROOM, 'grace')
      there.track(new Monitor(), 'room:other', 'linus')
      await net.run(SPREAD_MS)
      const list = here.list(ROOM)
      expect(list).toEqual({
        ada: {
          metas: [
            { device: 'phone', phx_ref: REF },
            { device: 'laptop', phx_ref: REF },
          ],
        },
        grace: { metas: [{ phx_ref: REF }] },
      })
      expect(
        new Set(Object.values(list).flatMap(({ metas }) => metas.map((meta) => meta.phx_ref))).size,
      ).toBe(3)
      expect(sorted(there.list(ROOM))).toEqual(sorted(list))
      expect(here.getByKey(ROOM, 'ada')).toEqual(list['ada'])
      expect(here.getByKey(ROOM, 'linus')).toBeUndefined()
    }))

  test('a restarted node does not repeat its refs', () =>
    withRooms({}, async ({ net, b, here, there }) => {
      there.track(new Monitor(), ROOM, 'ada')
      const before = there.list(ROOM)
      await net.run(SPREAD_MS)
      await b.restart()
      createPresence(b.tracker).track(new Monitor(), ROOM, 'ada')
      await net.run(2 * SPREAD_MS)
      expect(here.list(ROOM)).toEqual({ ada: { metas: [{ phx_ref: REF }] } })
      expect(here.list(ROOM)).not.toEqual(before)
    }))

  test('a socket stands for its monitor in all methods, and its metas end with it', () =>
    withRooms({}, ({ here }) => {
      const socket = new EventEmitter()
      for (const key of ['ada', 'grace']) here.track(socket, ROOM, key, { count: 1 })
      here.track(socket, 'room:other', 'ada')
      expect(() => here.track(socket, ROOM, 'ada')).toThrow(coded('ROLLCALL_ALREADY_TRACKED'))
      expect(here.update(socket, ROOM, 'ada', (meta) => ({ count: Number(meta['count']) + 1 }))).toBe(true)
      here.untrack(socket, ROOM, 'grace')
      expect(() => here.update(socket, ROOM, 'grace', {})).toThrow(coded('ROLLCALL_NOT_TRACKED'))
      expect(here.list(ROOM)).toEqual({ ada: { metas: [{ count: 2, phx_ref: REF, phx_ref_prev: REF }] } })
      expect(socket.listenerCount('close')).toBe(1)
      socket.emit('close')
      expect([here.list(ROOM), here.list('room:other')]).toEqual([{}, {}])
    }))

  test('a connection that has ended is ignored', () =>
    withRooms({}, async ({ net, here }) => {
      const ended = AbortSignal.abort()
      expect([here.track(ended, ROOM, 'ada'), here.update(ended, ROOM, 'ada', {})]).toEqual([false, false])
      const browser = new BrowserState(here, ROOM, { until: ended })
      await net.run(1)
      expect([here.list(ROOM), browser.log]).toEqual([{}, []])
    }))

  test.each(['__proto__', 'constructor', 'toString', 'toJSON', 'hasOwnProperty', 'then'])(
    '%s is an ordinary key, also in fetch and in the browser',
    (key) =>
      withRooms({ fetch: () => ({ [key]: { name: 'Ada' } }) }, async ({ net, here }) => {
        expect([here.list(ROOM)[key], here.getByKey(ROOM, key)]).toEqual([undefined, undefined])
        const early = new BrowserState(here, ROOM)
        await net.run(1)
        const tab = new Monitor()
        here.track(tab, ROOM, key, { [key]: 1 })
        const late = new BrowserState(here, ROOM)
        await net.run(1)
        const metas = [{ [key]: 1, phx_ref: REF }]
        expect(sorted(here.list(ROOM))).toEqual([{ key, metas }])
        for (const state of [early.state, late.state, await here.fetch(ROOM)]) {
          expect(sorted(state)).toEqual([{ key, name: 'Ada', metas }])
        }
        tab.close()
        await net.run(1)
        expect([sorted(early.state), sorted(late.state)]).toEqual([[], []])
      }),
  )

  test('refs in a meta of the caller do not confuse two tabs', () =>
    withRooms({}, async ({ net, here }) => {
      const browser = new BrowserState(here, ROOM)
      const [first, second] = [new Monitor(), new Monitor()]
      for (const tab of [first, second])
        here.track(tab, ROOM, 'ada', { phx_ref: 'same', phx_ref_prev: 'old' })
      await net.run(1)
      first.close()
      await net.run(1)
      expect(browser.state).toEqual({ ada: { metas: [{ phx_ref: REF }] } })
    }))

  test('entries of the plain tracker are metas too', () =>
    withRooms({}, async ({ net, b, here }) => {
      const monitor = new Monitor()
      const metas = { none: null, text: 'here', list: [1], object: { status: 'here' } }
      for (const [key, meta] of Object.entries(metas)) b.tracker.track(monitor, ROOM, key, meta)
      await net.run(SPREAD_MS)
      const before = here.getByKey(ROOM, 'text')?.metas[0]?.phx_ref
      b.tracker.update(monitor, ROOM, 'text', 'away')
      await net.run(SPREAD_MS)
      expect(here.list(ROOM)).toEqual({
        none: { metas: [{ value: null, phx_ref: REF }] },
        text: { metas: [{ value: 'away', phx_ref: REF, phx_ref_prev: before }] },
        list: { metas: [{ value: [1], phx_ref: REF }] },
        object: { metas: [{ status: 'here', phx_ref: REF }] },
      })
    }))

  test('metas have the types of the topics', () =>
    withRooms({}, ({ a }) => {
      interface Topics {
        [topic: `room:${string}`]: { status: 'here' | 'away' }
      }
      const presence = createPresence(a.tracker as Tracker<Topics>)
      // @ts-expect-error The status has another type.
      presence.track(new Monitor(), 'room:other', 'ada', { status: 'gone' })
      presence.track(new Monitor(), ROOM, 'ada', { status: 'here' })
      const status = createPresence<Topics>(a.registry).getByKey(ROOM, 'ada')!.metas[0]!.status
      expectTypeOf(status).toEqualTypeOf<'here' | 'away'>()
      expect(status).toBe('here')
    }))
})

describe('bad input', () => {
  test.each([null, 'here', 7, ['here']])('the meta %j is refused, and nothing changes', (meta) =>
    withRooms({}, ({ here }) => {
      const tab = new Monitor()
      here.track(tab, ROOM, 'ada', { status: 'here' })
      const before = here.list(ROOM)
      const error = coded('ROLLCALL_INVALID_META', /must be an object/)
      expect(() => here.track(tab, ROOM, 'grace', meta as never)).toThrow(error)
      expect(() => here.update(tab, ROOM, 'ada', meta as never)).toThrow(error)
      expect(() => here.update(tab, ROOM, 'ada', () => meta as never)).toThrow(error)
      expect(here.list(ROOM)).toEqual(before)
    }),
  )

  test.each(['$node', '$service', 'rollcall/docker', 7 as never])('no method takes the topic %s', (topic) =>
    withRooms({}, async ({ here }) => {
      const tab = new Monitor()
      const error = coded('ROLLCALL_INVALID_ARGUMENT', /topic/)
      expect(() => here.track(tab, topic, 'ada')).toThrow(error)
      expect(() => here.update(tab, topic, 'ada', {})).toThrow(error)
      expect(() => here.untrack(tab, topic)).toThrow(error)
      expect(() => here.list(topic)).toThrow(error)
      expect(() => here.getByKey(topic, 'ada')).toThrow(error)
      expect(() => here.online(topic)).toThrow(error)
      expect(() => here.subscribe(topic, () => undefined)).toThrow(error)
      await expect(here.fetch(topic)).rejects.toEqual(error)
    }),
  )

  test('other wrong arguments and options are named', () =>
    withRooms({}, ({ a, here }) => {
      const argument = (message: RegExp): unknown => coded('ROLLCALL_INVALID_ARGUMENT', message)
      const listener = (): void => undefined
      expect(() => createPresence(Promise.resolve(a.tracker) as never)).toThrow(argument(/await/))
      expect(() => createPresence(a.tracker, { grace: 1 } as never)).toThrow(argument(/"grace"/))
      expect(() => here.track({}, ROOM, 'ada')).toThrow(argument(/monitor/))
      expect(() => here.getByKey(ROOM, undefined as never)).toThrow(argument(/key/))
      expect(() => here.subscribe(ROOM, undefined as never)).toThrow(argument(/listener/))
      expect(() => here.subscribe(ROOM, listener, { untill: 1 } as never)).toThrow(argument(/"untill"/))
      for (const options of [
        { graceMs: -1 },
        { graceMs: '5' },
        { fetchTimeoutMs: NaN },
        { fetch: 'users' },
      ]) {
        const error = coded('ROLLCALL_INVALID_OPTION', new RegExp(`^${Object.keys(options).join()} must`))
        expect(() => createPresence(a.tracker, options as never)).toThrow(error)
      }
    }))
})

describe('close', () => {
  test('it ends subscriptions and refuses new work, but leaves the node and the metas', () =>
    withRooms({}, async ({ net, a, here, there }) => {
      const tab = new Monitor()
      const browser = new BrowserState(here, ROOM)
      await net.run(1)
      here.track(tab, ROOM, 'ada')
      let closes = 0
      here.on('close', () => closes++)
      here.close()
      here[Symbol.dispose]()
      await net.run(SPREAD_MS)
      expect([closes, here.closed, a.tracker.closed, browser.log]).toEqual([1, true, false, ['state']])
      expect(Object.keys(there.list(ROOM))).toEqual(['ada'])
      expect(() => here.track(tab, ROOM, 'grace')).toThrow(coded('ROLLCALL_CLOSED'))
      expect(() => here.subscribe(ROOM, () => undefined)).toThrow(coded('ROLLCALL_CLOSED'))
      here.untrack(tab)
      expect(a.tracker.list(ROOM)).toEqual([])
    }))

  test('it leaves no timer and no listener, whatever was pending', () =>
    withRooms({}, async ({ a, here }) => {
      here.close()
      const clock = new CountedClock()
      vi.spyOn(internalsOf(a.tracker), 'clock', 'get').mockReturnValue(clock)
      const listeners = a.tracker.listenerCount('diff')
      const presence = createPresence(a.tracker, {
        graceMs: 5_000,
        fetch: () => new Promise(() => undefined),
      })
      const [ada, grace] = [new Monitor(), new Monitor()]
      presence.track(ada, ROOM, 'ada')
      presence.track(grace, ROOM, 'grace')
      presence.subscribe(ROOM, () => undefined)
      ada.close()
      await clock.pass(1)
      grace.close()
      presence.subscribe('room:other', () => undefined)
      // Two leaves, their notes, a call of fetch and a batch.
      expect(clock.pending).toBe(5)
      presence.close()
      await settle()
      expect([clock.pending, a.tracker.listenerCount('diff')]).toEqual([0, listeners])
    }))

  test('a presence closes with its node, and does not tell its subscribers that everybody has left', () =>
    withRooms({}, async ({ net, a, here, there }) => {
      const { tracker } = a
      here.track(new Monitor(), ROOM, 'ada')
      there.track(new Monitor(), ROOM, 'grace')
      await net.run(SPREAD_MS)
      const browser = new BrowserState(here, ROOM)
      await net.run(1)
      let isClosed = false
      here.on('close', () => (isClosed = true))
      const last = new BrowserState(here, ROOM)
      await net.settle(a.close())
      expect([isClosed, browser.log]).toEqual([true, ['state ada grace']])
      expect(last.log).toEqual([])
      expect(() => createPresence(tracker)).toThrow(coded('ROLLCALL_CLOSED'))
    }))
})
