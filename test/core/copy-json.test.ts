import { expect, test } from 'vitest'
import { copyJson } from '../../src/core/copy-json.ts'
import { defineService } from '../../src/index.ts'

const LIMIT: unknown = expect.objectContaining({ code: 'ROLLCALL_LIMIT_EXCEEDED' })

/** Each level refers twice to the one below. */
function doubled(levels: number, double: (below: unknown) => unknown, bottom: unknown = {}): unknown {
  let value = bottom
  for (let level = 0; level < levels; level++) value = double(value)
  return value
}

test.each([
  ['objects', (a: unknown) => ({ a, b: a })],
  ['arrays', (a: unknown) => [a, a]],
  ['objects at several depths', (a: unknown) => ({ a, b: [a] })],
])('metadata of shared %s exceeds the limit before it is copied', (_, double) => {
  let reads = 0
  const bottom = {
    get value() {
      // Ends the test before the heap is full.
      if (++reads > 10_000) throw new Error('too many copies')
      return 1
    },
  }
  const metadata = { value: doubled(30, double, bottom) }
  expect(() => defineService({ name: 'A', version: '1.0.0', metadata })).toThrow(LIMIT)
})

test('shared objects count each time, for the size and for the depth', () => {
  const shared = doubled(12, (a) => ({ a, b: a }), { c: 1 })
  const value = [shared, [shared]]
  const maxBytes = JSON.stringify(value).length
  expect(copyJson(value, { maxBytes, maxDepth: 15 })).toEqual(value)
  expect(() => copyJson(value, { maxBytes: maxBytes - 1, maxDepth: 15 })).toThrow(LIMIT)
  expect(() => copyJson(value, { maxBytes, maxDepth: 14 })).toThrow(LIMIT)
})

test('a key must be well-formed text', () => {
  expect(() => copyJson({ '\ud800': 1 }, { maxBytes: 100, maxDepth: 2 })).toThrow(
    'a key with a lone surrogate',
  )
})

test('the message does not repeat a huge key', () => {
  expect(() => copyJson({ ['k'.repeat(1e6)]: 1 }, { maxBytes: 100, maxDepth: 2 })).toThrow(/^.{1,200}$/)
})
