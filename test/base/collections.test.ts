import { expect, test } from 'vitest'
import { BlockList, splice } from '../../src/base/block-list.ts'
import { ChurnMap } from '../../src/base/churn-map.ts'

/** Spreads the steps over a range. */
const scatter = (step: number, range: number) => (Math.imul(step, 0x9e3779b1) >>> 8) % range

test.each([
  ['anywhere', scatter],
  ['at the start', () => 0],
  ['at the end', (_: number, range: number) => range - 1],
])('a block list is like an array while it grows, empties and grows again %s', (_, placeOf) => {
  const [list, model] = [new BlockList<number>(), [] as number[]]
  for (let step = 0; step < 1_500; step++) for (const each of [list, model]) each.push(-step)
  for (let step = 0; step < 20_000; step++) {
    const shrinks = step > 4_000 && step < 15_000 && model.length > 0
    const replaces = step % 5 === 0 && model.length > 0
    const removes = shrinks || replaces
    const edit = [
      placeOf(step, model.length + Number(!removes)),
      removes,
      shrinks && !replaces ? undefined : step,
    ] as const
    list.splice(...edit)
    splice(model, ...edit)
    if (step % 997 !== 0) continue
    expect(list.map((item) => item)).toEqual(model)
    expect(Array.from({ length: list.length + 1 }, (__, at) => list.at(at))).toEqual([...model, undefined])
  }
})

test('a churn map has the content of a map while it grows and empties', () => {
  const [map, model] = [new ChurnMap<number, number>(), new Map<number, number>()]
  const sorted = (items: Iterable<number>) => [...items].sort((a, b) => a - b)
  for (let step = 0; step < 20_000; step++) {
    const key = step % 7 === 0 ? 0 : scatter(step, 1_000)
    if (step < 10_000 && step % 3 > 0) for (const each of [map, model]) each.set(key, step)
    else expect(map.delete(key)).toBe(model.delete(key))
    if (step % 101 !== 0) continue
    expect([map.size, map.has(key), map.get(key)]).toEqual([model.size, model.has(key), model.get(key)])
    expect([map.keys(), map.values()].map(sorted)).toEqual([model.keys(), model.values()].map(sorted))
  }
  expect(map.size).toBe(0)
})
