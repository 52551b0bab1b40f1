import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { RecentMetas } from '../../src/wire/recent-metas.ts'
import { codeOf } from './codes.ts'

/** Texts that often share their start and end, and emojis that share half of their units. */
const text = fc
  .array(fc.constantFrom('{"host":"10.0.0.1",', '"port":8080,"zone":"eu"}', '😀', '😁', 'ä', 'x'), {
    maxLength: 12,
  })
  .map((parts) => parts.join(''))
const puts = fc.array(fc.record({ key: fc.constantFrom('a', 'b', 'c', 'd'), meta: text }), { maxLength: 200 })

test('the receiver gets every meta unchanged, no matter how many came before', async () => {
  await fc.assert(
    fc.property(puts, (puts) => {
      const [sender, receiver] = [new RecentMetas(), new RecentMetas()]
      for (const { key, meta } of puts) {
        const short = sender.shorten(key, meta)
        // UTF-8 cannot encode half of an emoji.
        expect(Buffer.from(short.meta).toString()).toBe(short.meta)
        expect(receiver.complete(short)).toBe(meta)
      }
    }),
  )
})

test('a put is compared with the previous put of the same key, unless that is too long ago', () => {
  const metas = new RecentMetas()
  const metaOf = (key: string, port: number): string => JSON.stringify({ about: key.repeat(100), port })
  for (const key of ['a', 'b', 'c']) metas.shorten(key, metaOf(key, 1_000))
  expect(metas.shorten('a', metaOf('a', 2_000))).toEqual({ like: 3, start: 119, end: 4, meta: '2' })
  for (let other = 0; other < 64; other++) metas.shorten(`other ${other}`, 'null')
  expect(metas.shorten('a', metaOf('a', 3_000))).toMatchObject({ like: 0, meta: metaOf('a', 3_000) })
})

test.each([
  ['a put that does not exist', { like: 2, start: 0, end: 0 }],
  ['more than the earlier meta has', { like: 1, start: 3, end: 2 }],
])('a meta that refers to %s is refused', (_, reference) => {
  const metas = new RecentMetas()
  metas.complete({ like: 0, start: 0, end: 0, meta: 'null' })
  expect(codeOf(() => metas.complete({ ...reference, meta: '' }))).toBe('ROLLCALL_FRAME_INVALID')
})
