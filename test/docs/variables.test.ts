import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { ERROR_CODES } from '../../src/base/errors.ts'
import { warnOfUnknownVariables } from '../../src/node/settings/variable-names.ts'

test('each variable in the source, the examples and the manual is known', () => {
  const codes = [...Object.keys(ERROR_CODES), 'ROLLCALL_NODES_PILE_UP']
  const names = ['src', 'examples', 'docs']
    .flatMap((folder) => readdirSync(folder, { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile() && !/node_modules|\.vitepress|docs.api/.test(entry.parentPath))
    .map((entry) => readFileSync(join(entry.parentPath, entry.name), 'utf8'))
    .flatMap((text) => text.match(/\bROLLCALL_[A-Z_]*[A-Z]\b/g) ?? [])
    .filter((name) => !codes.some((code) => code.startsWith(name)))
  expect(names).toContain('ROLLCALL_OBSERVE_MS')
  // The value is that of Kubernetes, whose variables the manual names too.
  warnOfUnknownVariables(
    Object.fromEntries(names.map((name) => [name, 'tcp://10.96.0.12:7400'])),
    expect.unreachable,
  )
})
