import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { decode, encode } from '../../../src/pubsub/socket-io/encoding.ts'

const sent = (value: unknown) => (decode(encode({ value })) as { value: unknown }).value

test('JSON arrives as it does from JSON.stringify', async () => {
  await fc.assert(
    fc.property(fc.jsonValue({ stringUnit: 'binary' }), (value) => {
      expect(JSON.stringify(sent(value))).toBe(JSON.stringify(value))
    }),
  )
  class User {
    name = 'ada'
    greet = () => 'hello'
  }
  const odd = [
    new User(),
    new Date(0),
    NaN,
    undefined,
    { none: undefined },
    new Map([[1, 2]]),
    { toJSON: () => null },
  ]
  expect(sent(odd)).toStrictEqual(JSON.parse(JSON.stringify(odd)))
})

test('binary data of each kind arrives as a Buffer, at any depth', () => {
  const bytes = Uint8Array.of(1, 2, 3, 4, 5, 6)
  const value = {
    buffer: Buffer.from('grüße'),
    list: [0, [bytes.buffer, { empty: Buffer.alloc(0) }], new DataView(bytes.buffer, 1, 2)],
    words: new Uint16Array(bytes.buffer, 2, 2),
    model: { secret: Buffer.of(9), toJSON: () => ({ picture: bytes.subarray(4) }) },
  }
  expect(sent(value)).toStrictEqual({
    buffer: Buffer.from('grüße'),
    list: [0, [Buffer.from(bytes), { empty: Buffer.alloc(0) }], Buffer.of(2, 3)],
    words: Buffer.of(3, 4, 5, 6),
    model: { picture: Buffer.of(5, 6) },
  })
})

test('the value of the sender stays as it is', () => {
  const picture = Buffer.of(1)
  const value = Object.freeze({ list: Object.freeze([picture]) })
  expect(sent(value)).toEqual({ list: [picture] })
  expect(value.list[0]).toBe(picture)
})

test('keys and values that look special are plain data', () => {
  const value = Object.fromEntries<unknown>([
    ['__proto__', { picture: Buffer.of(1) }],
    ['constructor', Buffer.of(2)],
    ['toJSON', 'text'],
    ['marker', { type: 'Buffer', data: [1], _placeholder: true, num: 0 }],
  ])
  expect(Object.entries(sent(value) as object)).toEqual(Object.entries(value))
  expect({}).not.toHaveProperty('picture')
})

test('a toJSON in the result of another one cannot move binary data away', () => {
  const value = { toJSON: () => ({ inner: { bytes: Buffer.of(1) }, toJSON: () => null }) }
  expect(sent(value)).toStrictEqual({ inner: { bytes: Buffer.of(1) } })
})

test('binary data takes its own size, so that it may fill the limit of a message', () => {
  expect(encode({ files: [{ bytes: Buffer.alloc(10_000) }] }).length).toBeLessThan(10_100)
})
