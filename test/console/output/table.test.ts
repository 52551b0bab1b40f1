import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { printable, printTable, withPrinter } from '../../../src/console/output/table.ts'
import type { Columns } from '../../../src/console/output/table.ts'

const COLUMNS: Columns<{ name: string; text?: string }> = {
  name: ({ name }) => name,
  zone: () => '',
  text: ({ text = '' }) => text,
}

test('a table aligns its columns and omits empty ones', () => {
  const rows = [{ name: 'a', text: 'one' }, { name: 'longer' }]
  expect(printTable(rows, COLUMNS, 100)).toBe('name    text\na       one\nlonger')
})

test('a table that is too wide cuts its widest columns, but never the last one', () => {
  const columns = { a: () => 'a'.repeat(60), b: () => 'b'.repeat(30), c: () => 'c'.repeat(20) }
  const [, row] = printTable([{}], columns, 80).split('\n')
  expect(row).toHaveLength(80)
  expect(row).toBe(`${'a'.repeat(27)}…  ${'b'.repeat(27)}…  ${'c'.repeat(20)}`)
  expect(printTable([{}], columns, 10)).toContain(`aaaaa…  bbbbb…  ${'c'.repeat(20)}`)
  expect(printTable([{}], columns, 114)).not.toContain('…')
})

test('an id is never cut', () => {
  const id = 'i'.repeat(52)
  const columns = {
    node: (node: string) => (node === id ? { id } : node),
    text: () => 'a'.repeat(9),
    last: () => 'b',
  }
  expect(
    printTable([id, 'n'.repeat(60)], columns, 20)
      .split('\n')
      .slice(1),
  ).toEqual([`${id}  aaaaa…  b`, `${'n'.repeat(51)}…  aaaaa…  b`])
})

test('a long id moves below its row if the table is too wide', () => {
  const id = 'i'.repeat(52)
  const columns = {
    name: () => 'billing',
    node: (node: string) => (node === id ? { id } : node),
    lever: () => ({ id: '1234abcd' }),
  }
  expect(printTable([id, 'paris'], columns, 71).split('\n')[1]).toBe(`billing  ${id}  1234abcd`)
  expect(printTable([id, 'paris'], columns, 70).split('\n')).toEqual([
    'name     node   lever',
    'billing         1234abcd',
    `  node ${id}`,
    'billing  paris  1234abcd',
  ])
})

test.each([
  ['\x1b[31mred', '\\u{1b}[31mred'],
  ['a\r\nb\x07\x9b', 'a\\u{d}\\u{a}b\\u{7}\\u{9b}'],
  ['left\u202eright\u200b', 'left\\u{202e}right\\u{200b}'],
  ['line\u2028para\u2029', 'line\\u{2028}para\\u{2029}'],
  ['half \ud800', 'half \\u{d800}'],
  ['Größe 漢字 🚀', 'Größe 漢字 🚀'],
])('control characters are escaped: %j', (text, shown) => {
  expect(printable(text)).toBe(shown)
  expect(printTable([{ name: text }], COLUMNS, 100)).toBe(`name\n${shown}`)
})

test('a list with a printer still has its data', () => {
  const list = Object.freeze([{ version: '1.0.0' }])
  const shown = withPrinter(list, () => 'a table')
  expect(inspect(shown)).toBe('a table')
  expect(inspect({ shown })).toBe('{ shown: a table }')
  expect(shown).toEqual(list)
  expect(shown[0]).toBe(list[0])
  expect(Object.keys(shown)).toEqual(['0'])
  expect(inspect(list)).toBe("[ { version: '1.0.0' } ]")
})

test('a table can have any number of rows', () => {
  const rows = Array.from({ length: 200_000 }, () => ({ name: 'a' }))
  expect(printTable(rows, COLUMNS, 100).length).toBe('name'.length + 2 * rows.length)
})
