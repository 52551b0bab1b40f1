import { expect, test } from 'vitest'
import { judgeDial, type DialFacts, type Finding } from '../../src/core/dial-verdict.ts'

const NOTHING: DialFacts = {
  isConnected: false,
  hasRestarted: false,
  isLost: false,
  outlivedRefusal: false,
  sharesPlace: false,
}

test.each<[Finding, Partial<DialFacts>, Finding]>([
  ['alive', { isLost: true }, 'alive'],
  ['unknown', { isLost: true }, 'unknown'],
  ['refused', {}, 'unknown'],
  ['refused', { isLost: true }, 'refused'],
  ['refused', { isLost: true, sharesPlace: true }, 'refused'],
  ['refused', { isLost: true, outlivedRefusal: true }, 'unknown'],
  ['refused', { isLost: true, hasRestarted: true }, 'unknown'],
  ['refused', { isLost: true, isConnected: true }, 'alive'],
  ['replaced', { outlivedRefusal: true }, 'replaced'],
  ['replaced', { sharesPlace: true }, 'unknown'],
  ['replaced', { hasRestarted: true }, 'unknown'],
])('a dial that finds %s with %o proves %s', (found, facts, verdict) => {
  expect(judgeDial(found, { ...NOTHING, ...facts })).toBe(verdict)
})
