import { once } from 'node:events'
import { readdir, readFile, writeFile } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { dirname, join, parse } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { openConsole } from '../../../src/console/index.ts'
import { IS_WINDOWS } from '../../support/systems.ts'
import { makeFolder, runLines, startRegistry } from '../fixtures.ts'
import { startConsoleProcess } from '../processes.ts'

const pipeIn = async (path: string) =>
  `\\\\.\\pipe\\rollcall-${(await readFile(path, 'utf8')).split('\n')[1]}`

async function open(path?: string) {
  return await openConsole(await startRegistry(), { path: path ?? join(await makeFolder(), 'c.sock') })
}

async function leftByKilledProcess() {
  const { child, code, path } = await startConsoleProcess()
  child.kill('SIGKILL')
  await code
  return path
}

describe.runIf(IS_WINDOWS)('on Windows', () => {
  test('each console has its own pipe and secret, and removes its files', async () => {
    const consoles = [await open(), await open()]
    const [first, second] = await Promise.all(consoles.map(({ path }) => readFile(path, 'utf8')))
    expect(first.split('\n').filter((line) => second.split('\n').includes(line))).toEqual([
      'rollcall console 1',
      '',
    ])
    await consoles[0].close()
    expect(await readdir(dirname(consoles[0].path))).toEqual([])
  })

  test('clients without the secret run nothing, and use up no session', async () => {
    const { path } = await open()
    const pipe = await pipeIn(path)
    const ends: Promise<unknown>[] = []
    for (let count = 0; count < 40; count++) {
      const socket = connect(pipe).on('error', () => undefined)
      ends.push(new Promise((resolve) => socket.resume().on('close', resolve)))
      await once(socket, 'connect')
      if (count % 2 === 0) socket.write('globalThis.wasRun = true\n'.repeat(10))
    }
    expect(await runLines(path, 'globalThis.wasRun === true\n')).toBe('false\n')
    await Promise.all(ends)
  })

  test('a program that has taken the name of a pipe reads nothing that is typed', async () => {
    const path = await leftByKilledProcess()
    let received = 0
    const server = createServer((socket) => {
      socket.on('error', () => undefined).on('data', ({ length }) => (received += length))
      socket.write(Buffer.alloc(64))
    }).listen(await pipeIn(path))
    onTestFinished(() => void server.close())
    await once(server, 'listening')
    await expect(runLines(path, 'a password\n')).rejects.toMatchObject({ code: 'ROLLCALL_CONSOLE_UNTRUSTED' })
    expect(received).toBeLessThanOrEqual(32)
  })

  test('the file of a killed process is absent, and is replaced', async () => {
    const path = await leftByKilledProcess()
    await expect(runLines(path, '1\n')).rejects.toMatchObject({ code: 'ROLLCALL_CONSOLE_ABSENT' })
    await open(path)
    expect(await runLines(path, '1\n')).toBe('1\n')
    await expect(open(path)).rejects.toMatchObject({ code: 'ROLLCALL_CONSOLE_IN_USE' })
  })

  test('another file stays as it is', async () => {
    const path = join(await makeFolder(), 'notes')
    await writeFile(path, 'text')
    await expect(open(path)).rejects.toMatchObject({ code: 'ROLLCALL_CONSOLE_PATH' })
    expect(await readFile(path, 'utf8')).toBe('text')
  })

  test('a folder outside the profile is refused, and is named with single backslashes', async () => {
    const { root } = parse(await makeFolder())
    await expect(open(join(root, 'c.sock'))).rejects.toMatchObject({
      code: 'ROLLCALL_CONSOLE_UNTRUSTED',
      message: expect.stringContaining(`"${root}"`) as unknown,
    })
  })
})
