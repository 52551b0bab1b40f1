import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { openConsole } from '../../../src/console/server/console.ts'
import { waitFor } from '../../support/wait-for.ts'
import { makeFolder, pipe, runLines, startRegistry } from '../fixtures.ts'
import { spawnCommand, startConsoleProcess } from '../processes.ts'

const open = async () =>
  (await openConsole(await startRegistry(), { path: join(await makeFolder(), 'c.sock') })).path

test.each([
  ['const few = [1, 2]\n\n// why\n.filter((n) => n > 1)\nfew', '[ 2 ]'],
  ['const n = true\r\n? 1\r\n: 2\r\nn\r\n+ 4', '5'],
  ['if (false) 1\nelse 2', '2'],
  ['try { null.x }\ncatch { 3 }\nfinally {}', '3'],
  ['let n = 0\ndo n++\nwhile (n < 3)', '2'],
  ['services(\n).length', '0'],
  ['1\n[2].length\n(3)\n-4\n.5', '1\n1\n3\n-4\n0.5'],
  ['[7]\n  [0]', '7'],
  ["1\n/ b/.test(' b')", '1\ntrue'],
  ['8\n/ 2 // half', '4'],
  ['Buffer.alloc(60)', `<Buffer${' 00'.repeat(60)}>`],
  ['console.log(Buffer.alloc(60))', `<Buffer${' 00'.repeat(60)}>`],
  ['{ a: 1,\nb: 2 }\n_.b', '{ a: 1, b: 2 }\n2'],
  ['`a\n.exit\n`.length', '8'],
  ["'a\\\nb'", "'ab'"],
  ['#!/bin/rollcall\n/* a\nb */ 1 // c\n// d', '1'],
  ['late()\nfunction late() { return 1 }\n', '1'],
  ['1\n.exit\n2', '1'],
  ['.editor\n1', '1'],
  ['const { a, b: [c = 2], ...d } = await { a: 1, b: [] }\na + c', '3'],
  ['if (await 1) { var a = 2; function b() {} }\na + b.name', "'2b'"],
  ['for (var n of [1, 2]) await n\nn', '2'],
  ['for (let n = 0; n < 2; n++) await n\ntypeof n', "'undefined'"],
  ['await null; class A {}; function b() {}\nA.name + b.name', "'Ab'"],
  ['Promise.resolve().then(() => console.log(2)), 0\nconsole.log(1)', '0\n2\n1'],
  ['let r\nPromise.resolve(3).then((v) => { r = v }); 0\nr', '0\n3'],
  ["const a = Promise.reject(1)\nconsole.log('on')\nawait undefined\nawait a.catch(String)", "on\n'1'"],
  ['const all = []\nall.push(Promise.reject(1))\n2\n(await Promise.allSettled(all)).length', '1\n2\n1'],
  ['let a\nfunction start() { a = Promise.reject(1) }\nstart()\nvoid a.catch(console.log)', '1'],
  [
    'const a = Promise.reject(1)\nvoid end()\nasync function end() { console.log(await a.catch(String)) }',
    '1',
  ],
  ['const end = (a) => a.catch(console.log)\nconst a = Promise.reject(1)\nvoid end(a)', '1'],
  ['const get = () => cfg.port\nconst cfg = { port: 1 }, port = get()\nport', '1'],
  ['function a() { return b() }; function b() { return 1 }; await 0\nfunction b() { return 2 }\na()', '0\n2'],
  ['function f() { return 1 }; await 0; f = () => 2; 0\nf()', '0\n2'],
  ['1; let a = 2\n3; const b = 4\n5; class C {}', '1\n3\n5'],
  ["import('node:os') instanceof Promise", 'true'],
  ["console.log('%j', Buffer.alloc(60))", JSON.stringify(Buffer.alloc(60))],
  ["console.log('%s', Buffer.alloc(60, 'a'))", 'a'.repeat(60)],
  ["({ [util.inspect.custom]: (_, { stylize }) => stylize(5, 'number') })", '5'],
  ['const a = Promise.reject(1)\nconst b = [a]\n;(await Promise.allSettled(b))[0].status\n', "'rejected'"],
  ['await undefined\nconst a = Promise.reject(1)\ntry { await a } catch (n) { console.log(n) }', '1'],
  ["new Error('a value')\n1", 'Error: a value\n1'],
])('the script %j prints %j', async (script, shown) => {
  expect(await runLines(await open(), script)).toBe(`${shown}\n`)
})

test.each([
  'throw null',
  'await Promise.reject()',
  '.filter(Boolean)',
  'return 1',
  "JSON.parse('{')",
  'void Promise.reject(new Error())',
  'void Promise.reject(new Error())\n.exit',
  'const a = Promise.reject(new Error())\n.exit\nawait a',
  'const check = async () => { throw new Error() }\ncheck()\nawait registry.freeze()',
  'process.nextTick(() => null.x)',
  'void Promise.reject(new Error())\nawait new Promise(setImmediate)',
  'await new Promise(() => setTimeout(() => null.x))',
  'registry.subscribe(() => null.x)',
  'registry.subscribe(registry.freeze)',
])('a script stops at %s, and exits with 1', async (line) => {
  const { path } = await startConsoleProcess()
  const run = spawnCommand(['console', path])
  run.child.stdin?.end(`${line}\nregistry.freeze()\n`)
  expect(await run.code).toBe(1)
  expect(run.out()).toMatch(/Error|Uncaught/)
  expect(await runLines(path, 'registry.frozen')).toBe('false\n')
})

test.each(['.stop', '.exit', '.stop\nawait 0'])('a watch prints before %j', async (end) => {
  const script = `watch('Mail')\nconst mail = registry.register({ name: 'Mail', version: '1.0.0' })\n${end}`
  expect(await runLines(await open(), script)).toMatch(/no instances\n.*1\.0\.0 on billing-1/)
})

test('a long script that holds a promise lets the process run', async () => {
  const work = 'for (const end = Date.now() + 100; Date.now() < end; );\n'.repeat(12)
  const script = `let hasRun = false\nconst held = new Promise(setImmediate)\nvoid setImmediate(() => (hasRun = true))\n${work}hasRun\nvoid (await held)`
  expect(await runLines(await open(), script)).toBe('true\n')
})

test('a constant whose name is taken does not compute its value', async () => {
  const shown = await runLines(await open(), 'var a = 1\nconst a = console.log(2)')
  expect(shown).toBe("SyntaxError: Identifier 'a' has already been declared\n")
})

test('a small value is whole, also if it is deep', async () => {
  const script = "let tree = 'leaf'; for (let n = 0; n < 30; n++) tree = { children: [tree] }"
  expect(await runLines(await open(), script)).toMatch(/'leaf'[^(]*$/)
})

test('a continuation that comes after its statement has run stops the script', async () => {
  const client = pipe(await open())
  client.type('[1]\n')
  await waitFor(() => expect(client.shown()).toBe('[ 1 ]\n'))
  client.type('.filter(Boolean)\n2\n')
  expect(await client.end).toMatchObject({ failed: true })
})

test('long and deep values are whole', async () => {
  const script =
    "const all = [...Array(200).keys(), [[[['x'.repeat(20000) + 'END']]]]]\nall\nconsole.log(all)"
  expect((await runLines(await open(), script)).match(/END/g)).toHaveLength(2)
})

test('a rejection that the script never handles fails it', async () => {
  const client = pipe((await startConsoleProcess()).path)
  client.type("const lost = Promise.reject(new Error('lost'))\n")
  client.endInput()
  expect([await client.end, client.shown()]).toMatchObject([{ failed: true }, 'Error: lost\n'])
})

test('a writer that never pauses gets results', async () => {
  const client = pipe(await open())
  const writer = setInterval(() => client.type('1\n'), 1)
  await waitFor(() => expect(client.shown()).toMatch('1')).finally(() => clearInterval(writer))
})

test.each([
  [
    'refer to each other',
    'const all = Array.from({ length: 30 }, () => ({})); for (const each of all) each.all = [...all]; 0',
  ],
  [
    'are in a promise',
    'let all = [1]; for (let n = 0; n < 15; n++) all = [all, all, all, all]; all = Promise.resolve(all); 0',
  ],
  ['are deep', 'let all = {}; for (let n = 0; n < 500; n++) all = { all }; 0'],
  ['are deep lists', 'let all = []; for (let n = 0; n < 500; n++) all = [all]; 0'],
  ['are many', "const all = Array(1e6).fill({ name: 'one' })"],
  ['are long', "const all = 'x'.repeat(1e7)"],
  [
    'print slowly',
    'const all = Array(300).fill({ [util.inspect.custom]() { for (const end = Date.now() + 5; Date.now() < end; ); return 1 } })',
  ],
])('values that %s are cut, with a note', async (_, setUp) => {
  const shown = await runLines(await open(), `${setUp}\nall\nconsole.log({ all })`)
  expect(shown.match(/^\(Cut, /gm)).toHaveLength(2)
  expect(shown.length).toBeLessThan(100_000)
})

test('the data of the node is whole, however much it is', async () => {
  const registry = await startRegistry()
  const metadata = { text: 'x'.repeat(2000) }
  for (let n = 0; n < 2500; n++) registry.register({ name: `S${n}`, version: '1.0.0', metadata })
  const { path } = await openConsole(registry, { path: join(await makeFolder(), 'c.sock') })
  for (const line of [
    "tracker.list('$service')",
    'JSON.stringify(services())',
    'console.log(services().map((s) => ({ ...s })))',
  ])
    expect((await runLines(path, line)).split(metadata.text)).toHaveLength(2501)
})

test('a script can load a file and import a module', async () => {
  const file = join(await makeFolder(), 'a.js')
  await writeFile(file, "const { sep } = await import('node:path')")
  const server = await startConsoleProcess()
  expect(await runLines(server.path, `.load ${file}\nsep`)).toBe("'/'\n")
  const relative = "(await import('./package.json', { with: { type: 'json' } })).default.name"
  expect(server.errors()).toBe('')
  expect(await runLines(server.path, relative)).toBe("'rollcall'\n")
})
