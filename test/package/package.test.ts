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

test('only the packages of libp2p are pinned, so that users get the fixes of the others', () => {
  const pinned = Object.keys(dependencies).filter((name) => !dependencies[name]!.startsWith('^'))
  expect(pinned).toEqual(
    Object.keys(dependencies).filter((name) => /libp2p|multiformats|uint8array/.test(name)),
  )
})
