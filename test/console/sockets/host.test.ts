import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'vitest'
import { projectWithPackage } from '../../support/bundled.ts'
import { onUnix } from '../../support/systems.ts'
import { waitFor } from '../../support/wait-for.ts'
import { makeFolder, runLines, terminal } from '../fixtures.ts'
import { start } from '../processes.ts'

/** Starts a program with a console at its default path. It evaluates what it reads from its standard input. */
async function startHost(flagsFor: (folder: string) => readonly string[] = () => [], setUp = '') {
  const folder = await makeFolder()
  const source = `import { createRegistry } from 'rollcall'
    import { openConsole } from 'rollcall/console'
    import { MemoryNetwork, memoryTransport } from 'rollcall/testing'
    ${setUp}
    await openConsole(await createRegistry({ transport: memoryTransport(new MemoryNetwork()) }))
    process.stdin.on('data', (code) => eval(String(code)))
    console.log('open')`
  const node = [process.execPath, ...flagsFor(folder), '--input-type=module', '-e', source]
  const shell = ['-c', 'ulimit -c 0; cd "$0"; exec "$@"', await projectWithPackage()]
  const host = start('sh', [...shell, ...node], { XDG_RUNTIME_DIR: folder })
  await waitFor(() => expect(host.out(), host.errors()).toBe('open\n'))
  return { ...host, folder, path: join(folder, 'rollcall', `${host.child.pid}.sock`) }
}

const TYPOS = [
  'typo()',
  'await typo()',
  'async function check() { typo() }; void check()',
  'setTimeout(async () => typo())',
  "require('fs/promises').stat('.').then(() => typo())",
  'setTimeout(() => typo())',
  'const interval = setInterval(() => { clearInterval(interval); typo() })',
  'setImmediate(() => typo())',
  'queueMicrotask(() => typo())',
]
const IN_CALLBACK = "require('fs').stat('.', () => typo())"

async function mistype(path: string, lines: readonly string[]): Promise<void> {
  const { enter, type, end } = terminal(path)
  for (const line of lines) await enter(`${line}\r`, 'typo is not defined')
  type('.exit\r')
  await end
}

const onShell = onUnix('a shell')

onShell('the listeners of the program get its own errors, and none of the console', async () => {
  const listen = `for (const event of ['unhandledRejection', 'uncaughtException'])
    process.on(event, ({ message }) => console.log(event, message))`
  const host = await startHost(undefined, listen)
  await mistype(host.path, [...TYPOS, IN_CALLBACK])
  expect(await runLines(host.path, `${TYPOS[2]}\n`)).toMatch('typo is not defined')
  host.type("Promise.reject(new Error('a')); setTimeout(() => { throw new Error('b') })")
  await waitFor(() => expect(host.out()).toBe('open\nunhandledRejection a\nuncaughtException b\n'))
})

onShell(
  'after a visit, the program gets the rejections of its own code, also if the console has started it',
  async () => {
    const setUp = `process.on('unhandledRejection', ({ message }) => console.log(message))
    const later = Promise.withResolvers()
    Object.assign(globalThis, { later, restart: () => void later.promise.then(() => { throw new Error('a bug') }) })`
    const host = await startHost(undefined, setUp)
    const typed = [
      'later.promise.then(() => typo())',
      '(async () => { await later.promise; JSON.parse("") })()',
      '(async () => { await later.promise; new URL("") })()',
      'restart()',
    ]
    await runLines(host.path, typed.map((line) => `void ${line}\n`).join(''))
    host.type('later.resolve()')
    await waitFor(() => expect(host.out()).toBe('open\na bug\n'))
    await waitFor(() => expect(host.errors()).toMatch('typo is not defined'))
  },
)

onShell('a library that puts back an earlier process.emit does not give a typo to the program', async () => {
  const setUp = `process.on('unhandledRejection', () => process.exit(1))
    const { emit } = process
    globalThis.restore = () => void (process.emit = emit)`
  const { path } = await startHost(undefined, setUp)
  const { enter } = terminal(path)
  await enter('restore(); 6 * 7\r', '42')
  await enter(`${TYPOS[2]}\r`, 'typo is not defined')
  expect(await runLines(path, `restore()\n${TYPOS[2]}\n`)).toMatch('typo is not defined')
})

onShell('after a visit, a crash still writes a report', async () => {
  const host = await startHost((folder) => ['--report-uncaught-exception', `--report-dir=${folder}`])
  const reports = async () => (await readdir(host.folder)).filter((name) => name.startsWith('report.'))
  await mistype(host.path, [...TYPOS, IN_CALLBACK])
  expect(await reports()).toEqual([])
  host.type("throw new Error('a bug')")
  expect(await host.code).toBe(1)
  expect(await reports()).toHaveLength(1)
})

onShell('a session can turn the report on', async () => {
  const { path } = await startHost()
  const flag = 'process.report.reportOnUncaughtException'
  expect(await runLines(path, `${flag} = true\n${flag}\n`)).toBe('true\ntrue\n')
})

onShell('after a visit, a crash still aborts', async () => {
  const host = await startHost(() => ['--abort-on-uncaught-exception'])
  await mistype(host.path, TYPOS)
  const { enter } = terminal(host.path)
  await enter('1 +* 2\r', 'SyntaxError')
  await enter('const a = 1\rconst a = 2\r', 'already been declared')
  await enter('typo.a.\t', 'typo.a.')
  await enter('\x03600 * 7\r', '4200')
  host.type("throw new Error('a bug')")
  await host.code
  expect(host.errors()).toMatch('a bug')
  expect(host.child.signalCode).not.toBeNull()
})

onShell('a repl that the program starts after a visit still catches its errors', async () => {
  const host = await startHost()
  await mistype(host.path, [IN_CALLBACK])
  host.type(`process.getBuiltinModule('repl')
    .start({ input: new (process.getBuiltinModule('stream').PassThrough)(), output: process.stdout })
    .write('void setTimeout(() => own())\\n')`)
  await waitFor(() => expect(host.out()).toMatch('own is not defined'))
  expect(await runLines(host.path, '6 * 7\n')).toBe('42\n')
})

onShell('the timers of a session behave as those of Node', async () => {
  const { path } = await startHost()
  const script = `await util.promisify(setTimeout)(1, 'slept')
    await new Promise((resolve) => setTimeout(function (a) { resolve([a, this.hasRef()]) }, 1, 7))
    setTimeout('text')\n`
  expect(await runLines(path, script)).toMatch(/^'slept'\n\[ 7, true \]\nERR_INVALID_ARG_TYPE/)
})

onShell('under --permission, the console needs to write only its folder', async () => {
  const rights = ['--permission', '--allow-net', '--allow-fs-read=*']
  const { path } = await startHost((folder) => [...rights, `--allow-fs-write=${folder}`])
  expect(await runLines(path, '6 * 7\n')).toBe('42\n')
})
