import { copyFile, mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { endpoints } from '../../../src/console/endpoints.ts'
import { openConsole } from '../../../src/console/index.ts'
import { createRegistry } from '../../../src/index.ts'
import { CLUSTER } from '../../support/cluster-name.ts'
import { makeFolder } from '../fixtures.ts'
import { spawnCommand, startConsoleProcess } from '../processes.ts'
import { startStopwatch } from '../../support/stopwatch.ts'
import { waitFor } from '../../support/wait-for.ts'

describe('with piped input', () => {
  test('runs each line, prints plain text and ends with exit code 0', async () => {
    const { path } = await startConsoleProcess()
    const run = spawnCommand(['console', path])
    run.child.stdin!.end("services()[0].version\nlookup('Orders')")
    expect(await run.code).toBe(0)
    expect(run.out()).toMatch(/^'1\.2\.0'\nname +version .*\nOrders +1\.2\.0 .*\n$/)
    expect(run.errors()).toBe('')
  })

  test.each([
    ['SIGKILL', 'the process has ended'],
    ['registry.close()', 'the registry has closed'],
  ])('%s ends the session with a message and exit code 3', async (how, line) => {
    const server = await startConsoleProcess()
    const run = spawnCommand(['console', server.path])
    run.type('1 + 1\n')
    await waitFor(() => expect(run.out()).toBe('2\n'))
    if (how === 'SIGKILL') server.child.kill(how)
    else run.type(`${how}, 0\n`)
    expect(await run.code).toBe(3)
    expect(run.errors()).toBe(`\nrollcall: ${line}\n`)
    expect(await server.code).toBe(how === 'SIGKILL' ? null : 0)
  })
})

test('the name of a node chooses the process, and lists its services unless a service has that name', async () => {
  const folder = await makeFolder()
  await mkdir(join(folder, 'rollcall'), { mode: 0o700 })
  await writeFile(join(folder, 'rollcall/dead.sock'), '')
  // The working folder has a folder `src`, which must not pass for a socket.
  for (const [at, name] of ['twin', 'src', 'twin'].entries()) {
    const registry = await createRegistry({ name, cluster: CLUSTER })
    onTestFinished(() => registry.close())
    registry.register({ name: `Service${at}`, version: '1.0.0' })
    await openConsole(registry, { path: join(folder, `rollcall/${at}.sock`) })
  }
  const open = (name: string) => spawnCommand(['console', name], { XDG_RUNTIME_DIR: folder })
  const [found, twin, absent] = [open('src'), open('twin'), open('absent')]
  found.child.stdin!.end(`services('src').map(({ name }) => name).join()
services('absent').length + services('src', { node: 'absent' }).length
void registry.register({ name: 'src', version: '1.0.0' })
services('src').map(({ name }) => name).join()
void registry.registrations().at(-1).unregister()
services('src').length`)
  expect(await Promise.all([found.code, twin.code, absent.code])).toEqual([0, 2, 4])
  expect(found.out()).toBe("'Service1'\n0\n'src'\n0\n")
  expect(twin.errors()).toMatch(/several nodes are named "twin".*0\.sock.*2\.sock/s)
  expect(absent.errors()).toContain('"twin", "src", "twin"')
})

test('--socket takes the name of the node itself, and does not wait for a console that hangs', async () => {
  const folder = await makeFolder()
  await mkdir(join(folder, 'rollcall'), { mode: 0o700 })
  vi.stubEnv('XDG_RUNTIME_DIR', folder)
  onTestFinished(() => void vi.unstubAllEnvs())
  let connections = 0
  const { server: hung } = await endpoints.open(join(folder, 'rollcall/hung.sock'), () => undefined)
  hung.on('connection', () => connections++)
  onTestFinished(() => void hung.close())
  await using orders = await createRegistry({ name: 'orders', cluster: CLUSTER })
  await using billing = await createRegistry({ name: 'billing', cluster: CLUSTER, join: orders.addresses })
  await billing.whenReady()
  await openConsole(billing, { path: join(folder, 'rollcall/1.sock') })
  const elapsedMs = startStopwatch()
  const run = spawnCommand(['nodes', '--json', '--socket', 'billing'], { XDG_RUNTIME_DIR: folder })
  expect(await run.code).toBe(0)
  // A console counts as hung after 10 s.
  expect(elapsedMs()).toBeLessThan(10_000)
  expect(connections).toBeGreaterThan(0)
  expect(JSON.parse(run.out())).toMatchObject([{ name: 'billing', self: true }, { name: 'orders' }])
  expect(run.errors()).toContain('may have the name')
  await copyFile(join(folder, 'rollcall/.1.sock.name'), join(folder, 'rollcall/.hung.sock.name'))
  const besideTwin = spawnCommand(['nodes', '--socket', 'billing'], { XDG_RUNTIME_DIR: folder })
  await using odd = await createRegistry({ name: 'web.sock', cluster: CLUSTER })
  await openConsole(odd, { path: join(folder, 'rollcall/2.sock') })
  const likePath = spawnCommand(['nodes', '--socket', 'web.sock'], { XDG_RUNTIME_DIR: folder })
  expect(await Promise.all([besideTwin.code, likePath.code])).toEqual([0, 0])
  expect([besideTwin.errors(), likePath.errors()]).toEqual([expect.stringContaining('hung.sock'), ''])
  // The hung process ends when the command asks it for the second time.
  connections = 0
  hung.on('connection', (socket) => connections > 1 && socket.destroy())
  expect(await spawnCommand(['nodes', '--socket', 'billing'], { XDG_RUNTIME_DIR: folder }).code).toBe(0)
})

describe('a console that cannot be used', () => {
  test('the exit code is 4 if the socket does not exist or no console is open, and 1 if the file is not a socket', async () => {
    const folder = await makeFolder()
    await writeFile(join(folder, 'file'), '')
    const runs = [
      spawnCommand(['console', join(folder, 'absent')]),
      spawnCommand(['console', join(folder, 'file')]),
      spawnCommand(['console'], { XDG_RUNTIME_DIR: folder }),
    ]
    expect(await Promise.all(runs.map(({ code }) => code))).toEqual([4, 1, 4])
    for (const run of runs) expect(run.errors()).toMatch(/^rollcall: .+\n$/)
  })
})
