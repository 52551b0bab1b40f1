import { join, resolve } from 'node:path'
import { readPage, snippetsOf } from '../docs/pages.ts'
import { emptyFolder, shell, USER_ENV, writeFiles } from './project.ts'

export const readme = readPage('README.md')
export const blocks = [readme, readPage('docs/getting-started.md')]
  .flatMap(snippetsOf)
  .map(({ code }) => code)

/** The lines of the first block that has this text, without those that set the path. */
export const commandsWith = (text: string): string =>
  blocks.find((code) => code.includes(text))!.replaceAll(/^(?:checkout|tarball)=.*\n/gm, '')

/** A search path in which `npm` or `pnpm` is this package manager. */
export async function pathWith(manager: string): Promise<string> {
  const folder = await emptyFolder()
  const script = `#!/bin/sh\nexec node '${resolve('node_modules/pnpm/bin/pnpm.mjs')}' "$@"\n`
  if (manager === 'pnpm') await writeFiles(folder, { 'node_modules/.bin/pnpm': script })
  await shell(
    folder,
    manager === 'pnpm' ? 'chmod +x node_modules/.bin/pnpm' : `npm install --no-audit --prefix . ${manager}`,
  )
  return `${join(folder, 'node_modules/.bin')}:${USER_ENV.PATH}`
}

export const NO_SCRIPTS = { npm_config_ignore_scripts: 'true', pnpm_config_ignore_scripts: 'true' }
