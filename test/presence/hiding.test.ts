import { expect, test, vi } from 'vitest'
import { Monitor } from '../../src/index.ts'
import type { PresenceFetch, PresenceShow } from '../../src/presence/index.ts'
import { BrowserState } from './browser-state.ts'
import { ROOM, withRooms } from './rooms.ts'

const META = { status: 'here', address: 'secret', mail: 'secret' }
const REF = { phx_ref: expect.any(String) as string }

test('show hides fields from all feeds, and not from list', () =>
  withRooms({ show: ({ status }, key, topic) => ({ status, key, topic }) }, async ({ net, here }) => {
    const tab = new Monitor()
    here.track(tab, ROOM, 'ada', META)
    const browsers = [{}, { keys: ['ada'] }, { grace: true }].map(
      (options) => new BrowserState(here, ROOM, options),
    )
    await net.run(1)
    const shown = { ada: { metas: [{ ...REF, status: 'here', key: 'ada', topic: ROOM }] } }
    expect([await here.fetch(ROOM), ...browsers.map(({ state }) => state)]).toEqual(Array(4).fill(shown))
    expect(here.list(ROOM)).toMatchObject({ ada: { metas: [META] } })
    here.update(tab, ROOM, 'ada', META)
    tab.close()
    await net.run(10)
    expect(browsers.map(({ state }) => state)).toEqual([{}, {}, {}])
    expect(JSON.stringify(browsers)).not.toContain('secret')
  }))

test.each<[string, PresenceShow]>([
  ['throws', () => JSON.parse('{') as object],
  ['is async', () => Promise.reject(new Error('late'))],
  ['returns nothing', () => undefined as never],
])('if show %s, only the ref is shown', (_, show) =>
  withRooms({ show }, async ({ net, here }) => {
    const problem = vi.fn()
    here.on('problem', problem).track(new Monitor(), ROOM, 'ada', META)
    const browser = new BrowserState(here, ROOM)
    await net.run(1)
    expect(browser.state).toEqual({ ada: { metas: [REF] } })
    expect(problem.mock.calls).toMatchObject([[{ error: { code: 'ROLLCALL_PRESENCE_SHOW' } }]])
  }),
)

test.each([{}, { keys: ['ada'] }])(
  'a failed fetch hides what it hid before, and is tried again: %o',
  (options) => {
    let isDown = false
    const fetch = vi.fn<PresenceFetch>((_topic, { ada }) => {
      if (isDown) throw new Error('no database')
      return { ada: { name: 'Ada', metas: [{ ...ada?.metas[0], address: undefined, mail: '***' }] } }
    })
    return withRooms({ fetch }, async ({ net, here }) => {
      here.on('problem', vi.fn()).track(new Monitor(), ROOM, 'ada', META)
      const whole = await here.fetch(ROOM)
      isDown = true
      fetch.mockClear()
      const browser = new BrowserState(here, ROOM, options)
      await net.run(10_000)
      // After 0, 1, 3 and 7 s.
      expect(fetch).toHaveBeenCalledTimes(4)
      expect(browser.state).toEqual({ ada: { metas: [{ ...REF, status: 'here' }] } })
      isDown = false
      await net.run(60_000)
      expect([browser.state, browser.log, fetch.mock.calls.length]).toEqual([
        whole,
        ['state ada', 'diff +ada'],
        5,
      ])
    })
  },
)
