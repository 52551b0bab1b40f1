import { expect, test } from 'vitest'
import type { Schema } from '../../src/base/json-schema.ts'
import { checkShape } from '../../src/wire/check-shape.ts'

const SHAPE: Schema = {
  type: 'object',
  properties: { size: { type: 'integer' }, zone: { anyOf: [{ type: 'string' }, { type: 'null' }] } },
  required: ['zone'],
}

test('an empty text is valid, a missing value may count as null, and unknown fields are left out', () => {
  expect(checkShape(SHAPE, { zone: '', other: 1 }, 'it')).toStrictEqual({ zone: '' })
  expect(checkShape(SHAPE, { size: 0 }, 'it')).toStrictEqual({ size: 0, zone: null })
})

test.each([
  [null, 'it must be an object'],
  ['text', 'it must be an object'],
  [{ size: '1' }, 'size must be a number of at least 0'],
])('%j is refused', (value, message) => {
  expect(() => checkShape(SHAPE, value, 'it')).toThrow(message)
})
