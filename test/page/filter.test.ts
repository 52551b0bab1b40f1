import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { servicesOf } from '../../src/page/data/catalog.ts'
import { filterRows, filterServices, searchIn, type Filter } from '../../src/page/data/filter.ts'
import { instance, node } from './sample-data.ts'

const services = servicesOf(
  ['ab', 'ba', 'aa', 'b.a', 'bb', 'ab'].map((address, at) =>
    instance({ id: String(at), name: `s${at % 3}`, address, zone: at % 2 ? 'x' : 'y', nodeName: 'n' }),
  ),
  [],
  [node()],
  ['Abba'],
)

test('a search finds what a fresh filter finds, whatever was typed before', async () => {
  const q = fc.string({ unit: fc.constantFrom('a', 'B', ' ', '.'), maxLength: 3 })
  const filter = fc.record({ q, zone: fc.constantFrom('', 'x', 'y') }, { requiredKeys: [] })
  await fc.assert(
    fc.property(fc.array(filter, { maxLength: 30, size: 'max' }), (filters) => {
      const search = searchIn(services, filterServices)
      for (const each of filters) expect(search(each)).toEqual(filterServices(services, each))
    }),
  )
})

test('a further letter searches only the last result, and deleting one searches nothing', () => {
  const searched: number[] = []
  const search = searchIn(['ab', 'abc', 'abd', 'b', 'c'], (items, { q = '' }: Filter) => {
    searched.push(items.length)
    return items.filter((item) => item.includes(q))
  })
  for (const q of ['b', 'bc', 'bcd', 'bc', 'b', 'bd', 'c']) search({ q })
  expect(searched).toEqual([5, 4, 1, 4, 5])
})

test('what a filter leaves whole stays the same object, so it is not drawn again', () => {
  const [empty, first] = services
  const { rows } = first!
  expect(filterRows(rows, { q: 's0' })).toBe(rows)
  expect(filterServices(services, { q: 'a' })).toBe(services)
  expect(filterServices(services, { q: 's0' })[0]).toBe(first)
  expect(filterServices(services, { q: 'abba' })).toEqual([empty])
  expect(filterServices(services, { q: 'abba', zone: 'x' })).toEqual([])
})

const shards = servicesOf(
  [
    instance({ id: 'N1/5/12', metadata: { shard: 177, follows: 'N1/5/1' } }),
    instance({ id: 'N1/5/1', metadata: { shard: 17, old_shard: 177 } }),
    instance({ id: 'N1/5/20', metadata: { Shard: '177-B', day: '2026/10/15' }, reason: 'code=503' }),
  ],
  [],
  [node()],
  [],
)

test.each([
  ['N1/5/1', ['N1/5/1']],
  ['…N1/…/1', ['N1/5/1']],
  ['N1/5/12', ['N1/5/12']],
  ['N1/5/2', []],
  ['N1/5/', ['N1/5/12', 'N1/5/1', 'N1/5/20']],
  ['2026/10/1', ['N1/5/20']],
  ['shard=', ['N1/5/12', 'N1/5/1', 'N1/5/20']],
  ['shard=177', ['N1/5/12']],
  ['mail shard=177-B', ['N1/5/20']],
  ['code=503', ['N1/5/20']],
  ['code=5', ['N1/5/20']],
  ['constructor=1', []],
])('%s, typed letter by letter, finds %j', (q, ids) => {
  const search = searchIn(shards, filterServices)
  for (let length = 0; length < q.length; length++) search({ q: q.slice(0, length) })
  expect(search({ q }).flatMap(({ rows }) => rows.map((row) => row.instance.id))).toEqual(ids)
})

test.each([
  [{ state: 'unready' }, ['2']],
  [{ version: '2.0.0' }, ['3']],
  [{ zone: 'west' }, ['4']],
  [{ node: 'n2' }, ['5']],
])('the choice %j keeps only %j', (filter, ids) => {
  const differences = [{}, { state: 'unready' }, { version: '2.0.0' }, { zone: 'west' }, { node: 'n2' }]
  const instances = differences.map((fields, at) => instance({ id: `${at + 1}`, ...fields }))
  const found = filterServices(servicesOf(instances, [], [node(), node({ id: 'n2' })], []), filter)
  expect(found.flatMap(({ rows }) => rows.map((row) => row.instance.id))).toEqual(ids)
})

test.each([
  ['billing', ['2']],
  ['unready', ['3']],
  ['eu-west', ['4']],
  ['stale', ['5']],
])('the word %s finds only the row that shows it', (q, ids) => {
  const differences = [{}, { name: 'Billing' }, { state: 'unready' }, { metadata: { region: 'eu-west' } }]
  const instances = differences.map((fields, at) => instance({ id: `${at + 1}`, ...fields }))
  const found = filterServices(servicesOf(instances, [instance({ id: '5' })], [node()], []), { q })
  expect(found.flatMap(({ rows }) => rows.map((row) => row.instance.id))).toEqual(ids)
})
