// Builds the status page when it is imported, so tests and scripts always get the current one. The package has only the
// result: see `scripts/page-plugin.mjs`. Plain JavaScript, because the build runs it.
import { readFile } from 'node:fs/promises'
import { join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'rolldown'

/** The folder of the package to which a file belongs. */
const PACKAGE_FOLDER = /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const read = (url) => readFile(new URL(url, import.meta.url), 'utf8')

// It is not minified, so that it stays readable in the browser.
const { output } = await build({
  cwd: ROOT,
  input: 'src/page/main.tsx',
  platform: 'browser',
  tsconfig: 'src/page/tsconfig.json',
  transform: { target: 'es2022' },
  output: { format: 'esm', comments: false },
  write: false,
})

async function describePackage(folder) {
  const { name, version, license } = JSON.parse(await readFile(join(ROOT, folder, 'package.json'), 'utf8'))
  return { name, version, license, licenseText: await readFile(join(ROOT, folder, 'LICENSE'), 'utf8') }
}

const folders = output[0].moduleIds.flatMap((id) => PACKAGE_FOLDER.exec(relative(ROOT, id))?.[0] ?? [])

/** The packages in the script. It contains their licences, and the build adds them to its own lists. */
export const PAGE_PACKAGES = await Promise.all([...new Set(folders)].map(describePackage))

const notices = PAGE_PACKAGES.map(({ name, licenseText }) => `This file contains ${name}.\n\n${licenseText}`)
const script = `/*! ${notices.join('\n')}*/\n${output[0].code}`

export const PAGE_FILES = {
  '/': { type: 'text/html; charset=utf-8', body: await read('../../page/index.html') },
  '/page.css': { type: 'text/css; charset=utf-8', body: await read('../../page/page.css') },
  '/page.js': { type: 'text/javascript; charset=utf-8', body: script },
}
