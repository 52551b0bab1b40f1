import { execFileSync } from 'node:child_process'
import { mkdtemp, readdir, realpath, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { projectWithPackage } from '../../support/bundled.ts'
import { runProgram } from './program.ts'

/** Child processes may run on another Node than the tests. */
const HELP = execFileSync(process.execPath, ['--help'], { encoding: 'utf8' })
const has = (flag: string) => HELP.includes(`\n  ${flag} `)

/** Runs code that may read only the project, and returns what it printed or its error. */
async function restricted(code: string, flags = '') {
  const model = has('--permission') ? '--permission' : '--experimental-permission'
  const options = `NODE_OPTIONS=--no-warnings ${model} --allow-fs-read=${await projectWithPackage()}/* ${flags}`
  const source = `import { createRegistry } from 'rollcall'
    try { ${code} } catch ({ code, message }) { console.log(code, message) }
    process.exit()`
  return (await runProgram(source, ['env', options])).lines.join('\n')
}

const NET = has('--allow-net') ? '--allow-net' : ''

test('nodes need no permission but to read their code and to use the network', async () => {
  const code = `const billing = await createRegistry()
    billing.register({ name: 'Billing', version: '1.0.0' })
    const orders = await createRegistry({ join: billing.addresses })
    await orders.waitFor('Billing', '1.0.0', { timeoutMs: 60000 })
    console.log(orders.lookupAll('Billing').length)`
  expect(await restricted(code, NET)).toBe('1')
})

test('a node writes its identity and its peers with the permission for their folder', async ({
  onTestFinished,
}) => {
  const folder = await realpath(await mkdtemp(join(tmpdir(), 'rollcall-permission-')))
  onTestFinished(() => rm(folder, { recursive: true }))
  const code = `const seed = await createRegistry()
    const files = { identityFile: '${folder}/id', stateFile: '${folder}/state' }
    const node = await createRegistry({ join: seed.addresses, ...files })
    await node.whenReady()
    await node.close()
    console.log((await createRegistry(files)).id === node.id)`
  expect(await restricted(code, `${NET} --allow-fs-read=${folder}/* --allow-fs-write=${folder}/*`)).toBe(
    'true',
  )
  expect((await readdir(folder)).sort()).toEqual(['id', 'state'])
})

test.runIf(NET)('without the network, the start rejects and names the flag', async () => {
  expect(await restricted('await createRegistry()')).toMatch(/^ROLLCALL_START_FAILED .* --allow-net$/)
})

test('a console that may not check the folders above its socket names the flag', async () => {
  const code = `const { openConsole } = await import('rollcall/console')
    await openConsole(await createRegistry(), { path: 'node_modules/rollcall/a.sock' })`
  expect(await restricted(code, NET)).toMatch(/^ROLLCALL_CONSOLE_PATH .* --allow-fs-read/)
})
