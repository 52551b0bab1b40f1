import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { apiReport, REPORT_FILE } from '../../scripts/api-report.ts'

test('the report of the public API is that of the built package', () => {
  expect(apiReport(), 'Run npm run surface, and read what it changes').toBe(readFileSync(REPORT_FILE, 'utf8'))
})
