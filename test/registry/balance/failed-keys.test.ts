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
