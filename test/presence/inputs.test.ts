import { expect, test } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { Metas } from '../../src/presence/metas.ts'
import { ROOM, withRooms } from './rooms.ts'

const coded = (code: string): unknown => expect.objectContaining({ code })

test('a number, a bigint and their digits are one key', () =>
  withRooms({}, async ({ here }) => {
    const [phone, laptop] = [new Monitor(), new Monitor()]
    expect(here.getByKey(ROOM, 17)).toBeUndefined()
    here.track(phone, ROOM, 17)
    here.track(laptop, ROOM, 17n)
    here.update(phone, ROOM, 17n, { away: true })
    expect([Object.keys(here.list(ROOM)), here.count(ROOM), here.topicsOf(17)]).toEqual([
      ['17'],
      { keys: 1, metas: 2 },
      [ROOM],
    ])
    here.untrack(laptop, ROOM, 17)
    expect(here.getByKey(ROOM, 17)).toMatchObject({ metas: [{ away: true }] })
    expect(await here.fetch(ROOM, 17)).toEqual(here.list(ROOM))
    for (const key of [1.5, NaN, 2 ** 53, null as never]) {
      expect(() => here.set(phone, ROOM, key)).toThrow(coded('ROLLCALL_INVALID_ARGUMENT'))
    }
    expect(() => here.subscribe(ROOM, String, { keys: 'ada' })).toThrow(coded('ROLLCALL_INVALID_ARGUMENT'))
  }))

test('a meta takes what has toJSON, and nothing that JSON would lose', () =>
  withRooms({}, ({ here }) => {
    const tab = new Monitor()
    here.track(tab, ROOM, 'ada', { toJSON: () => ({ at: new Date(0), pages: [new URL('a:b')] }) })
    for (const meta of [{ seen: new Map() }, { id: { toJSON: () => NaN } }, new Date(0)]) {
      expect(() => here.set(tab, ROOM, 'ada', meta as never)).toThrow(coded('ROLLCALL_INVALID_META'))
    }
    expect(here.getByKey(ROOM, 'ada')?.metas).toMatchObject([
      { at: '1970-01-01T00:00:00.000Z', pages: ['a:b'] },
    ])
  }))

test('set takes a repeated join, and track does not', () =>
  withRooms({}, ({ here }) => {
    const tab = new Monitor()
    for (const join of [1, 2]) expect(here.set(tab, ROOM, 'ada', { join })).toBe(true)
    expect(here.getByKey(ROOM, 'ada')?.metas).toMatchObject([{ join: 2 }])
    expect(() => here.track(tab, ROOM, 'ada')).toThrow(coded('ROLLCALL_ALREADY_TRACKED'))
    tab.close()
    expect(here.set(tab, ROOM, 'ada')).toBe(false)
  }))

test('untrack and topics leave the service of a monitor alone', () =>
  withRooms({}, ({ a, here }) => {
    const monitor = new Monitor()
    a.registry.register({ name: 'Bot', version: '1.0.0' }, { monitor })
    for (const topic of ['a', 'b']) here.track(monitor, topic, 'Bot')
    expect([here.topics(), here.topicsOf('Bot')]).toEqual(Array(2).fill(['a', 'b']))
    here.untrack(monitor)
    expect([here.topics(), here.topicsOf('Bot'), a.registry.lookup('Bot').ok]).toEqual([[], [], true])
  }))

test('a restarted node does not repeat a phx_ref', () => {
  const metas = new Metas()
  const entry = { node: 'a', ref: 2, version: 2, topic: ROOM, key: 'ada', meta: {} }
  const [before, after] = [1, 2].map((incarnation) => metas.rowOf({ ...entry, incarnation }).meta.phx_ref)
  expect(after).not.toBe(before)
})
