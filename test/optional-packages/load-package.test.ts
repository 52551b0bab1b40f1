import { expect, test } from 'vitest'
import { loadPackage } from '../../src/optional-packages/load-package.ts'

function failureOf(message: string, code?: string) {
  try {
    return loadPackage('prom-client', 15, () => ({ error: Object.assign(new Error(message), { code }) }))
  } catch (error) {
    return error
  }
}

test.each([
  ["Cannot find module 'prom-client'", 'MODULE_NOT_FOUND'],
  ["Cannot find module 'prom-client' from 'a.js'", undefined],
  ['Could not resolve "prom-client" imported by "rollcall"', undefined],
  ["rollcall tried to access prom-client (a peer dependency) but it isn't provided", 'MODULE_NOT_FOUND'],
])('a package that was not found may be missing, or left out of a copy: %s', (message, code) => {
  expect(failureOf(message, code)).toMatchObject({
    code: 'ROLLCALL_PACKAGE_ABSENT',
    message: expect.stringMatching(/bundle.*If it is not installed.*npm install prom-client@15$/) as unknown,
  })
})

test.each([
  ['Dynamic require of "node:assert" is not supported', undefined],
  ['Access to this API has been restricted', 'ERR_ACCESS_DENIED'],
  ["Cannot find module './lib/api'", 'MODULE_NOT_FOUND'],
])('another failure is quoted, and nothing is to be installed: %s', (message, code) => {
  const failure = failureOf(message, code)
  expect(failure).toMatchObject({
    code: 'ROLLCALL_PACKAGE_MISMATCH',
    message: expect.stringContaining(message) as unknown,
  })
  expect(String(failure)).not.toMatch(/install/)
})

test('a bundle that has left a package out does not say whether it is installed', () => {
  const failure = failureOf('Dynamic require of "prom-client" is not supported')
  expect(failure).toMatchObject({ code: 'ROLLCALL_PACKAGE_ABSENT' })
  expect(String(failure)).toMatch(/must include it$/)
})
