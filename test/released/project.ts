import { execFile, spawnSync } from 'node:child_process'
import { mkdtemp, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { installPackage, madeOnce } from '../support/bundled.ts'

export const LAST_RELEASE = '7e03c55f'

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
    await run('git', ['archive', '--output', archive, release, 'src', 'package.json', 'tsconfig.json'])
    await run('tar', ['-xf', archive, '-C', source])
    // It gets our packages. One that only an earlier release imports stays a development dependency, such as `p-queue`.
    await symlink(resolve('node_modules'), join(source, 'node_modules'))
    // The releases up to 0.11.0 run on libp2p 2.
    await symlink(resolve('test/libp2p2/node_modules'), join(source, 'src/transports/node_modules'))
    await installPackage(source, project).finally(() => rm(source, { recursive: true }))
  })
