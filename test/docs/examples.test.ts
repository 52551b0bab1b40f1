import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readPage, snippetsOf } from './pages.ts'

test.each([
  [['systemd', 'compose', 'kubernetes', 'workers'], 'examples/deploy', /^(?:dockerfile|ini|js|yaml)\n/],
  [['frameworks', 'workers'], 'examples/frameworks', /^ts no-run\nimport /],
])('the pages %j take their snippets from %s', (pages, folder, start) => {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => readFileSync(join(parentPath, name), 'utf8'))
  const snippets = pages
    .flatMap((page) => snippetsOf(readPage(`docs/${page}.md`)))
    .filter(({ language, code }) => start.test(`${language}\n${code}`))
  expect(snippets.length).toBeGreaterThanOrEqual(2)
  // A part of a file has lost its indentation, and may leave out lines.
  const isPartOf = (code: string, text: string) => code.split('\n').every((line) => text.includes(line))
  expect(snippets.filter(({ code }) => !files.some((text) => isPartOf(code, text)))).toEqual([])
})
