import { expect, test } from 'vitest'
import { BoundedMap } from '../../src/base/bounded-map.ts'

test('forgets the entry that was set longest ago', () => {
  const map = new BoundedMap<string, number>(2).set('a', 1).set('b', 2).set('a', 3).set('c', 4)
  expect(Object.fromEntries(map)).toEqual({ a: 3, c: 4 })
})

test('keeps its limit also when it inserts a missing entry', () => {
  const map = new BoundedMap<string, number>(2).set('a', 1)
  const values = [map.getOrInsert('a', 9), map.getOrInsert('b', 2), map.getOrInsertComputed('c', () => 3)]
  expect([values, Object.fromEntries(map)]).toEqual([[1, 2, 3], { b: 2, c: 3 }])
  map.getOrInsert('d', 4)
  expect([...map.keys()]).toEqual(['c', 'd'])
})

test('follows a limit that shrinks', () => {
  let limit = 3
  const map = new BoundedMap<string, number>(() => limit).set('a', 1).set('b', 2).set('c', 3)
  limit = 1
  expect([...map.set('d', 4).keys()]).toEqual(['d'])
})

test('reports what the limit pushes out, but not what is replaced or deleted', () => {
  const dropped: unknown[] = []
  const map = new BoundedMap<string, number>(2, (...entry) => dropped.push(entry))
  map.set('a', 1).set('b', 2).set('a', 3).set('c', 4).delete('a')
  expect(dropped).toEqual([['b', 2]])
})
