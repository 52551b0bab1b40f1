import { expect, test } from 'vitest'

test.runIf(process.env['CI'] === 'true')('CI runs every seed', () => {
  expect(process.env['ROLLCALL_TEST_EFFORT']).toBe('full')
})
