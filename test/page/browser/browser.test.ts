import { expect, test } from 'vitest'
import { missingBrowser, skipReason } from './browser.ts'

test('this machine has a browser for the page tests', ({ skip }) => {
  if (skipReason !== undefined) {
    process.stdout.write(`      the page tests are skipped: ${skipReason}\n`)
    skip(skipReason)
  }
  expect(missingBrowser()).toBeUndefined()
})
