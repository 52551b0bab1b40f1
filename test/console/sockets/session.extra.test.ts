import { connect } from 'node:net'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { expect, test, vi } from 'vitest'
import { attach } from '../../../src/console/client/attach.ts'
import { openConsole } from '../../../src/console/server/console.ts'
import { encodeMessage } from '../../../src/console/message.ts'
import type { ServiceWatch } from '../../../src/registry/api/watches.ts'
import { makeFolder, pipe, runLines, startRegistry } from '../fixtures.ts'
import { waitFor } from '../../support/wait-for.ts'

async function open() {
  const registry = await startRegistry()
  const console = await openConsole(registry, { path: join(await makeFolder(), 'c.sock') })
  return { registry, console, path: console.path }
}

test('piped lines run one after another and print plain text, and the session ends when the input ends', async () => {
  const { registry, path } = await open()
  registry.register({ name: 'Orders', version: '1.2.0', address: 'http://10.0.0.1:80' })
  const shown = await runLines(
    path,
    "services()\nservices()[0].version\nservices(undefined, { node: 'other-1' })\nlookup('Nothing')\n",
  )
  const [head, row, ...rest] = shown.trimEnd().split('\n')
  expect(head).toMatch(/^name +version +node +address +state +registered$/)
  expect(row).toMatch(
    /^Orders +1\.2\.0 +billing-1 +http:\/\/10\.0\.0\.1:80 +ready +20\d\d-\d\d-\d\d \d\d:\d\d:\d\dZ$/,
  )
  expect(rest).toEqual(["'1.2.0'", '(no services)', '(noservice)'])
})

test('a line can use await, and a statement can span several lines', async () => {
  const { path } = await open()
  const text =
    "await new Promise((done) => setTimeout(done, 20, 'late'))\nfunction twice(n) {\n  return 2 * n\n}\ntwice(21)\n"
  expect(await runLines(path, text)).toBe("'late'\n42\n")
})

test.each([
  ['nodse()', 'ReferenceError: nodse is not defined. Did you mean nodes?'],
  ['await Service()', 'ReferenceError: Service is not defined. Did you mean services?'],
  ['orders', 'ReferenceError: orders is not defined. help() lists the commands'],
  ['services)', "SyntaxError: Unexpected token ')'"],
  ["lookup('')", 'ROLLCALL_INVALID_ARGUMENT: The name of the service is "": must not be empty'],
  ["require('fs').readFileSync('/absent')", "ENOENT: no such file or directory, open '/absent'"],
  ["throw new Error('one\\n  two')", 'Error: one two'],
])('the mistake %s prints one line without a stack, and ends the script', async (line, error) => {
  const { path } = await open()
  expect(await runLines(path, `${line}\n1 + 1\n`)).toBe(`${error}\n`)
})

test('piped input that ends inside a statement prints an error', async () => {
  const { path } = await open()
  expect(await runLines(path, 'function f() {\n')).toBe('SyntaxError: the input ends inside a statement\n')
})

test('all commands work', async () => {
  const { registry, path } = await open()
  registry.register({ name: 'Orders', version: '1.2.0' })
  expect(await runLines(path, "lookup('Orders')\n")).toMatch(/^name[^]*Orders/)
  expect(await runLines(path, "lookup('Orders').service.version\n")).toBe("'1.2.0'\n")
  expect(await runLines(path, "explain('Orders', '~> 2.0')\n")).toMatch(
    /^returned +reason +text\nno +version +Orders 1\.2\.0 on/,
  )
  expect(await runLines(path, 'nodes()\nnodes()[0].self\n')).toMatch(
    /^name[^]*billing-1[^]* here [^]*\ntrue\n$/,
  )
  expect(await runLines(path, 'diagnostics()\n')).toMatch(
    /services: \{ registrations: 1, rejected: 0, unauthorized: 0, outliers: 0 \}/,
  )
  expect(await runLines(path, 'registry.register({ name: "Mail", version: "1.0.0" }), 0\n')).toBe('0\n')
  expect(registry.lookup('Mail').ok).toBe(true)
  const help = await runLines(path, 'help()\n')
  for (const command of [
    'services',
    'lookup',
    'explain',
    'nodes',
    'watch',
    'diagnostics',
    'registry',
    '.exit',
  ]) {
    expect(help).toContain(command)
  }
})

test('two sessions share the registry, but not their variables', async () => {
  const { path } = await open()
  const [one, two] = [pipe(path), pipe(path)]
  one.type('var mine = 1\nglobalThis.shared = registry\nmine\n')
  await waitFor(() => expect(one.shown()).toMatch(/1\n$/))
  two.type('typeof mine\ntypeof shared\nregistry.nodes()[0].name\n')
  await waitFor(() => expect(two.shown()).toBe("'undefined'\n'undefined'\n'billing-1'\n"))
  one.type('.exit\n')
  expect(await one.end).toEqual({ by: 'user', text: '' })
  two.type('40 + 2\n')
  await waitFor(() => expect(two.shown()).toMatch(/42\n$/))
})

test('.clear removes the variables but not the commands', async () => {
  const { path } = await open()
  const shown = await runLines(path, 'var x = 1\n.clear\ntypeof x\ntypeof services\n')
  expect(shown).toMatch(/'undefined'\n'function'\n$/)
})

test('a watch prints a line per change until .stop', async () => {
  const { registry, path } = await open()
  const client = pipe(path)
  client.type("watch('Orders')\n")
  await waitFor(() => expect(client.shown()).toMatch(/^Orders at revision \d+: no instances\n$/))
  registry.register({ name: 'Orders', version: '1.2.0' })
  await waitFor(() => expect(client.shown()).toMatch(/: no instances\n.*: 1\.2\.0 on billing-1\n$/))
  client.type(".stop\n'stopped'\n")
  await waitFor(() => expect(client.shown()).toMatch(/'stopped'\n$/))
  registry.register({ name: 'Orders', version: '1.3.0' })
  client.type("registry.lookup('Orders').service.version\n")
  await waitFor(() => expect(client.shown()).toMatch(/'stopped'\n'1\.3\.0'\n$/))
})

test.each(['input', 'console'] as const)('when the %s ends, the session and its watch end', async (what) => {
  const { registry, console, path } = await open()
  const end = vi.fn()
  vi.spyOn(registry, 'watch').mockReturnValue({ subscribe: () => end } as unknown as ServiceWatch)
  const client = pipe(path)
  client.type("watch('Orders')\n1\n")
  await waitFor(() => expect(client.shown()).toBe('1\n'))
  expect(end).not.toHaveBeenCalled()
  if (what === 'input') client.endInput()
  else await console.close()
  await client.end
  expect(end).toHaveBeenCalledTimes(1)
})

test('a watch on the last line still prints the current state', async () => {
  const { path } = await open()
  expect(await runLines(path, "watch('Orders')")).toMatch(/^Orders at revision \d+: no instances\n$/)
})

test('when the registry closes, sessions end with the reason', async () => {
  const { registry, path } = await open()
  const client = pipe(path)
  client.type('1 + 1\n')
  await waitFor(() => expect(client.shown()).toBe('2\n'))
  await registry.close()
  expect(await client.end).toEqual({ by: 'console', text: 'the registry has closed' })
})

test('when the console closes, sessions end and the registry stays open', async () => {
  const { registry, console, path } = await open()
  const client = pipe(path)
  client.type('1 + 1\n')
  await waitFor(() => expect(client.shown()).toBe('2\n'))
  await Promise.all([console.close(), console.close()])
  expect(await client.end).toEqual({ by: 'console', text: 'the console has closed' })
  expect(registry.closed).toBe(false)
  await expect(pipe(path).end).rejects.toMatchObject({ code: 'ROLLCALL_CONSOLE_ABSENT' })
})

test('neither the console nor a session keeps the process alive', async () => {
  const pipes = (): number =>
    process.getActiveResourcesInfo().filter((name) => name.startsWith('Pipe')).length
  const before = pipes()
  const { path } = await open()
  expect(pipes()).toBe(before)
  const client = pipe(path)
  client.type('1 + 1\n')
  await waitFor(() => expect(client.shown()).toBe('2\n'))
  expect(pipes()).toBe(before + 1) // The pipe of the client.
})

/** Connects a client that runs these lines but reads no output. */
function connectWithoutReading(path: string, text: string): Socket {
  const socket = connect(path).pause()
  socket.write(encodeMessage({ kind: 'hello', terminal: false, colours: false, columns: 80, rows: 24 }))
  socket.write(encodeMessage({ kind: 'input', text }))
  return socket
}

test('a client that reads gets an output of any length, also one that was sent as one long line', async () => {
  const { path } = await open()
  const client = pipe(path)
  client.type("console.log('")
  for (let part = 0; part < 20; part++) client.type('x'.repeat(1024 * 1024))
  client.type("')\n")
  client.endInput()
  await client.end
  expect(client.shown().length).toBe(20 * 1024 * 1024 + 1)
  expect(await runLines(path, `${'\n'.repeat(50_000)}1 + 1\n`)).toBe('2\n')
})

test('piped lines do not run after the client has gone', async () => {
  const { registry, path } = await open()
  const end = vi.fn()
  vi.spyOn(registry, 'watch').mockReturnValue({ subscribe: () => end } as unknown as ServiceWatch)
  const text =
    "watch('X')\nawait new Promise((done) => registry.once('degraded', done))\nregistry.register({ name: 'Late', version: '1.0.0' })\n"
  const socket = connectWithoutReading(path, text)
  await waitFor(() => expect(registry.listenerCount('degraded')).toBe(1))
  const closed = vi.spyOn(registry, 'register')
  socket.destroy()
  // The watch ends when the console notices the end of the connection.
  await waitFor(() => expect(end).toHaveBeenCalled())
  registry.freeze()
  await new Promise((resolve) => setTimeout(resolve, 200))
  expect(closed).not.toHaveBeenCalled()
})

test('a client with too much unread output is disconnected', async () => {
  const { registry, path } = await open()
  const end = vi.fn()
  vi.spyOn(registry, 'watch').mockReturnValue({ subscribe: () => end } as unknown as ServiceWatch)
  const socket = connectWithoutReading(path, "watch('X')\nconsole.log('x'.repeat(17 * 1024 * 1024))\n")
  await waitFor(() => expect(end).toHaveBeenCalledTimes(1))
  socket.destroy()
})

test('a client that does not read cannot keep a closing session open', async () => {
  const { registry, console, path } = await open()
  const watch = vi.spyOn(registry, 'watch')
  const socket = connectWithoutReading(path, "console.log('x'.repeat(5 * 1024 * 1024))\nwatch('X')\n")
  await waitFor(() => expect(watch).toHaveBeenCalled())
  await console.close()
  let last = ''
  for await (const chunk of socket) last = String(chunk)
  expect(last).not.toContain('bye')
})

test('a terminal is in raw mode only during the session', async () => {
  const { console, path } = await open()
  const setRawMode = vi.fn()
  const input = Object.assign(new PassThrough(), { isTTY: true, setRawMode })
  const output = Object.assign(new PassThrough(), { isTTY: true })
  const end = attach(path, { input, output })
  await waitFor(() => expect(String(output.read())).toContain('billing-1> '))
  expect(setRawMode.mock.calls).toEqual([[true]])
  await console.close()
  await end
  expect(setRawMode.mock.calls).toEqual([[true], [false]])
  await waitFor(() => expect(String(output.read())).toContain('\x1b[?2004l'))
  expect(input.listenerCount('data') + output.listenerCount('resize')).toBe(0)
})

test('a client with another protocol gets a message and is disconnected', async () => {
  const { path } = await open()
  const socket = connect(path)
  socket.write('GET / HTTP/1.1\r\n\r\n')
  let received = ''
  for await (const chunk of socket) received += String(chunk)
  expect(JSON.parse(received)).toEqual({
    kind: 'bye',
    by: 'console',
    text: 'the client speaks another protocol',
  })
})
