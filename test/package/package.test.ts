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

test('only the packages whose private parts we use are pinned, so that users get the fixes of the others', () => {
  expect(Object.keys(dependencies).filter((name) => !dependencies[name]!.startsWith('^'))).toEqual([
    '@chainsafe/libp2p-gossipsub',
    '@chainsafe/libp2p-yamux',
    '@libp2p/tcp',
    'libp2p',
  ])
})
