import { execFile } from 'node:child_process'
import { mkdtemp, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { USER_ENV } from '../install/project.ts'
import { projectWithPackage } from '../support/bundled.ts'
import { readPage, snippetsOf } from './pages.ts'

test('the Vitest file of the manual passes', async () => {
  const { code } = snippetsOf(readPage('docs/testing.md')).find((each) =>
    each.code.includes("from 'vitest'"),
  )!
  const cwd = await mkdtemp(join(await projectWithPackage(), 'vitest-'))
  await writeFile(join(cwd, 'orders.test.js'), code)
  // Otherwise Vitest would find the configuration of this repository.
  await writeFile(join(cwd, 'vitest.config.js'), 'export default { test: { testTimeout: 120_000 } }')
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [resolve('node_modules/vitest/vitest.mjs'), 'run'],
    { cwd, env: USER_ENV },
  )
  expect(stdout).toMatch(/Tests.*1 passed/)
})
