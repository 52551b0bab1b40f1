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
