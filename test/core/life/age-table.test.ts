import { expect, test } from 'vitest'
import { AgeTable } from '../../../src/core/life/age-table.ts'
import { UP } from './cases.ts'

/** The first tag of each node is its incarnation. */
const newTable = () =>
  new AgeTable((node, incarnation) => [incarnation, 1_000 * incarnation + node.charCodeAt(0)])

test('a new member keeps the age that came before it, and a restart does not', () => {
  const table = newTable()
  table.rowOf(1).livedAt = 5
  table.follow(UP)
  table.follow({ ...UP, downPeriodMs: 9, lastBeat: { ...UP.lastBeat, beat: 7 } })
  expect([...table.all]).toMatchObject([{ livedAt: 5, beat: 7, life: 'up', downPeriodMs: 9 }])
  table.follow({ ...UP, lastBeat: { ...UP.lastBeat, incarnation: 2 } })
  expect([table.livedAt('b'), table.all.size, table.isTaken(1), table.isTaken(2)]).toEqual([
    -Infinity,
    1,
    false,
    true,
  ])
})

test('two members with one tag use their second ones, also when one is gone', () => {
  const table = newTable()
  const tags = () => [...table.all].map(({ tag }) => tag)
  table.follow(UP)
  table.follow({ ...UP, node: 'c' })
  expect([tags(), table.rowOf(1), table.rowOf(1_099).member.node]).toEqual([[1_098, 1_099], undefined, 'c'])
  table.rowOf(1_098).livedAt = 5
  table.follow({ ...UP, life: { is: 'gone', reason: 'left' } })
  expect([tags(), table.livedAt('b')]).toEqual([[1_099], -Infinity])
})

test('a member goes by its second tag once a neighbour has sent that', () => {
  const table = newTable()
  table.follow(UP)
  expect([1, 1_098, 1].map((tag) => table.rowOf(tag).tag)).toEqual([1, 1_098, 1_098])
})

test('invented tags take only limited memory', () => {
  const table = newTable()
  table.follow(UP)
  for (let tag = 2; tag < 1_000; tag++) table.rowOf(tag)
  expect([table.all.size, table.isTaken(2)]).toEqual([257, false])
})
