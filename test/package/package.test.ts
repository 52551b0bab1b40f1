import { readFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { LIBRARY_VERSION } from '../../src/base/version.ts'

test('nodes report the version of the package', async () => {
  const { version } = JSON.parse(await readFile('package.json', 'utf8')) as { version: string }
  expect(LIBRARY_VERSION).toBe(version)
})
