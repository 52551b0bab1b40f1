import { execFile, spawnSync } from 'node:child_process'
import { cp, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { madeOnce } from '../support/bundled.ts'

export const LAST_RELEASE = '65b753bb'

const run = promisify(execFile)

const git = (...args: string[]): string => spawnSync('git', args, { encoding: 'utf8' }).stdout.trim()

/** A full clone without the commit is an error, so that the tests of the release cannot vanish unnoticed. */
export const lacksHistory = (release: string): boolean =>
  git('cat-file', '-t', release) !== 'commit' && git('rev-parse', '--is-shallow-repository') !== 'false'

/**
 * Returns a folder in which the released package is installed, built from the git history. Scripts there can import
 * `rollcall`. Its command is `node_modules/rollcall/dist/cli/main.js`.
 */
export const releasedProject = (release: string): Promise<string> =>
  madeOnce(`release-${release}`, async (project) => {
    // Inside `node_modules`, the bundler would ignore the `tsconfig.json` of the status page.
    const source = await mkdtemp(join(tmpdir(), 'rollcall-release-'))
    const archive = join(project, 'source.tar')
    try {
      await run('git', ['archive', '--output', archive, release])
      await run('tar', ['-xf', archive, '-C', source])
      // It gets our packages. One that only the last release imports must stay a development dependency.
      await symlink(resolve('node_modules'), join(source, 'node_modules'))
      await installOwnBuild(source, project)
    } finally {
      await rm(source, { recursive: true })
    }
  })

/** A release inlines its libraries. So only its own script makes what users run. */
async function installOwnBuild(source: string, project: string): Promise<void> {
  await run(process.execPath, ['scripts/build.mjs'], { cwd: source })
  for (const path of ['dist', 'package.json'])
    await cp(join(source, path), join(project, 'node_modules/rollcall', path), { recursive: true })
  await writeFile(join(project, 'package.json'), '{"type":"module"}')
}
