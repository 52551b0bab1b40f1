import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { apiReport, REPORT_FILE } from '../../scripts/api-report.ts'
import { breakingChanges } from './breaking-changes.ts'

const recorded = readFileSync(REPORT_FILE, 'utf8')

test('the built package has every recorded export and member', () => {
  expect(breakingChanges(recorded, apiReport()), 'See "What is released" in CONTRIBUTING.md').toEqual([])
})

test.each([
  ['a removed export', '        httpProbe,\n', '', true],
  ['a renamed method', '    lookupAll<', '    findAll<', true],
  [
    'a changed type',
    'readonly graceMs?: number | undefined;',
    'readonly graceMs?: string | undefined;',
    true,
  ],
  ['a wider type', 'readonly graceMs?: number |', 'readonly graceMs?: string | number |', false],
  ['a new required parameter', 'unfreeze()', 'unfreeze(must: 1)', true],
  ['a new optional parameter', 'unfreeze()', 'unfreeze(may?: 1)', false],
  ['another text of an error', 'closed or closing', 'shut', false],
  ['a new required option', 'interface RegisterOptions {', 'interface RegisterOptions { must: 1;', true],
  ['a new optional option', 'interface RegisterOptions {', 'interface RegisterOptions { may?: 1;', false],
  ['a new field of a result', 'interface Examination {', 'interface Examination { more: 1;', false],
  ['a new finding', '["node-isolated",', '["node-isolated", "more",', false],
  ['a removed finding', '["node-isolated",', '[', true],
  ['a new export', '        httpProbe,\n', '        httpProbe,\n        more,\n', false],
])('%s', (_, text, replacement, isBreaking) => {
  expect(recorded).toContain(text)
  expect(breakingChanges(recorded, recorded.replace(text, replacement)).length > 0).toBe(isBreaking)
})
