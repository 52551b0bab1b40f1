import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { readJsonFile } from '../../../src/node/settings/json-file.ts'
import { fileWith, SAVED_FORMS } from './files.ts'

const CONFIG = { zone: 'Zürich\u00A01 – Süd', name: 'say "Infinity"', join: ['a:1'], stateFile: 'C:\\state' }
const TEXT = JSON.stringify(CONFIG, null, 2)

function read(content: string | Uint8Array): [unknown, ...string[]] {
  const warnings: string[] = []
  return [readJsonFile(fileWith(content), (message) => warnings.push(message)), ...warnings]
}

test.each(SAVED_FORMS)('JSON can be saved %s', (_, save) => {
  expect(read(save(TEXT))).toEqual([CONFIG])
})

test.each([
  ['Windows-1252', Buffer.from(TEXT, 'latin1'), 2],
  ['UTF-16 without a mark', Buffer.from(TEXT, 'utf16le'), 1],
])('%s is refused with its line', (_, content, line) => {
  expect(() => read(content)).toThrow(`line ${line}, is not UTF-8 text. Save the file as UTF-8`)
})

test.each(['Infinity', '"Infinity"', '1e999'])('a limit can be %s', (text) => {
  const limits = ['requestsPerSecond', 'maxStreamsPerAddress', 'outlierErrors']
  for (const name of limits)
    expect(read(`{"${name}":${text},"name":"Infinity"}`)).toEqual([{ [name]: Infinity, name: 'Infinity' }])
})

test('names get composed accents, and secrets, paths and metadata stay as written', () => {
  const config = (name: string, other: string) => ({
    name,
    zone: name,
    secret: other,
    stateFile: other,
    proxy: {
      routes: [
        { service: name, node: name, function: name, capability: name, metadata: { name: other } },
        { service: { name } },
      ],
    },
  })
  const decomposed = 'Zürich'.normalize('NFD')
  expect(read(JSON.stringify(config(decomposed, decomposed)))).toEqual([config('Zürich', decomposed)])
})

test('a whole number can be a text', () => {
  expect(read('{ "port": "8080", "heartbeatMs": "1.000", "zone": "1" }')).toEqual([
    { port: 8080, heartbeatMs: '1.000', zone: '1' },
  ])
})

test('a name that an object has twice gives a warning', () => {
  expect(read('[{ "join": "a:1",\n"join": "b:2" }, { "join": "c:3" }]')).toEqual([
    [{ join: 'b:2' }, { join: 'c:3' }],
    expect.stringContaining('line 2, has "join" again'),
  ])
})

test.each([
  ['"secret": hunter2hunter2', 3, 'column 11'],
  ['"secret": "hunter2" "zone": "a"', 3, 'column 21'],
  [`"secret": 'hunter2'`, 3, 'straight double quotes'],
  ['"secret": “hunter2”', 3, 'straight double quotes'],
  ['"secret": "hunter2" // ours', 3, 'no comments'],
  ['"secret": "hunter2", "page": False', 3, 'column 30'],
  ['```', 3, 'column 1'],
  ['"secret": "hunter2",', 4, 'no comma after the last item'],
  [String.raw`"secret": "hunter2", "stateFile": "C:\data"`, 3, '\\\\ for each \\'],
  ['"secret": "hunter2\t"', 3, 'has a tab'],
  ['"secret": "hunter2,\n"zone": "a"', 3, 'last quote'],
])('%j is refused with the line and the cause, and without the text', (fault, line, cause) => {
  const path = fileWith(`{\r\n"name": "a",\r\n${fault}\r\n}`)
  let error: unknown
  try {
    readJsonFile(path, expect.unreachable)
  } catch (caught) {
    error = caught
  }
  expect(error).toMatchObject({ code: 'ROLLCALL_CONFIG_FILE' })
  expect(String(error)).toContain(`The file "${path}", line ${line}, must contain valid JSON`)
  expect(String(error)).toContain(cause)
  expect(inspect(error)).not.toContain('hunter')
})

test('only options become numbers, and the data of the user stays as written', () => {
  const data = { maxApi: '3', port: '80', retry: { delayMs: 'Infinity' } }
  const route = (value: unknown) => ({
    timeoutMs: value,
    keySegment: value,
    keyQuery: '3',
    retry: { limit: value },
    metadata: data,
  })
  const config = (value: unknown) => ({
    flapLimit: value,
    http: { port: value },
    proxy: { routes: [route(value)] },
    docker: { leaseMs: value, env: data },
  })
  expect(read(JSON.stringify([route('3')]))).toEqual([[route(3)]])
  expect(read(JSON.stringify(config('3')))).toEqual([config(3)])
})

test.each(['ab', '\\n'])('a file of the largest size can be one text of %j', (pair) => {
  const text = `"${pair.repeat(2 ** 21 - 1)}"`
  expect(read(text)[0] === JSON.parse(text)).toBe(true)
  expect(() => read(`${text} `)).toThrow('at most 4 MiB')
})

test('brackets that are too deep for the stack are refused with that cause', () => {
  expect(() => read('['.repeat(50_000) + ']'.repeat(50_000))).toThrow('too many levels')
})
