import { join } from 'node:path'
import { start } from 'node:repl'
import { PassThrough } from 'node:stream'
import { expect, onTestFinished, test } from 'vitest'
import { openConsole } from '../../../src/console/server/console.ts'
import { waitFor } from '../../support/wait-for.ts'
import { makeFolder, startRegistry, terminal } from '../fixtures.ts'

/** Ordinary inputs, one on each line, and what the REPL of Node prints for them. */
const INPUTS = [
  ['1 + 1\n_ * 2', '2\n4'],
  ['{ a: 1, b: [2] }', '{ a: 1, b: [ 2 ] }'],
  ['({ a: { b: { c: { d: 1 } } } })', '{ a: { b: { c: [Object] } } }'],
  ["new Map([[1, new Set('a')]])", "Map(1) { 1 => Set(1) { 'a' } }"],
  ["console.log('%d items', 3, { a: 1 })", '3 items { a: 1 }'],
  ['const a = 1\na = 2\na', 'TypeError: Assignment to constant variable.\n1'],
  ['const a = 1\nconst a = console.log(2)', "SyntaxError: Identifier 'a' has already been declared"],
  ['let a = 1\nlet a = 2\na', "SyntaxError: Identifier 'a' has already been declared\n1"],
  ['const NaN = 1\n2', "SyntaxError: Identifier 'NaN' has already been declared\n2"],
  ['var a = 1\nvar a = 2\nglobalThis.a', '2'],
  ['const a = 1, b = a + 1; a + b\n"a" in globalThis', '3\nfalse'],
  ['const { a, b: [c = 2], ...d } = { a: 1, b: [], e: 3 };\n[a, c, d]', '[ 1, 2, { e: 3 } ]'],
  ['const n = 5\nconst { a = n, b = Math.abs(-n) } = {};\n[a, b, n]', '[ 5, 5, 5 ]'],
  ['const n = 5\nlet [a = n] = [];\n[a, n]', '[ 5, 5 ]'],
  ['let { a } = { a: 1 }, b\n[a, b]', '[ 1, undefined ]'],
  ['let n = 0, next = () => ++n\nnext(); n', '1'],
  ['const f = (n) => (n < 2 ? 1 : n * f(n - 1))\nf(5)\nf', '120\n[Function: f]'],
  ['function f() { return later }\nconst later = 3\nf()', '3'],
  ['f(); function f() { return 1 }', '1'],
  [
    'class A { #n = 1; static b = 2; get n() { return this.#n } }\nnew A().n + A.b\nA',
    '3\n[class A] { b: 2 }',
  ],
  ["'use strict'; const a = 1; (function () { return typeof this })()", "'undefined'"],
  ['function twice(n) {\n  return 2 * n\n}\ntwice(21)', '42'],
  ['`a\nb`', "'a\\nb'"],
  ['for (const n of [1, 2]) n * 2', '4'],
  ['let n = 0; do n++; while (n < 3)', '2'],
  ['a: for (const n of [1, 2]) for (;;) { console.log(n); continue a }', '1\n2'],
  ['for (let n = 0; n < 3; n++);', ''],
  ['if (false) for (;;); else 2', '2'],
  ['function* g() { for (let n = 0; ; ) n += yield n }\nconst i = g(); i.next(); i.next(5).value', '5'],
  ['[...(function* () { for (const n of [1]) { yield; yield* [n] } })()]', '[ undefined, 1 ]'],
  ['String(async (a) => { for (;;) 1/await import(a) })', "'async (a) => { for (;;) 1/await import(a) }'"],
  ['await Promise.all([1, Promise.resolve(2)])', '[ 1, 2 ]'],
  ['8/await 2 // half', '4'],
  ['const a = await 1; let b = 2; var c = 3\na + b + c', '6'],
  ['await 0; async function f() { return 1 }; class A {}\n(await f()) + A.name', "'1A'"],
  ['for await (const n of [1, Promise.resolve(2)]) console.log(n)', '1\n2'],
  ['for (var n = 0; n < 2; n++) var last = await n\n[n, last]', '[ 2, 1 ]'],
  ['try { await Promise.reject(1) } catch (n) { console.log(n) } finally { console.log(2) }', '1\n2'],
  [
    'await (async () => { let s = 0; for await (const n of [1, 2]) { if (n) s += await n; continue } return s })()',
    '3',
  ],
  ["await util.promisify(setTimeout)(1, 'late')", "'late'"],
  ["require('node:path').basename('/a/b')", "'b'"],
  ["/(b)/.test('abc')\nRegExp.$1", "true\n'b'"],
  ['null.x\n_error.name', "TypeError: Cannot read properties of null (reading 'x')\n'TypeError'"],
  ['const o = {}; o.f(o.a)', 'TypeError: o.f is not a function'],
  ["await Promise.reject(new RangeError('no'))", 'RangeError: no'],
  ['1 +* 2', "SyntaxError: Unexpected token '*'"],
  ['let 1', 'SyntaxError: Unexpected number'],
  ['[1, 2)', "SyntaxError: Unexpected token ')'"],
  ['return 1', 'SyntaxError: Illegal return statement'],
] as const

/** Without what Node prints around the message of an error. */
const essence = (shown: string) => shown.replaceAll(/^.*\n *\^+\n\n|^ {4}at .*\n|^Uncaught:?\s/gm, '').trim()

async function answerOfNode(lines: string) {
  const [input, output] = [new PassThrough(), new PassThrough()]
  let shown = ''
  output.on('data', (chunk) => (shown += String(chunk)))
  const repl = start({ input, output, prompt: '\0', ignoreUndefined: true })
  onTestFinished(() => repl.close())
  for (const line of lines.split('\n')) {
    const from = shown.length
    input.write(`${line}\n`)
    await waitFor(() => expect(shown.slice(from)).toMatch(/(?:\0|\.\.\. |\| )$/), { interval: 1 })
  }
  return shown.replaceAll('\0', '').replaceAll(/^(?:\.\.\. |\| )+/gm, '')
}

test.each(INPUTS)('%j prints %j, as in the REPL of Node', async (lines, expected) => {
  const { path } = await openConsole(await startRegistry(), { path: join(await makeFolder(), 'c.sock') })
  const shown = await terminal(path, { isOutputTTY: false }).enter(`${lines}\n600 * 7\n`, '4200')
  expect(essence(shown.replace('4200', ''))).toBe(expected)
  expect(essence(await answerOfNode(lines))).toBe(expected)
})
