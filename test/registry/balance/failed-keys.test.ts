import { expect, test } from 'vitest'
import { FailedKeys } from '../../../src/registry/balance/failed-keys.ts'

test.each([
  [3, 3],
  [9, 5],
])(
  'among %i instances, a key is at fault when it has failed on %i, unless it recovers',
  (matching, needed) => {
    const keys = new FailedKeys()
    const failEverywhere = () =>
      Array.from({ length: matching }, (_, at) =>
        keys.failed('Web', '1.0.0', { at, instance: `i${at}`, key: 'k' }, matching),
      )
    expect(failEverywhere().findIndex(Boolean) + 1).toBe(needed)
    keys.succeeded('Web', 'k')
    expect(failEverywhere().some(Boolean)).toBe(false)
  },
)

test('a key that fails everywhere tries the instances anew, each time after a longer wait', () => {
  const keys = new FailedKeys()
  const retries = Array.from({ length: 100 }, (_, second) => second).filter((second) => {
    const fail = (instance: string) =>
      keys.failed('Web', '1.0.0', { at: 1_000 * second, instance, key: 'k' }, 2)
    return ['a', 'b'].map(fail).includes(undefined)
  })
  expect(retries).toEqual([0, 3, 7, 15, 31, 62, 93])
})

const failOnBoth = (keys: FailedKeys, at: number, key?: string) => {
  keys.failed('Web', '1.0.0', { at, instance: 'a', key }, 2)
  return keys.failed('Web', '2.0.0', { at, instance: 'b', key }, 2)
}

test('calls without a key are never taken for one key that is at fault', () =>
  expect(failOnBoth(new FailedKeys(), 0)).toBeUndefined())

test('a key that worked before its first failure can be at fault, on each version that it tried', () => {
  const keys = new FailedKeys()
  failOnBoth(keys, 0, 'other')
  keys.succeeded('Web', 'k')
  expect(failOnBoth(keys, 0, 'k')).toEqual(new Set(['1.0.0', '2.0.0']))
})

test('the wait of a key depends on how long it has failed, and not on the age of the process', () => {
  const keys = new FailedKeys()
  failOnBoth(keys, 100_000, 'k')
  const isAtFault = (at: number) =>
    keys.failed('Web', '1.0.0', { at, instance: 'a', key: 'k' }, 2) !== undefined
  expect([102_000, 102_001].map(isAtFault)).toEqual([true, false])
})
