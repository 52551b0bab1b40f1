import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { freePort, freePorts } from '../support/free-port.ts'
import { emptyFolder, pack, projectWith, shell, USER_ENV, writeFiles } from './project.ts'
import { blocks, commandsWith, NO_SCRIPTS, pathWith, readme } from './readme.ts'

/** `pnpm init` would otherwise pin the newest pnpm, and the next command would download that in place of ours. */
const OWN_PNPM = { pnpm_config_init_package_manager: 'false' }

test.each([
  ['npm@11', 'a tarball', 'npm install "$tarball', {}],
  ['npm@12', 'a tarball', 'npm install "$tarball', {}],
  ['npm@12', 'a tarball without scripts', 'npm install "$tarball', NO_SCRIPTS],
  ['npm@12', 'a git URL', '"git+file://$checkout"', {}],
  ['pnpm', 'a tarball', 'pnpm add "$tarball', NO_SCRIPTS],
  ['pnpm', 'a git URL', 'pnpm add "$url', {}],
])('%s installs from %s, and the first sample runs', async (manager, _source, line, settings) => {
  const [folder, PATH] = [await emptyFolder(), await pathWith(manager)]
  const env = { PATH, checkout: resolve('.'), tarball: await pack(), ...OWN_PNPM, ...settings }
  expect(await shell(folder, `exec 2>&1\n${commandsWith(line)}`, env)).not.toMatch(/npm warn install-scripts/)
  if (manager !== 'pnpm') expect(await shell(folder, 'ls node_modules')).toBe('@types\nrollcall\nundici')
  const command = manager === 'pnpm' ? 'pnpm exec rollcall' : 'npx --no -- rollcall'
  expect(await shell(folder, `${command} --help`, env)).toContain('rollcall')

  const port = String(await freePort())
  for (const name of ['billing.mjs', 'watch.mjs', 'orders.mjs']) {
    const code = blocks.find((each) => each.startsWith(`// ${name}`))!
    await writeFiles(folder, { [name]: code.replaceAll('7400', port) })
  }
  const ownConsoles = { PATH, XDG_RUNTIME_DIR: folder }
  const patience = { timeout: 60_000 }
  const billing: ChildProcess = spawn('node', ['billing.mjs'], {
    cwd: folder,
    env: { ...USER_ENV, ...ownConsoles },
    stdio: 'inherit',
  })
  onTestFinished(() => void billing.kill('SIGKILL'))
  await expect.poll(() => shell(folder, `${command} services`, ownConsoles), patience).toContain('Billing')
  expect(await shell(folder, 'node orders.mjs 2>&1', ownConsoles)).toBe('paid')

  const watch = spawn('node', ['watch.mjs'], {
    cwd: folder,
    env: { ...USER_ENV, ...ownConsoles },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  onTestFinished(() => void watch.kill('SIGKILL'))
  let seen = ''
  watch.stdout.on('data', (chunk: Buffer) => (seen += chunk.toString()))
  await expect.poll(() => seen, patience).toMatch(/^up Billing 2\.1\.0\nfound 127\.0\.0\.1:\d+\n$/)
  await expect
    .poll(() => shell(folder, `echo 'services()' | ${command} console watch`, ownConsoles), patience)
    .toMatch(/^Billing +2\.1\.0 .* ready /m)

  billing.kill('SIGTERM')
  expect(await once(billing, 'exit')).toEqual([null, 'SIGTERM'])
  await expect.poll(() => seen, patience).toContain('down Billing')

  // A paragraph that mentions the repository names files that are only there.
  const paragraphs = readme.text.split(/\n\n+/).filter((text) => !/\brepository\b/.test(text))
  const named = [...paragraphs.join('\n').matchAll(/`((?!rollcall\/)[\w.-]+\/[\w./-]+|[A-Z]+\.md)`/g)]
  expect(
    named.map(([, path]) => path!).filter((path) => !existsSync(join(folder, 'node_modules/rollcall', path))),
  ).toEqual([])
})

test('two trackers of the README see the jobs and the messages of each other, and notice a kill', async () => {
  const folder = await projectWith('')
  const { range } = await freePorts(4)
  const code = blocks.find((each) => each.startsWith('// jobs.mjs'))!
  await writeFiles(folder, { 'jobs.mjs': code.replace('7500-7503', range) })
  const ownConsoles = { XDG_RUNTIME_DIR: folder }
  const patience = { timeout: 60_000 }
  function start(name: string) {
    const child = spawn('node', ['jobs.mjs', name], {
      cwd: folder,
      env: { ...USER_ENV, ...ownConsoles },
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    onTestFinished(() => void child.kill('SIGKILL'))
    const run = { child, seen: '' }
    child.stdout.on('data', (chunk: Buffer) => (run.seen += chunk.toString()))
    return run
  }

  const a = start('a')
  // Entries and messages have no common order.
  const linesOfA = () => a.seen.trimEnd().split('\n').sort()
  const ofA = ['hello from a', 'import-a runs']
  await expect.poll(linesOfA, patience).toEqual(ofA)
  const b = start('b')
  const ofBoth = [...ofA, 'hello from b', 'import-b runs'].sort()
  await expect.poll(linesOfA, patience).toEqual(ofBoth)
  await expect
    .poll(() => shell(folder, `echo "list('jobs')" | npx --no rollcall console a`, ownConsoles), patience)
    .toMatch(/^import-a +a +\{"progress":0\}\nimport-b +b +\{"progress":0\}$/m)

  b.child.kill('SIGKILL')
  await expect
    .poll(linesOfA, patience)
    .toEqual([...ofBoth, 'import-b has ended', 'messages may be lost'].sort())
})
