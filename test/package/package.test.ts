import { readFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { LIBRARY_VERSION } from '../../src/base/version.ts'

const { version, dependencies } = JSON.parse(await readFile('package.json', 'utf8')) as {
  version: string
  dependencies: Record<string, string>
}

test('nodes report the version of the package', () => {
  expect(LIBRARY_VERSION).toBe(version)
})

test('no dependency is pinned, so that users get their fixes', () => {
  expect(Object.values(dependencies).filter((range) => !range.startsWith('^'))).toEqual([])
})
