import { expect, test } from 'vitest'
import { entrySizeOf } from '../../src/core/heap-size.ts'
import type { Json } from '../../src/core/json.ts'

const sizeOf = (text: string): number => entrySizeOf({ key: '', meta: JSON.parse(text) as Json })

test('each value of a meta counts, also in arrays and in a field __proto__', () => {
  const none = sizeOf('{}')
  expect(sizeOf('{"a":1}') - none).toBe(16)
  expect(sizeOf('{"a":"four"}') - none).toBe(20)
  expect(sizeOf('{"a":{},"b":[]}') - none).toBe(128)
  expect(sizeOf('{"a":[1,[null]]}') - none).toBe(160)
  expect(sizeOf('{"__proto__":{"a":[1]}}') - none).toBe(144)
})

test('a long name of a field counts, and so does a long topic', () => {
  expect(sizeOf(`{"${'n'.repeat(10_016)}":1}`) - sizeOf('{"n":1}')).toBe(10_000)
  expect(entrySizeOf({ topic: 't'.repeat(216), key: '', meta: 1 }) - sizeOf('1')).toBe(200)
})
