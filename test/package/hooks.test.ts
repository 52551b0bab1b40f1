import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'

const ROOT = fileURLToPath(new URL('..', import.meta.url))

/**
 * Vitest loads a helper once for all test files of a worker, so its hooks would only work in the first one.
 * A setup file is no helper: Vitest runs it for each test file.
 */
test('helpers register hooks only in functions that each test file calls', async () => {
  const files = (await readdir(ROOT, { recursive: true })).filter((file) =>
    /(?<!\.test|\.setup)\.ts$/.test(file),
  )
  expect(files.length).toBeGreaterThan(50)
  const hooked: string[] = []
  for (const file of files) {
    const text = await readFile(join(ROOT, file), 'utf8')
    if (/^(?:before|after)(?:Each|All)\(/m.test(text)) hooked.push(file)
  }
  expect(hooked).toEqual([])
})
