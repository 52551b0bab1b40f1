import { pbkdf2 } from 'node:crypto'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { chmod, lstat, mkdir, readdir, rename, symlink, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { dirname, join } from 'node:path'
import { PassThrough } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { attach } from '../../../src/console/client/attach.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { listSockets } from '../../../src/console/endpoints.ts'
import { connectTo } from '../../../src/console/socket-file.ts'
import { inPrivateFolder } from '../../../src/console/socket-folder.ts'
import { bundled } from '../../support/bundled.ts'
import { waitFor } from '../../support/wait-for.ts'
import { makeFolder, runLines, startRegistry } from '../fixtures.ts'
import { spawnCommand, start } from '../processes.ts'
import { onUnix } from '../../support/systems.ts'

const UNTRUSTED = { code: 'ROLLCALL_CONSOLE_UNTRUSTED' }

afterEach(() => vi.unstubAllEnvs())

/** Makes a temporary folder of this mode the system's. Returns the default folder in it, which does not exist yet. */
async function useTemporaryFolder(mode: number): Promise<string> {
  const temporary = await makeFolder()
  await chmod(temporary, mode)
  vi.stubEnv('XDG_RUNTIME_DIR', '')
  vi.stubEnv('TMPDIR', temporary)
  return join(temporary, `rollcall-${process.getuid?.()}`)
}

test('the main thread and each worker thread have their own default path, and the command finds all', async () => {
  const folder = join(await makeFolder(), 'rollcall')
  vi.stubEnv('XDG_RUNTIME_DIR', dirname(folder))
  const script = await bundled(new URL('worker-console.ts', import.meta.url))
  const { child, out, errors } = start(process.execPath, [fileURLToPath(script)])
  await waitFor(() => expect(out(), errors()).toBe('open\n'.repeat(3)))
  const paths = ['-1', '-2', ''].map((thread) => join(folder, `${child.pid}${thread}.sock`))
  const search = spawnCommand(['nodes'])
  await search.code
  for (const path of paths) expect(search.errors()).toContain(path)
  const names = await Promise.all(paths.map((path) => runLines(path, 'nodes()[0].name\n')))
  expect(names).toEqual(["'thread-1'\n", "'thread-2'\n", "'thread-0'\n"])
})

onUnix('Unix sockets')(
  'a session ends if its process hangs up just after the connection is made',
  async () => {
    const folder = await useTemporaryFolder(0o700)
    await mkdir(folder, { mode: 0o700 })
    const path = join(folder, 'ending.sock')
    await using server = createServer((socket) => socket.destroy()).listen(path)
    await once(server, 'listening')
    // With all threads of libuv busy, the socket closes before its folder is released.
    const occupyThreads = () => {
      for (let thread = 0; thread < 4; thread++) pbkdf2('a', 'b', 100_000, 32, 'sha256', () => undefined)
    }
    subscribe('net.client.socket', occupyThreads)
    onTestFinished(() => void unsubscribe('net.client.socket', occupyThreads))
    const end = await attach(path, { input: new PassThrough(), output: new PassThrough() })
    expect(end).toEqual({ by: 'console', text: 'the process has ended' })
  },
)

onUnix('file modes')('a default folder that fsGroup has opened to the group is closed again', async () => {
  const folder = await useTemporaryFolder(0o700)
  await mkdir(folder)
  await chmod(folder, 0o2770)
  await using console = await openConsole(await startRegistry())
  expect((await lstat(folder)).mode & 0o777).toBe(0o700)
  expect(await listSockets()).toEqual([console.path])
})

describe.runIf(process.platform === 'linux')('in a temporary folder that everybody can change', () => {
  test.each(['0777', '2777', '2775'])('the default path works with mode %s', async (mode) => {
    const folder = await useTemporaryFolder(parseInt(mode, 8))
    const console = await openConsole(await startRegistry())
    expect((await readdir(folder)).sort()).toEqual([`.${process.pid}.sock.name`, `${process.pid}.sock`])
    const command = spawnCommand(['nodes'])
    expect(await command.code, command.errors()).toBe(0)
    expect(command.out()).toContain('billing-1')
    await console.close()
    expect(await readdir(folder)).toEqual([])
  })

  test('work in the default folder stays there when the folder is replaced after its check', async () => {
    const folder = await useTemporaryFolder(0o777)
    await mkdir(folder, { mode: 0o700 })
    await inPrivateFolder(folder, async (safePath) => {
      await rename(folder, `${folder}.moved`)
      await mkdir(folder)
      await writeFile(join(safePath, 'file'), '')
    })
    expect([await readdir(`${folder}.moved`), await readdir(folder)]).toEqual([['file'], []])
  })

  async function expectRefused(path: string): Promise<void> {
    await expect(openConsole(await startRegistry())).rejects.toMatchObject(UNTRUSTED)
    await expect(listSockets()).rejects.toMatchObject(UNTRUSTED)
    await expect(connectTo(path)).rejects.toMatchObject(UNTRUSTED)
  }

  test('a default folder that everybody can write to is refused', async () => {
    const folder = await useTemporaryFolder(0o777)
    await using console = await openConsole(await startRegistry())
    await chmod(folder, 0o777)
    await expectRefused(console.path)
  })

  test('a link in the place of the default folder is refused', async () => {
    const folder = await useTemporaryFolder(0o777)
    await using console = await openConsole(await startRegistry())
    await rename(folder, `${folder}.moved`)
    await symlink(`${folder}.moved`, folder)
    await expectRefused(console.path)
  })
})
