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

test('wide characters take two columns, and combining ones none', () => {
  const rows = ['請求書', '🚀', 'Zu\u0308rich'].map((name) => ({ name, text: 'x' }))
  expect(printTable(rows, COLUMNS, 100).split('\n')).toEqual([
    'name    text',
    '請求書  x',
    '🚀      x',
    'Zu\u0308rich  x',
  ])
})

test('only the longest cells move below their row, and only if the table is too wide', () => {
  const id = 'i'.repeat(52)
  const columns = { name: () => 'billing', node: (node: string) => node, lever: () => '1234abcd' }
  expect(printTable([id, 'paris'], columns, 71).split('\n')[1]).toBe(`billing  ${id}  1234abcd`)
  expect(printTable([id, 'paris'], columns, 70).split('\n')).toEqual([
    'name     node   lever',
    'billing  ↓      1234abcd',
    `  node ${id}`,
    'billing  paris  1234abcd',
  ])
})

test('moved cells keep the order of their columns, and the other cells their positions', () => {
  const [a, b, c] = ['a'.repeat(40), 'b'.repeat(50), 'c'.repeat(30)]
  const columns = { name: () => 'billing', a: () => a, b: () => b, c: () => c, last: () => 'up' }
  expect(printTable([{}], columns, 60).split('\n')).toEqual([
    `name     a  b  ${'c'.padEnd(30)}  last`,
    `billing  ↓  ↓  ${c}  up`,
    `  a ${a}`,
    `  b ${b}`,
  ])
})

test('the last cell stays in its row, and needs only 20 characters however long it is', () => {
  const [node, text] = ['n'.repeat(20), 't'.repeat(100)]
  const columns = { key: () => 'ada', node: () => node, text: () => text }
  const rowsAt = (width: number) => printTable([{}], columns, width).split('\n').slice(1)
  expect(rowsAt(47)).toEqual([`ada  ${node}  ${text}`])
  for (const width of [46, 1]) expect(rowsAt(width)).toEqual([`ada  ↓     ${text}`, `  node ${node}`])
})

test('one long name changes only its own row', () => {
  const long = 'opentelemetry.proto.collector.trace.v1.TraceService'
  const columns = { name: (name: string) => name, address: () => '10.0.0.9:4317', state: () => 'ready' }
  expect(printTable(['Billing', long], columns, 60).split('\n')).toEqual([
    'name     address        state',
    'Billing  10.0.0.9:4317  ready',
    '↓        10.0.0.9:4317  ready',
    `  name ${long}`,
  ])
})

test('at any width, every cell is whole and every row fits', () => {
  const rows = [1, 7, 19, 33].map((n) => ['k'.repeat(n), 'x'.repeat(2 * n), 'y'.repeat(40 - n), 'z'])
  const columns: Columns<string[]> = {
    key: (row) => row[0],
    one: (row) => row[1],
    two: (row) => row[2],
    end: (row) => row[3],
  }
  for (let width = 'key  one  two  end'.length; width <= 150; width++) {
    const table = printTable(rows, columns, width)
    expect(table.match(/\b(k+|x+|y+|z)\b/g).sort()).toEqual(rows.flat().sort())
    for (const line of table.split('\n').filter((each) => !each.startsWith(' ')))
      expect(line.length).toBeLessThanOrEqual(width)
  }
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
