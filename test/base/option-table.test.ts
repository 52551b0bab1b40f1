import { expect, test } from 'vitest'
import * as table from '../../src/base/option-table.ts'

const { among, between, matching, orInfinity, period, whole } = table

test.each<[table.Rule, string, unknown[], unknown[]]>([
  [table.FLAG, 'true or false', [true, false], [0, 'true', null]],
  [table.FUNCTION, 'a function', [() => 1], [{}, 'f']],
  [table.OBJECT, 'an object', [{}], [null, 'x']],
  [table.SIGNAL, 'an AbortSignal', [AbortSignal.abort()], [{}]],
  [table.HOST, 'an address or a host name', ['localhost'], ['', 1]],
  [table.POSITIVE, 'a number above 0', [0.1, Infinity], [0, NaN, '1']],
  [table.FINITE, 'a number above 0', [0.1], [0, -1, Infinity, '1']],
  [matching(/^\d$/, 'must be a digit'), 'a digit', ['1'], ['x', 1]],
  [among('a', 'b'), 'one of a, b', ['a', 'b'], ['A', null]],
  [between(1, 2), 'a number from 1 to 2', [1, 1.5, 2], [0.9, 2.1, '1']],
  [period(2), 'a number above 0 and at most 2', [0.1, 2], [0, 2.1, '1']],
  [whole(1), 'a whole number of at least 1', [1, 2 ** 40], [0, 1.5, Infinity, '1']],
  [orInfinity(whole(1, 2)), 'a whole number from 1 to 2, or Infinity', [1, 2, Infinity], [0, 3, -Infinity]],
])('rule %# accepts what its text says', (rule, text, valid, invalid) => {
  for (const value of valid) expect(rule(value as never), String(value)).toBeUndefined()
  for (const value of invalid) expect(rule(value as never), String(value)).toBe(`must be ${text}`)
})

const OPTIONS = { size: [whole(0), 5], name: [table.HOST] } as const

test('only a missing option gets its default', () => {
  expect(table.defaultsOf(OPTIONS)).toStrictEqual({ size: 5 })
  expect(table.readAll(OPTIONS, { size: undefined })).toEqual({ size: 5 })
  expect(table.readAll(OPTIONS, { size: 0, name: 'x' })).toEqual({ size: 0, name: 'x' })
  expect(() => table.readAll(OPTIONS, { size: null })).toThrow(
    'The option size is null: must be a whole number',
  )
})

test('an unknown option is refused, unless the table has only a part of the options', () => {
  const options = { size: 1, other: 1 }
  expect(table.readTable(OPTIONS, options)).toEqual({ size: 1 })
  expect(() => table.readAll(OPTIONS, options)).toThrow('there is no option "other"')
})

test('a wrong setting of a node has a code of its own', () => {
  const withCode = (code: string) => expect.objectContaining({ code }) as Error
  expect(() => table.readAll(OPTIONS, { size: -1 })).toThrow(withCode('ROLLCALL_INVALID_ARGUMENT'))
  expect(() => table.readSettings(OPTIONS, { size: -1 })).toThrow(withCode('ROLLCALL_INVALID_OPTION'))
})
