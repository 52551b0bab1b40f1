import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { expect, test } from 'vitest'
import { openConsole } from '../../../src/console/server/console.ts'
import { makeFolder, startRegistry, terminal } from '../fixtures.ts'

async function open(options?: { isOutputTTY: boolean }) {
  const registry = await startRegistry()
  const { path } = await openConsole(registry, { path: join(await makeFolder(), 'c.sock'), maxBlockMs: 500 })
  return { registry, ...terminal(path, options) }
}

const pasted = (text: string) => `\x1b[200~${text}\x1b[201~`
const BRANCHES = 'if (true) {\r\tconsole.log(300 * 3)\r}\r\r// otherwise\relse {\r\tregistry.freeze()\r}\r'

test.each([
  ['a paste', [pasted(BRANCHES)]],
  ['a paste without its last line break', [pasted(BRANCHES.trim()), '\r']],
  ['a paste that arrives key by key', ['\x1b[200~', ...`${BRANCHES}\x1b[201~`.split('')]],
  ['a paste that the terminal does not mark', [BRANCHES]],
  [
    'a pasted chain',
    [pasted('const all = [900, 1]\r.filter((n) => n > 1)\rif (all[1]) registry.freeze()\rall[0]*1\r')],
  ],
])('%s is one input', async (_, chunks) => {
  const { registry, enter, type, shown } = await open()
  for (const chunk of chunks) {
    type(chunk)
    await new Promise((resolve) => setTimeout(resolve, 1))
  }
  await enter('600 * 7\r', '4200')
  expect(stripVTControlCharacters(shown())).toMatch(/^900$/m)
  expect([registry.frozen, /Error|Invalid/.test(shown())]).toEqual([false, false])
})

test('the terminal is asked to mark pastes, and an error ends the rest of one', async () => {
  const { registry, enter, shown } = await open()
  await enter(pasted('servces()\rregistry.freeze()\r'), 'ReferenceError')
  await enter('600 * 7\r', '4200')
  expect([registry.frozen, shown().startsWith('\x1b[?2004h')]).toEqual([false, true])
})

test.each([
  ['const a = 1\r[a, 2].length\r', ['2']],
  ['const a = 1\r(await 5)\r`${a}`\r{ a, b: 2 }\r', ['5', "'1'", '{ a: 1, b: 2 }']],
  ['20 + 1\r_ * 2\rconst a = 1\r', ['21', '42']],
  ['[7]\r  [0]\r', ['7']],
  ['late()\rfunction late() { return 1 }\r', ['1']],
  ['const a = Promise.reject(1)\rawait a.catch(String)\r', ["'1'"]],
  ['1\r2 +* 3\r[\r', ['1', "SyntaxError: Unexpected token '*'"]],
  ['1\rthrow 2\r3\r', ['1', 'Uncaught 2']],
])('the paste %j shows %j, and then the normal prompt', async (text, results) => {
  const { enter } = await open()
  const shown = stripVTControlCharacters(await enter(`${pasted(text)}600 * 7\r`, '4200'))
  const lines = shown.split(/\r*\n/).filter((line) => !/^(?:billing-1>|\.\.\.|\|) /.test(line))
  expect(lines).toEqual([...results, '4200'])
  expect(shown).toMatch(/^billing-1> 600/m)
})

test.each([
  ["services('billing-1')", 'No service has this name'],
  ['help(), 1', 'Tables are plain data'],
  ["pull({ kind: 'out-of-service', service: 'Typo', scope: 'node', reason: 'so', forMs: 60_000 })", 'Typo'],
  ["watch('Mail'), await new Promise((done) => setImmediate(done, 1))", 'Mail at revision'],
  ['await new Promise((done) => setImmediate(() => { setImmediate(done, 1); null.x }))', 'TypeError'],
  ['null.x', 'TypeError'],
])('the prompt returns only after all output of %s', async (line, output) => {
  const { registry, enter } = await open()
  registry.register({ name: 'Mail', version: '1.0.0' })
  await enter(line, line)
  const shown = stripVTControlCharacters(await enter('\r600 * 7\r', '4200'))
  const [beforePrompt, ...afterPrompts] = shown.split('billing-1> ')
  expect(beforePrompt).toContain(output)
  expect(afterPrompts[0]).toMatch(/^600 \* 7/)
})

test('Ctrl-C drops the rest of a paste', async () => {
  const { registry, enter } = await open()
  await enter(pasted("300 * 3\rawait registry.waitFor('Mail')\rregistry.freeze()\r"), '900')
  await enter('\x03', 'Interrupted')
  await enter("void registry.register({ name: 'Mail', version: '1.0.0' })\r600 * 7\r", '4200')
  expect(registry.frozen).toBe(false)
})

test('an else that comes too late drops its branch', async () => {
  const { registry, enter } = await open()
  await enter('if (true) 300 * 3\r', '900')
  await enter('else {\rregistry.freeze()\r}\r', 'SyntaxError')
  await enter('600 * 7\r', '4200')
  expect(registry.frozen).toBe(false)
})

test('Ctrl-C works in a paste whose end is lost', async () => {
  const { enter } = await open()
  await enter('\x1b[200~1 +\x03600 * 7\r', '4200')
})

test.each([
  'const found = lookpu()',
  'let found = lookpu()',
  'const other = 1, { found } = lookpu()',
  'const found = 1, other = lookpu()',
  'lookpu(); const found = 1',
  'const found = await lookpu()',
  'class found extends lookpu() {}',
  "const found = await registry.waitFor('Mail')\r\x03lookpu()",
])('after %j, the name can be declared and assigned', async (line) => {
  for (const again of [
    'const found = 600',
    'let found = 600',
    'const found = await 600',
    'found = 600',
    'const found = 1\rfound = 600',
  ]) {
    const { enter } = await open()
    await enter(`${line}\r`, 'ReferenceError')
    await enter(`${again}\rfound * 7\r`, '4200')
  }
})

test.each([
  '[1].map((x) => x.a.§b)',
  'const a = String(process.pid), b = a.c.§d',
  'let n = await 1; for (const each of [n]) String(each.a.§b)',
  'function f() { for (;;) null.§x }; await f()',
  'await 1\nconst a = 1\n\nfunction check() {\n  throw §new Error()\n}\ncheck()',
  "const name = ''; process.§chdir(name)",
])('the stack of %j names the place of the mark', async (marked) => {
  const { enter } = await open()
  const before = marked.slice(0, marked.indexOf('§')).split('\n')
  await enter(pasted(`${marked.replace('§', '')}\r`), /Error:|ENOENT/)
  const shown = await enter('console.log(_error.stack, 600 * 7)\r', '4200')
  expect(/\bconsole:(\d+:\d+)/.exec(shown)?.[1]).toBe(`${before.length}:${before.at(-1)!.length + 1}`)
})

test('a stack names the line of a loaded file', async () => {
  const file = join(await makeFolder(), 'a.js')
  await writeFile(file, 'await 1\nconst a = 1\n\nfunction check() {\nnull.x\n}\ncheck()\n')
  const { enter } = await open()
  await enter(`.load ${file}\r`, 'TypeError')
  await enter('/:(\\d+):/.exec(_error.stack)[1] * 100\r', '500')
})

test.each([
  'console.log(registry.serv',
  'Object.keys(process.ver',
  '[missing.a',
  'services().map((s) => s.name).len',
])('Tab after %s prints no error, and keeps _error', async (line) => {
  const { enter } = await open()
  await enter('throw new Error(600 * 7)\r', 'Error: 4200')
  await enter(line, line.slice(-1))
  const shown = await enter('\t', '')
  expect(shown + (await enter('\x15_error.message * 2\r', '8400'))).not.toMatch('Error')
})

test('input from a terminal is no script, even if the output is a pipe', async () => {
  const { enter, shown, endInput, end } = await open({ isOutputTTY: false })
  await enter('servces()\n', 'ReferenceError')
  await enter('while (true);\n', 'blocked')
  await enter('600 * 7\n', '4200')
  endInput()
  expect([await end, shown().includes('\x1b')]).toEqual([{ by: 'user', text: '' }, false])
})

test('a result that is too large for a terminal is cut, with a note', async () => {
  const { enter } = await open()
  await enter("Array(100).fill(Array(100).fill('x'.repeat(1000)))\r", /\[Array\][^]*\(Cut, /)
})
