import { execFile } from 'node:child_process'
import { chmod, lstat, mkdir, readdir, rm, symlink, writeFile } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { attach } from '../../../src/console/client/attach.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { endpoints, listSockets } from '../../../src/console/endpoints.ts'
import { makeFolder, pipe, runLines, startRegistry } from '../fixtures.ts'
import { waitFor } from '../../support/wait-for.ts'
import { IS_WINDOWS, onUnix } from '../../support/systems.ts'

afterEach(() => vi.unstubAllEnvs())

const modeOf = async (path: string): Promise<number> => (await lstat(path)).mode & 0o777

/** Creates a socket whose process was killed. */
async function leaveUnusedSocket(path: string): Promise<void> {
  if (IS_WINDOWS) return void (await endpoints.open(path, () => undefined)).server.close()
  const code = `require('node:net').createServer().listen(${JSON.stringify(path)}, () => process.kill(process.pid, 'SIGKILL'))`
  await promisify(execFile)(process.execPath, ['--eval', code]).catch(() => undefined)
  expect((await lstat(path)).isSocket()).toBe(true)
}

describe('opening', () => {
  onUnix('file modes')('is refused if another user can replace a folder above the socket', async () => {
    const open = join(await makeFolder(), 'open')
    const folder = join(open, 'own')
    await mkdir(folder, { recursive: true, mode: 0o700 })
    await chmod(open, 0o777)
    const path = join(folder, 'c.sock')
    const error = await openConsole(await startRegistry(), { path }).catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({ code: 'ROLLCALL_CONSOLE_UNTRUSTED' })
    expect((error as Error).message).toContain(`others can change ${open}`)
    // With the sticky bit, as in /tmp, others cannot rename the folder.
    await chmod(open, 0o1777)
    await using console = await openConsole(await startRegistry(), { path })
    expect(console.path).toBe(path)
  })

  onUnix('file modes')('creates a socket that only this user can access, and no other file', async () => {
    const folder = await makeFolder()
    await using console = await openConsole(await startRegistry(), { path: join(folder, 'c.sock') })
    expect(await modeOf(console.path)).toBe(0o600)
    expect(await readdir(folder)).toEqual(['c.sock'])
    await console.close()
    expect(await readdir(folder)).toEqual([])
  })

  test('without a path, uses <pid>.sock in the default folder, where clients find it', async () => {
    vi.stubEnv('XDG_RUNTIME_DIR', await makeFolder())
    expect(await listSockets()).toEqual([])
    await using console = await openConsole(await startRegistry())
    expect(console.path).toBe(join(process.env['XDG_RUNTIME_DIR']!, 'rollcall', `${process.pid}.sock`))
    if (!IS_WINDOWS) expect(await modeOf(join(console.path, '..'))).toBe(0o700)
    expect(await listSockets()).toEqual([console.path])
    expect(await runLines(console.path, '6 * 7\n')).toBe('42\n')
  })

  onUnix('Unix sockets')('without $XDG_RUNTIME_DIR, uses the temporary folder', async () => {
    vi.stubEnv('XDG_RUNTIME_DIR', '')
    vi.stubEnv('TMPDIR', await makeFolder())
    await using console = await openConsole(await startRegistry())
    expect(console.path).toBe(`${process.env['TMPDIR']}/rollcall-${process.getuid?.()}/${process.pid}.sock`)
  })

  test('replaces a socket without a listener', async () => {
    const path = join(await makeFolder(), 'c.sock')
    await leaveUnusedSocket(path)
    await using console = await openConsole(await startRegistry(), { path })
    expect(await runLines(console.path, '6 * 7\n')).toBe('42\n')
  })

  test('refuses a socket with a listener, and keeps it', async () => {
    const path = join(await makeFolder(), 'c.sock')
    const registry = await startRegistry()
    await using console = await openConsole(registry, { path })
    await expect(openConsole(registry, { path })).rejects.toMatchObject({ code: 'ROLLCALL_CONSOLE_IN_USE' })
    expect(await runLines(console.path, '6 * 7\n')).toBe('42\n')
    expect(await readdir(join(path, '..'))).toEqual(['c.sock'])
  })

  test.each([
    ['', false],
    [' where a killed process left its socket', true],
  ])('when two consoles open at the same path%s, one is refused', async (_where, isLeft) => {
    const path = join(await makeFolder(), 'c.sock')
    if (isLeft) await leaveUnusedSocket(path)
    const registry = await startRegistry()
    const opened = await Promise.allSettled([
      openConsole(registry, { path }),
      openConsole(registry, { path }),
    ])
    const reasons = opened.flatMap((each) => (each.status === 'rejected' ? [each.reason as unknown] : []))
    expect(reasons).toMatchObject([{ code: 'ROLLCALL_CONSOLE_IN_USE' }])
    expect(await runLines(path, '6 * 7\n')).toBe('42\n')
  })

  test.runIf(IS_WINDOWS)(
    'of four consoles that replace the same dead one, only one ever opens, and no lock stays',
    async () => {
      const folder = await makeFolder()
      const path = join(folder, 'c.sock')
      await leaveUnusedSocket(path)
      for (let round = 0; round < 200; round++) {
        const ends = await Promise.allSettled([1, 2, 3, 4].map(() => endpoints.open(path, () => undefined)))
        const servers = ends.flatMap((each) => (each.status === 'fulfilled' ? [each.value.server] : []))
        for (const server of servers) server.close()
        expect(servers).toHaveLength(1)
      }
      expect(await readdir(folder)).toEqual(['c.sock'])
    },
    60_000,
  )

  onUnix('Unix sockets')('refuses a file that is not a socket, and keeps it', async () => {
    const path = join(await makeFolder(), 'notes')
    await writeFile(path, 'mine')
    const error = {
      code: 'ROLLCALL_CONSOLE_PATH',
      message: `The path is "${path}": must be a socket or not exist`,
    }
    await expect(openConsole(await startRegistry(), { path })).rejects.toMatchObject(error)
    expect((await lstat(path)).size).toBe(4)
  })

  onUnix('symbolic links for ordinary users')(
    'refuses a folder that does not exist, is a file, or is a link to a missing folder',
    async () => {
      const folder = await makeFolder()
      await writeFile(join(folder, 'file'), '')
      await symlink(join(folder, 'absent'), join(folder, 'link'))
      const registry = await startRegistry()
      for (const name of ['absent', 'file', 'link']) {
        const opened = openConsole(registry, { path: join(folder, name, 'c.sock') })
        await expect(opened).rejects.toMatchObject({ code: 'ROLLCALL_CONSOLE_PATH' })
      }
    },
  )

  onUnix('file modes').each([0o770, 0o707, 0o1777])(
    'refuses a folder that others can write to: %o',
    async (mode) => {
      const folder = await makeFolder()
      await chmod(folder, mode)
      const opened = openConsole(await startRegistry(), { path: join(folder, 'c.sock') })
      await expect(opened).rejects.toMatchObject({ code: 'ROLLCALL_CONSOLE_UNTRUSTED' })
      expect(await readdir(folder)).toEqual([])
    },
  )

  onUnix('Unix sockets')('refuses a path that is too long for the system', async () => {
    const folder = await makeFolder()
    const registry = await startRegistry()
    const long = join(folder, 'x'.repeat(104 - folder.length - 1))
    await expect(openConsole(registry, { path: long })).rejects.toMatchObject({
      code: 'ROLLCALL_CONSOLE_PATH',
    })
    expect(await readdir(folder)).toEqual([])
    await using console = await openConsole(registry, { path: long.slice(0, -1) })
    expect(await runLines(console.path, '6 * 7\n')).toBe('42\n')
  })

  onUnix('Unix sockets')('names the cure if the default folder is too long', async () => {
    const folder = join(await makeFolder(), 'x'.repeat(90))
    await mkdir(folder)
    vi.stubEnv('XDG_RUNTIME_DIR', folder)
    await expect(openConsole(await startRegistry())).rejects.toThrow('set XDG_RUNTIME_DIR')
  })

  test.each([{ path: '' }, { path: 7 }, { path: 'a\0b' }, { paht: '/tmp/x' }, null])(
    'refuses %o',
    async (options) => {
      const opened = openConsole(await startRegistry(), options as { path: string })
      await expect(opened).rejects.toMatchObject({ code: 'ROLLCALL_INVALID_ARGUMENT' })
    },
  )

  test('refuses a closed registry', async () => {
    const folder = await makeFolder()
    const registry = await startRegistry()
    await registry.close()
    const opened = openConsole(registry, { path: join(folder, 'c.sock') })
    await expect(opened).rejects.toMatchObject({ code: 'ROLLCALL_CLOSED' })
    expect(await readdir(folder)).toEqual([])
  })

  test('refuses a registry that closes while the console opens, and leaves no file', async () => {
    const folder = await makeFolder()
    const registry = await startRegistry()
    const opened = openConsole(registry, { path: join(folder, 'c.sock') })
    const refused = expect(opened).rejects.toMatchObject({ code: 'ROLLCALL_CLOSED' })
    await registry.close()
    await refused
    expect(await readdir(folder)).toEqual([])
  })
})

describe('closing', () => {
  test('the socket is deleted when the registry closes', async () => {
    const folder = await makeFolder()
    const registry = await startRegistry()
    const { path } = await openConsole(registry, { path: join(folder, 'c.sock') })
    await registry.close()
    await waitFor(async () => expect(await readdir(folder)).toEqual([]))
    await expect(pipe(path).end).rejects.toMatchObject({ code: 'ROLLCALL_CONSOLE_ABSENT' })
  })

  onUnix('Unix sockets')('does not delete a socket that has replaced its own', async () => {
    const folder = await makeFolder()
    const path = join(folder, 'c.sock')
    const console = await openConsole(await startRegistry(), { path })
    const next = createServer()
    await new Promise<void>((done) => next.listen(join(folder, 'next'), done))
    await rm(path)
    await promisify(execFile)('mv', [join(folder, 'next'), path])
    await console.close()
    expect(await readdir(folder)).toEqual(['c.sock'])
    await new Promise((done) => connect(path).once('connect', done))
    next.close()
  })
})

describe('attaching', () => {
  const streams = { input: process.stdin, output: process.stdout }

  test('refuses a path without a socket or without a listener', async () => {
    const folder = await makeFolder()
    await writeFile(join(folder, 'file'), '')
    await leaveUnusedSocket(join(folder, 'stale'))
    const codes = {
      absent: 'ROLLCALL_CONSOLE_ABSENT',
      file: 'ROLLCALL_CONSOLE_PATH',
      stale: 'ROLLCALL_CONSOLE_ABSENT',
    }
    for (const [name, code] of Object.entries(codes)) {
      await expect(attach(join(folder, name), streams), name).rejects.toMatchObject({ code })
    }
  })
})
