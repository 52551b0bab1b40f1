// Builds the status page when it is imported, so tests and scripts always get the current one. The package has only the
// result: see `scripts/page-plugin.mjs`. Plain JavaScript, because the build runs it.
import { readFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import { build } from 'rolldown'

const read = (url) => readFile(new URL(url, import.meta.url), 'utf8')

/** The script contains these packages, so it must contain their licences. */
const INLINED = ['preact', 'eventsource-parser']
const notices = INLINED.map(
  async (name) => `This file contains ${name}.\n\n${await read(`../../../node_modules/${name}/LICENSE`)}`,
)

// It is not minified, so that it stays readable in the browser.
const { output } = await build({
  cwd: fileURLToPath(new URL('../../../', import.meta.url)),
  input: 'src/page/main.tsx',
  platform: 'browser',
  tsconfig: 'src/page/tsconfig.json',
  transform: { target: 'es2022' },
  output: { format: 'esm', comments: false },
  write: false,
})
const script = `/*! ${(await Promise.all(notices)).join('\n')}*/\n${output[0].code}`

export const PAGE_FILES = {
  '/': { type: 'text/html; charset=utf-8', body: await read('../../page/index.html') },
  '/page.css': { type: 'text/css; charset=utf-8', body: await read('../../page/page.css') },
  '/page.js': { type: 'text/javascript; charset=utf-8', body: script },
}
