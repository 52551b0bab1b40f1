import { expect } from 'vitest'

export const LIMIT: unknown = expect.objectContaining({ code: 'ROLLCALL_LIMIT_EXCEEDED' })

type Make = (item: () => object) => unknown

const times = <Item>(make: (index: number) => Item) =>
  Array.from({ length: 20_000 }, (_, index) => make(index))

/** Values far above the default of `maxMetaBytes`, made of the objects that `item` returns. */
export const OVERSIZED: [string, Make][] = [
  ['a long array', (item) => times(item)],
  [
    'short arrays in an array',
    (item) => Array.from({ length: 200 }, () => Array.from({ length: 100 }, item)),
  ],
  ['an object with many keys', (item) => Object.fromEntries(times((index) => [`k${index}`, item()]))],
  ['what follows a long string', (item) => ({ text: 'x'.repeat(1e6), rest: times(item) })],
]

/** Expects that `write` refuses a meta with that value. Returns how many of its items were read until then. */
export function readsUntilRefusal(make: Make, write: (meta: never) => unknown) {
  let reads = 0
  const value = make(() => ({
    get id() {
      return ++reads
    },
  }))
  expect(() => write({ value } as never)).toThrow(LIMIT)
  return reads
}
