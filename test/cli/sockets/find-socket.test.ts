import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { EXIT } from '../../../src/cli/exit.ts'
import { endpoints } from '../../../src/console/endpoints.ts'
import { openConsole } from '../../../src/console/index.ts'
import { writeName } from '../../../src/console/name-file.ts'
import { createRegistry, type Registry } from '../../../src/index.ts'
import { makeFolder, startRegistry } from '../../console/fixtures.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { runCommand } from '../run-command.ts'

/** Opens consoles in an empty default folder. Each process is given as its pid, the name of its node, and its services. */
async function openAll(...processes: [pid: number | string, name: string, ...services: string[]][]) {
  const folder = await makeFolder()
  vi.stubEnv('XDG_RUNTIME_DIR', folder)
  vi.stubEnv('pm_exec_path', join(folder, 'shop.mjs'))
  onTestFinished(() => void vi.unstubAllEnvs())
  // It creates the folder.
  await (await openConsole(await startRegistry({ name: 'first' }))).close()
  const pathOf = (pid: number | string) => join(folder, 'rollcall', `${pid}.sock`)
  const registries: Registry[] = []
  for (const [pid, name, ...services] of processes) {
    const registry = await createRegistry({ name, cluster: CLUSTER, join: registries[0]?.addresses ?? [] })
    onTestFinished(() => registry.close())
    for (const service of services) registry.register({ name: service, version: '1.0.0' })
    await openConsole(registry, { path: pathOf(pid) })
    await registry.whenReady()
    registries.push(registry)
  }
  return { registries, pathOf }
}

async function nameAt(target: string) {
  const { out, errors } = await runCommand(['nodes', '--json', '--socket', target])
  return errors === '' ? (JSON.parse(out) as { name: string }[])[0].name : errors
}

test('a name comes before a pid, a pid before a script, and a script before a service', async () => {
  await openAll(
    [11, '12', 'billing', '13'],
    [12, 'billing-x7k2q@web-1', 'Billing'],
    [13, 'mail-1', 'Mail', 'Café'],
    [14, '13-abcde@web-1'],
  )
  const targets = ['12', '11', '13', 'billing', 'Billing', 'Mail', 'Cafe\u0301']
  expect(await Promise.all(targets.map(nameAt))).toEqual([
    '12',
    '12',
    'mail-1',
    'billing-x7k2q@web-1',
    'billing-x7k2q@web-1',
    'mail-1',
    'mail-1',
  ])
})

test('a node with a name of its own is found by its script, with or without the extension', async () => {
  const { pathOf } = await openAll([11, 'one'])
  await writeFile(pathOf(12), '')
  expect([await nameAt('shop'), await nameAt('shop.mjs')]).toEqual(['one', 'one'])
  for (const target of ['sho', '1', '12'])
    expect((await runCommand(['nodes', '--socket', target])).code).toBe(EXIT.absent)
})

test.each([
  ['Mail', 'offer'],
  ['shop', 'run the script'],
])('with several matches for %s, a command lists them and does nothing', async (target, phrase) => {
  const { registries, pathOf } = await openAll([11, 'one', 'Mail'], [12, 'two', 'Mail'])
  const { code, errors } = await runCommand(['drain', '--socket', target])
  expect(code).toBe(EXIT.usage)
  expect(errors).toContain(`several nodes ${phrase} "${target}"`)
  expect(errors).toContain(`${pathOf(11)}  one\n${pathOf(12)}  two`)
  expect(registries.map((registry) => registry.registrations()[0].ready)).toEqual([true, true])
})

test.each(['Mail', 'shop'])('a process that does not answer may be meant by %s too', async (target) => {
  const { registries, pathOf } = await openAll([11, 'one', 'Mail'])
  const { server } = await endpoints.open(pathOf(12), () => undefined)
  onTestFinished(() => void server.close())
  const { code, errors } = await runCommand(['drain', '--socket', target])
  expect([code, errors]).toEqual([EXIT.usage, expect.stringContaining(`${pathOf(12)}  (no answer)`)])
  expect(registries[0].registrations()[0].ready).toBe(true)
})

test('a pid finds the console of a worker thread', async () => {
  await openAll(['11-12', 'worker'], [12, 'other'])
  expect(await nameAt('11')).toBe('worker')
})

test('a process that does not answer is not meant by a script if its name shows another one', async () => {
  const { pathOf } = await openAll([11, 'one'])
  const { server } = await endpoints.open(pathOf(12), () => undefined)
  onTestFinished(() => void server.close())
  await writeName(pathOf(12), 'mail-x7k2q@web-1')
  expect(await nameAt('shop')).toBe('one')
})

test('without a match, the error lists the nodes that answered', async () => {
  await openAll([11, 'one'], [12, 'two'])
  const { errors } = await runCommand(['nodes', '--socket', 'three'])
  expect(errors).toMatch(/"three" must be a socket, or the name, pid, .*: "one", "two"/)
})
