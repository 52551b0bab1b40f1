import { expect, test } from 'vitest'
import { isLarger, keepsKeys, lastsMs } from '../../../src/registry/lookup/vote.ts'

/** `w` has an instance, and `-` has none. The nodes after the bar are down. */
const votersOf = (shape: string) =>
  shape
    .split('|')
    .flatMap((side, isFar) =>
      side.split('').map((kind) => ({ silentMs: isFar ? Infinity : 0, hasInstance: kind === 'w' })),
    )

test.each([
  ['w--|ww', true, true],
  ['ww|w--', false, false],
  ['w|---', true, false],
  ['w|w', true, false],
  ['ww|w-', true, false],
  ['w-|w-', true, false],
  ['w-|ww', false, false],
  ['w|w-', false, false],
  ['w|', true, true],
])('the left side of %s keeps its keys: %s, and is larger: %s', (shape, keeps, larger) => {
  expect([keepsKeys, isLarger].map((rule) => lastsMs(rule, votersOf(shape), 15) > 0)).toEqual([keeps, larger])
})

test('a verdict lasts until the last node that it needs is no longer heard', () => {
  const voters = [9, -Infinity, Infinity, 4, Infinity].map((silentMs) => ({ silentMs, hasInstance: true }))
  expect(lastsMs(keepsKeys, voters, 15)).toBe(6)
  expect(lastsMs(keepsKeys, voters.slice(0, 2), 15)).toBe(Infinity)
})
