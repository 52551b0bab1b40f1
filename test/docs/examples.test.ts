import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readPage, snippetsOf } from './pages.ts'

test.each([
  ['docs/deployment.md', 'examples/deploy', /^(?:dockerfile|ini|js|yaml)\n/],
  ['docs/frameworks.md', 'examples/frameworks', /^ts no-run\nimport /],
])('%s takes its snippets from %s', (page, folder, start) => {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => readFileSync(join(parentPath, name), 'utf8'))
  const snippets = snippetsOf(readPage(page)).filter(({ language, code }) =>
    start.test(`${language}\n${code}`),
  )
  expect(snippets.length).toBeGreaterThanOrEqual(4)
  expect(snippets.filter(({ code }) => !files.some((text) => text.includes(code)))).toEqual([])
})
