import { expect, test } from 'vitest'
import * as scale from '../../src/core/scale.ts'

const NONE = { all: 0, joining: 0, up: 0, rare: 0, silent: 0, searched: 0 }

test.each<[string, number, (count: number) => boolean]>([
  ['a node does not connect to all members', 8, (all) => !scale.mayConnectToAll({ ...NONE, all })],
  ['nodes are many', 9, scale.areMany],
  ['many have died beside 2 survivors', 4, (died) => scale.haveManyDied(died, { ...NONE, up: 2 })],
  ['many have died beside 20 survivors', 11, (died) => scale.haveManyDied(died, { ...NONE, up: 20 })],
])('%s from %i on', (_, least, holds) => {
  expect([least - 1, least, least + 1].map(holds)).toEqual([false, true, true])
})
