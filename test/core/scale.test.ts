import { expect, test } from 'vitest'
import * as scale from '../../src/core/scale.ts'

const NONE = { all: 0, joining: 0, up: 0, rare: 0, silent: 0, asked: 0, searched: 0 }

test.each<[string, number, (count: number) => boolean]>([
  ['a node does not connect to all members', 8, (all) => !scale.mayConnectToAll({ ...NONE, all })],
  ['reports call no roll', 8, (up) => !scale.doReportsCallRoll({ ...NONE, up }, () => false)],
  ['many are lost', 9, (searched) => scale.areManyLost({ ...NONE, searched })],
  ['many are overdue', 9, scale.areManyOverdue],
  ['alarms show the small side of a split', 4, scale.isOnSmallSide],
  ['many have died beside 2 survivors', 4, (died) => scale.haveManyDied(died, { ...NONE, up: 2 })],
  ['many have died beside 20 survivors', 11, (died) => scale.haveManyDied(died, { ...NONE, up: 20 })],
  ['a rank does not speak first', 2, (rank) => !scale.isFirstSpeaker(rank)],
])('%s from %i on', (_, least, holds) => {
  expect([least - 1, least, least + 1].map(holds)).toEqual([false, true, true])
})

test('beside a node of an earlier release, reports call the roll at any size', () => {
  expect(scale.doReportsCallRoll({ ...NONE, up: 100 }, () => true)).toBe(true)
})
