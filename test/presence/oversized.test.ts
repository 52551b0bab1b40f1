import { expect, onTestFinished, test, vi } from 'vitest'
import { Monitor } from '../../src/index.ts'
import { createPresence } from '../../src/presence/index.ts'
import { observer } from '../cluster/scripted.ts'
import { LIMIT, OVERSIZED, readsUntilRefusal } from '../support/oversized.ts'

async function setUp(options = {}) {
  const { registry } = await observer(options)
  onTestFinished(() => registry.close())
  const presence = createPresence(registry)
  const tab = new Monitor()
  presence.track(tab, 'room', 'ada', { status: 'here' })
  return { tracker: registry.tracker, presence, tab }
}

test.each(OVERSIZED)('each write stops copying %s at the limit', async (_, make) => {
  const { tracker, presence, tab } = await setUp()
  for (const write of [
    (meta: never) => presence.track(tab, 'room', 'bob', meta),
    (meta: never) => presence.set(tab, 'room', 'bob', meta),
    (meta: never) => presence.set(tab, 'room', 'ada', meta),
    (meta: never) => presence.update(tab, 'room', 'ada', meta),
    (meta: never) => tracker.track(tab, 'room', 'bob', meta),
    (meta: never) => tracker.update(tab, 'room', 'ada', meta),
  ])
    expect(readsUntilRefusal(make, write)).toBeLessThan(5_000)
  expect(presence.list('room')).toMatchObject({ ada: { metas: [{ status: 'here' }] } })
})

test('objects that toJSON makes without end stop at the limit', async () => {
  const { presence, tab } = await setUp()
  const tree = (levels: number): { toJSON: () => unknown } => ({
    toJSON: () => (levels === 0 ? 1 : { a: tree(levels - 1), b: tree(levels - 1) }),
  })
  const toJSON = vi.fn(() => 1)
  expect(() => presence.set(tab, 'room', 'ada', { tree: tree(16), last: { toJSON } })).toThrow(LIMIT)
  expect(toJSON).not.toHaveBeenCalled()
})

test('an oversized Buffer is refused before toJSON makes an array of its bytes', async () => {
  const { presence, tab } = await setUp()
  const photo = Buffer.alloc(100_000)
  // After `toJSON`, the path would end in `.data`.
  for (const [meta, path] of [
    [photo, 'meta'],
    [{ photo }, 'meta.photo'],
    [{ photos: [photo] }, 'meta.photos[0]'],
  ] as const) {
    const write = () => presence.set(tab, 'room', 'ada', meta)
    expect(write).toThrow(LIMIT)
    expect(write).toThrow(`limit reached at ${path})`)
  }
})

test('a Buffer is accepted if its JSON fits', async () => {
  const { presence, tab } = await setUp()
  const shown = (photo: Buffer) => {
    presence.set(tab, 'room', 'ada', { photo })
    return presence.getByKey('room', 'ada')?.metas[0]?.['photo']
  }
  expect(shown(Buffer.alloc(8_000))).toEqual(Buffer.alloc(8_000).toJSON())
  expect(shown(Object.assign(Buffer.alloc(1e6), { toJSON: () => 'own' }))).toBe('own')
  const replaced = vi.spyOn(Buffer.prototype, 'toJSON').mockReturnValue('replaced')
  onTestFinished(() => replaced.mockRestore())
  expect(shown(Buffer.alloc(1e6))).toBe('replaced')
})

test('the limit is maxMetaBytes, to the byte', async () => {
  const { presence, tab } = await setUp({ maxMetaBytes: 20_000 })
  const ofBytes = (bytes: number) => ({ a: 'x'.repeat(bytes - '{"a":""}'.length) })
  expect(presence.set(tab, 'room', 'ada', ofBytes(20_000))).toBe(true)
  for (const bytes of [20_001, 30_000])
    expect(() => presence.set(tab, 'room', 'ada', ofBytes(bytes))).toThrow(/ 20000\b/)
})

test('an oversized meta is no error where nothing is written', async () => {
  const { tracker, presence, tab } = await setUp()
  const meta = { a: 'x'.repeat(16_500) }
  tracker.update(tab, 'room', 'ada', meta, { urgent: true })
  expect(presence.set(tab, 'room', 'ada', meta)).toBe(true)
  tab.close()
  for (const write of ['track', 'set', 'update'] as const)
    expect(presence[write](tab, 'room', 'ada', { a: 'x'.repeat(1e6) })).toBe(false)
})
