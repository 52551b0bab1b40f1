import { expect, test } from 'vitest'
import { judgeDial, type DialFacts, type Finding } from '../../src/core/dial-verdict.ts'

const NOTHING: DialFacts = {
  isConnected: false,
  isLost: false,
  ignoredFindings: [],
}

test.each<[Finding, Partial<DialFacts>, Finding]>([
  ['alive', { isLost: true }, 'alive'],
  ['unknown', { isLost: true }, 'unknown'],
  ['refused', {}, 'unknown'],
  ['replaced', {}, 'unknown'],
  ['refused', { isLost: true }, 'refused'],
  ['refused', { isLost: true, ignoredFindings: ['replaced'] }, 'refused'],
  ['refused', { isLost: true, ignoredFindings: ['refused'] }, 'unknown'],
  ['refused', { isLost: true, isConnected: true }, 'alive'],
  ['replaced', { isLost: true, ignoredFindings: ['refused'] }, 'replaced'],
  ['replaced', { isLost: true, ignoredFindings: ['replaced'] }, 'unknown'],
])('a dial that finds %s with %o proves %s', (found, facts, verdict) => {
  expect(judgeDial(found, { ...NOTHING, ...facts })).toBe(verdict)
})
