import { expect, onTestFinished, test, vi } from 'vitest'
import { Monitor, type RollcallError } from '../../src/index.ts'
import type { Presence, PresenceFetch } from '../../src/presence/index.ts'
import { BrowserState } from './browser-state.ts'
import { ROOM, SPREAD_MS, withRooms } from './rooms.ts'

const names = (presences: object): Map<string, object> =>
  new Map(Object.keys(presences).map((key) => [key, { name: key.toUpperCase() }]))

/** A database that answers when the test says so. */
function slowDatabase() {
  const calls: { keys: string[]; signal: AbortSignal; answer: () => void }[] = []
  const fetch: PresenceFetch = (_topic, presences, { signal }) =>
    new Promise((resolve) => {
      calls.push({ keys: Object.keys(presences), signal, answer: () => resolve(names(presences)) })
    })
  return { calls, fetch }
}

function recordProblems(presence: Presence): RollcallError[] {
  const errors: RollcallError[] = []
  presence.on('problem', ({ error }) => errors.push(error))
  return errors
}

test('one call adds its data to the state, the joins and the leaves of all subscribers', async () => {
  const fetch = vi.fn<PresenceFetch>((_topic, presences) => names(presences))
  await withRooms({ fetch }, async ({ net, here }) => {
    const [first, second] = [new BrowserState(here, ROOM), new BrowserState(here, ROOM)]
    await net.run(1)
    expect(fetch).not.toHaveBeenCalled()
    const ada = new Monitor()
    here.track(ada, ROOM, 'ada')
    await net.run(1)
    ada.close()
    here.track(new Monitor(), ROOM, 'grace')
    const late = new BrowserState(here, ROOM)
    await net.run(1)
    expect(fetch.mock.calls.map(([topic, presences]) => [topic, ...Object.keys(presences)])).toEqual([
      [ROOM, 'ada'],
      [ROOM, 'ada', 'grace'],
    ])
    expect(first.messages.at(-1)?.payload).toMatchObject({ leaves: { ada: { name: 'ADA' } } })
    const state = { grace: { ...here.getByKey(ROOM, 'grace'), name: 'GRACE' } }
    expect([first.state, second.state, late.state]).toEqual([state, state, state])
    expect([await here.fetch(ROOM), await here.fetch(ROOM, 'grace')]).toEqual([state, state])
    expect(await here.fetch(ROOM, 'ada')).toEqual({})
  })
})

test('as in Phoenix, it can change and return its argument, but it cannot drop a meta', () => {
  const fetch: PresenceFetch = (_topic, presences) => {
    const { ada, grace } = presences as unknown as Record<string, { metas: Record<string, unknown>[] }>
    delete ada!.metas[0]!['address']
    grace!.metas = []
    return { ...presences, linus: { name: 'not here' } }
  }
  return withRooms({ fetch }, async ({ net, here }) => {
    for (const key of ['ada', 'grace']) here.track(new Monitor(), ROOM, key, { address: '10.0.0.1' })
    const browser = new BrowserState(here, ROOM)
    await net.run(1)
    const { ada, grace } = here.list(ROOM)
    expect(ada?.metas[0]?.['address']).toBe('10.0.0.1')
    expect(browser.state).toEqual({ ada: { metas: [{ phx_ref: ada?.metas[0]?.phx_ref }] }, grace })
  })
})

test('changes and new subscribers wait for a running call in order, and other topics do not', () => {
  const { calls, fetch } = slowDatabase()
  return withRooms({ fetch }, async ({ net, here }) => {
    const early = new BrowserState(here, ROOM)
    await net.run(1)
    const ada = new Monitor()
    here.track(ada, ROOM, 'ada')
    await net.run(1)
    const late = new BrowserState(here, ROOM)
    const other = new BrowserState(here, 'room:other')
    ada.close()
    here.track(new Monitor(), ROOM, 'grace')
    await net.run(100)
    expect([calls.length, early.log, late.log, other.log]).toEqual([1, ['state'], [], ['state']])
    calls[0]?.answer()
    await net.run(1)
    here.track(new Monitor(), ROOM, 'linus')
    for (const index of [1, 2]) {
      calls[index]?.answer()
      await net.run(1)
    }
    expect(early.log).toEqual(['state', 'diff +ada', 'diff +grace -ada', 'diff +linus'])
    expect(late.log).toEqual(['state grace', 'diff +linus'])
  })
})

test('a user stays if the node goes down and comes back during a call', () => {
  const { calls, fetch } = slowDatabase()
  return withRooms({ fetch, fetchTimeoutMs: 600_000 }, async ({ net, a, b, here, there }) => {
    const browser = new BrowserState(here, ROOM)
    there.track(new Monitor(), ROOM, 'ada')
    await net.run(SPREAD_MS)
    net.partition([a], [b])
    await net.until('ada has left', 60_000, () => here.getByKey(ROOM, 'ada') === undefined)
    net.heal()
    await net.until('ada is back', 60_000, () => here.getByKey(ROOM, 'ada') !== undefined)
    for (const index of [0, 1]) {
      calls[index]?.answer()
      await net.run(1)
    }
    expect(browser.log).toEqual(['state', 'diff +ada', 'diff -ada', 'diff +ada'])
  })
})

const circle: Record<string, unknown> = {}
circle['self'] = circle

test.each<[string, () => unknown, RegExp]>([
  ['throws', () => JSON.parse('{') as unknown, /failed: .*JSON/],
  ['rejects', () => Promise.reject(new Error('no database')), /"room:lobby" failed: no database/],
  ['hangs', () => new Promise(() => undefined), /no answer within 5000 ms/],
  ['returns nothing', () => undefined, /must be an object or a Map, not undefined/],
  ['returns rows', () => [{ id: 'ada' }], /not an array/],
  ['returns a text for a key', () => ({ ada: 'Ada' }), /for "ada" must be an object, not "Ada"/],
  ['returns a bigint', () => ({ ada: { id: 1n } }), /BigInt/],
  ['returns a circle', () => ({ ada: circle }), /circular/],
])('if it %s, that is reported, and the change arrives without data', (_, fail, message) => {
  let isBroken = true
  const fetch: PresenceFetch = (_topic, presences) => (isBroken ? (fail() as never) : names(presences))
  return withRooms({ fetch }, async ({ net, here }) => {
    const problems = recordProblems(here)
    const error = { code: 'ROLLCALL_PRESENCE_FETCH', message: expect.stringMatching(message) as string }
    here.track(new Monitor(), ROOM, 'ada')
    const browser = new BrowserState(here, ROOM)
    const rejection = expect(here.fetch(ROOM)).rejects.toMatchObject(error)
    await net.run(5_001)
    await rejection
    expect(problems).toMatchObject([error])
    expect(browser.state).toEqual(here.list(ROOM))
    isBroken = false
    here.track(new Monitor(), ROOM, 'grace')
    await net.run(1)
    expect(browser.state['grace']?.['name']).toBe('GRACE')
  })
})

test('a call that takes too long is aborted, and its late answer is ignored', () => {
  const { calls, fetch } = slowDatabase()
  return withRooms({ fetch, fetchTimeoutMs: 100 }, async ({ net, here }) => {
    recordProblems(here)
    here.track(new Monitor(), ROOM, 'ada')
    const browser = new BrowserState(here, ROOM)
    await net.run(99)
    expect([calls[0]?.signal.aborted, browser.log]).toEqual([false, []])
    await net.run(2)
    calls[0]?.answer()
    await net.run(1)
    expect([calls[0]?.signal.aborted, browser.log]).toEqual([true, ['state ada']])
  })
})

test('without a listener, each series of failures is one warning of the process', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const fetch: PresenceFetch = (_topic, presences) =>
    'good' in presences ? {} : Promise.reject(new Error('down'))
  return withRooms({ fetch }, async ({ net, here }) => {
    here.subscribe(ROOM, () => undefined)
    await net.run(1)
    for (const key of ['a', 'b', 'good', 'c', 'd']) {
      here.track(new Monitor(), ROOM, key)
      await net.run(1)
    }
    expect(warn.mock.calls).toMatchObject(Array(2).fill([{ code: 'ROLLCALL_PRESENCE_FETCH' }]))
  })
})

test('close aborts all calls, which is no problem', () => {
  const { calls, fetch } = slowDatabase()
  return withRooms({ fetch }, async ({ net, here }) => {
    const problems = recordProblems(here)
    here.track(new Monitor(), ROOM, 'ada')
    const browser = new BrowserState(here, ROOM)
    const rejection = expect(here.fetch(ROOM)).rejects.toMatchObject({ code: 'ROLLCALL_CLOSED' })
    await net.run(1)
    here.track(new Monitor(), ROOM, 'grace')
    here.close()
    expect(calls.map(({ signal }) => signal.aborted)).toEqual([true, true])
    await rejection
    await net.run(10_000)
    expect([calls.length, problems, browser.log]).toEqual([2, [], []])
  })
})
