import { execFile, spawnSync } from 'node:child_process'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { test, type TestContext } from 'vitest'
import { installPackage, madeOnce } from '../bundled.ts'

const run = promisify(execFile)

/** The commit of the last release. */
const RELEASE = '1da77e8'

const git = (...args: string[]): string => spawnSync('git', args, { encoding: 'utf8' }).stdout.trim()

/** A full clone without the commit is an error, so that the tests of the release cannot vanish unnoticed. */
const lacksHistory = (): boolean =>
  git('cat-file', '-t', RELEASE) !== 'commit' && git('rev-parse', '--is-shallow-repository') !== 'false'

/**
 * Returns a folder in which the released package is installed, built from the git history. Scripts there can import
 * `rollcall`. Its command is `node_modules/rollcall/dist/cli/main.js`.
 */
const releasedProject = (): Promise<string> =>
  madeOnce(`release-${RELEASE}`, async (project) => {
    const source = join(project, 'source')
    const archive = join(project, 'source.tar')
    await mkdir(source)
    await run('git', ['archive', '--output', archive, RELEASE, 'src', 'package.json', 'tsconfig.json'])
    await run('tar', ['-xf', archive, '-C', source])
    await installPackage(source, project)
  })

/** A test that gets the folder of `releasedProject`. A shallow clone skips it. */
export function testWithRelease(title: string, body: (project: string) => Promise<void>): void {
  test(title, async ({ skip }: TestContext) => {
    if (lacksHistory()) skip(`this clone lacks the commit ${RELEASE}: run git fetch --unshallow`)
    await body(await releasedProject())
  })
}
