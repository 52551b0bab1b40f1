import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { ERROR_CODES } from '../../src/base/errors.ts'

test('ERROR_CODES has exactly the codes that the source uses', async () => {
  const files = (await readdir('src', { recursive: true })).filter(
    (file) =>
      file.endsWith('.ts') &&
      file !== join('base', 'errors.ts') &&
      file !== join('node', 'settings', 'environment.ts') &&
      file !== join('node', 'settings', 'variable-names.ts'),
  )
  const text = (await Promise.all(files.map((file) => readFile(join('src', file), 'utf8')))).join('\n')
  const used = new Set([...text.matchAll(/'(ROLLCALL_[A-Z_]+)'/g)].map(([, code]) => code))
  // Process warnings, not errors.
  used.delete('ROLLCALL_NODES_PILE_UP')
  // Environment variables of the command, and of `serve`.
  for (const name of ['OBSERVE_MS', 'URL', 'TOKEN', 'READ_TOKEN', 'ADMIN_TOKEN'])
    used.delete(`ROLLCALL_${name}`)
  expect([...used].sort()).toEqual(Object.keys(ERROR_CODES).sort())
})
