import { expect, test } from 'vitest'
import { loadPackage } from '../../src/optional-packages/load-package.ts'

function failureOf(message: string, code?: string, version?: string) {
  try {
    return loadPackage('undici', 7, () => ({ error: Object.assign(new Error(message), { code }), version }))
  } catch (error) {
    return error
  }
}

test.each([
  ["Cannot find module 'undici'", 'MODULE_NOT_FOUND'],
  ["Cannot find module 'undici/index.js' from 'a.js'", undefined],
  ['Could not resolve "undici" imported by "rollcall"', undefined],
  ["rollcall tried to access undici (a peer dependency) but it isn't provided", 'MODULE_NOT_FOUND'],
])('a package that was not found may be missing, or left out of a copy: %s', (message, code) => {
  expect(failureOf(message, code)).toMatchObject({
    code: 'ROLLCALL_PACKAGE_ABSENT',
    message: expect.stringMatching(/bundle.*If it is not installed.*npm install undici@7$/) as unknown,
  })
})

test.each([
  ['Dynamic require of "node:assert" is not supported', undefined, undefined],
  ['Access to this API has been restricted', 'ERR_ACCESS_DENIED', undefined],
  ["Cannot find module './lib/api'", 'MODULE_NOT_FOUND', '7.1.0'],
])('another failure is quoted, and nothing is to be installed: %s', (message, code, version) => {
  const failure = failureOf(message, code, version)
  expect(failure).toMatchObject({
    code: 'ROLLCALL_PACKAGE_MISMATCH',
    message: expect.stringContaining(message) as unknown,
  })
  expect(String(failure)).not.toMatch(/install/)
})

test('a bundle that has left a package out does not say whether it is installed', () => {
  const failure = failureOf('Dynamic require of "undici" is not supported')
  expect(failure).toMatchObject({ code: 'ROLLCALL_PACKAGE_ABSENT' })
  expect(String(failure)).toMatch(/must include it$/)
})

test('another major version is named, with the one that works', () => {
  expect(String(failureOf('a is not a function', undefined, '8.0.1'))).toMatch(
    /undici 8\.0\.1 .*npm install undici@7$/,
  )
})
