import { resolve } from 'node:path'
import { expect, test } from 'vitest'
import { emptyFolder, shell } from './project.ts'
import { commandsWith, NO_SCRIPTS, pathWith } from './readme.ts'

test('npm 12 sets up a clone without a warning, and packs it also where scripts are blocked', async () => {
  const [folder, PATH] = [await emptyFolder(), await pathWith('npm@12')]
  await shell(folder, 'git clone --quiet "$checkout" .', { checkout: resolve('.') })
  expect(await shell(folder, 'npm ci --no-audit 2>&1 && npm run demo 2>&1', { PATH })).not.toMatch(/npm warn/)
  // The install has run already.
  const packing = commandsWith('npm pack').replace('npm ci', 'rm -r dist')
  await shell(folder, packing, { PATH, ...NO_SCRIPTS })
  expect(await shell(folder, 'tar -tf rollcall-*.tgz')).toContain('package/dist/index.js\n')
})
