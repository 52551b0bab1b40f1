import { chmod, chown, lchown, mkdir, symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { attach } from '../../../src/console/client/attach.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { listSockets } from '../../../src/console/endpoints.ts'
import { connectTo } from '../../../src/console/socket-file.ts'
import { makeFolder, startRegistry } from '../fixtures.ts'
import { spawnCommand, startConsoleProcess } from '../processes.ts'

/** `nobody` on most systems. */
const OTHER_USER = 65_534
const UNTRUSTED = { code: 'ROLLCALL_CONSOLE_UNTRUSTED' }

afterEach(() => vi.unstubAllEnvs())

describe.runIf(process.getuid?.() === 0)('as root', () => {
  test("the exit code is 5 for another user's socket", async () => {
    const { path } = await startConsoleProcess()
    await chown(path, OTHER_USER, OTHER_USER)
    const run = spawnCommand(['console', path])
    expect(await run.code).toBe(5)
    expect(run.errors()).toContain('must belong to this user or root')
  })

  test("refuses another user's folder, and another user's link to a folder", async () => {
    const folder = await makeFolder()
    const [theirs, mine, link] = ['theirs', 'mine', 'link'].map((name) => join(folder, name)) as [
      string,
      string,
      string,
    ]
    await mkdir(theirs)
    await mkdir(mine)
    await chmod(mine, 0o700)
    await symlink(mine, link)
    await openConsole(await startRegistry(), { path: join(link, 'c.sock') }).then((console) =>
      console.close(),
    )
    await chown(theirs, OTHER_USER, OTHER_USER)
    await lchown(link, OTHER_USER, OTHER_USER)
    const registry = await startRegistry()
    for (const each of [theirs, link]) {
      const opened = openConsole(registry, { path: join(each, 'c.sock') })
      await expect(opened).rejects.toMatchObject(UNTRUSTED)
    }
  })

  test("refuses another user's socket, because its owner could read the input", async () => {
    const { path } = await openConsole(await startRegistry(), { path: join(await makeFolder(), 'c.sock') })
    await chown(path, OTHER_USER, OTHER_USER)
    await expect(attach(path, { input: process.stdin, output: process.stdout })).rejects.toMatchObject(
      UNTRUSTED,
    )
  })

  test.runIf(process.platform === 'linux')('a default folder of another user is refused', async () => {
    const temporary = await makeFolder()
    await chmod(temporary, 0o777)
    vi.stubEnv('XDG_RUNTIME_DIR', '')
    vi.stubEnv('TMPDIR', temporary)
    await using console = await openConsole(await startRegistry())
    await chown(join(temporary, 'rollcall-0'), OTHER_USER, OTHER_USER)
    await expect(openConsole(await startRegistry())).rejects.toMatchObject(UNTRUSTED)
    await expect(listSockets()).rejects.toMatchObject(UNTRUSTED)
    await expect(connectTo(console.path)).rejects.toMatchObject(UNTRUSTED)
  })
})
