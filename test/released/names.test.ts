import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { NAMES_FILE, publicNames } from '../../scripts/public-names.ts'

test('every recorded command, flag, route, metric and error code exists', () => {
  const recorded = readFileSync(NAMES_FILE, 'utf8').trimEnd().split('\n')
  const present = new Set(publicNames())
  expect(recorded).toContain('command rollcall agent --join')
  expect(recorded.filter((name) => !present.has(name))).toEqual([])
})
