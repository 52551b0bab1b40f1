import { writeFileSync } from 'node:fs'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { TOKEN_SYNTAX } from '../../src/http/options.ts'
import { readLines } from '../../src/settings/key-lines.ts'
import { readSecretFile, readSecretVariable } from '../../src/settings/secrets.ts'
import { readTokenFile } from '../../src/settings/tokens.ts'
import { fileWith, SAVED_FORMS } from './files.ts'

const keys = fc
  .tuple(fc.uint8Array({ minLength: 16, maxLength: 33 }), fc.constantFrom('hex', 'base64'))
  .map(([bytes, encoding]) => Buffer.from(bytes).toString(encoding))

const SIGNS = ['#', '# ', '##', '//', '/*', ';', '--', 'REM ', '#ROLLCALL_SECRET=']
const SETTINGS = ['ROLLCALL_JOIN=', 'ROLLCALL_SECRET_FILE=', 'export DB_URL=', 'http_proxy = ', 'LOG_LEVEL: ']
const otherLines = fc
  .array(
    fc.tuple(
      fc.constantFrom(...SIGNS, ...SETTINGS),
      fc.oneof(keys, fc.string(), fc.constant('k8s-eu1-production')),
      fc.constantFrom('\n', '\r\n', '\r'),
    ),
    { maxLength: 3 },
  )
  .map((lines) => lines.flat().join(''))

test('nothing but a key line is accepted, and no warning repeats a line', () => {
  const path = fileWith('')
  const forms = fc.constantFrom(...SAVED_FORMS)
  const property = fc.property(otherLines, keys, otherLines, forms, (above, key, below, [, save]) => {
    const text = `${above}${key.startsWith('//') ? `"${key}"` : key}\n${below}`
    writeFileSync(path, save(text))
    const warn = (message: string) => expect(message.replace(path, '')).not.toMatch(/\S{16}/)
    for (const options of [readSecretFile(path, warn, warn), readSecretVariable('NAME', text, warn)]) {
      expect(options.secret).toBe(key)
      for (const fallback of options.fallbackSecret ?? [])
        expect(fallback.replaceAll('\0', '')).toContain(key)
    }
    expect(readTokenFile(path, TOKEN_SYNTAX)).toBe(key)
  })
  fc.assert(property, { seed: 1, numRuns: 500 })
})

test.each([
  ['dGhpc2lzYWtleTE= # new', 'key'],
  ['YWI=', 'key'],
  ['YWI= # new', 'ambiguous'],
  ['DEBUG=', 'setting'],
])('only its length tells Base64 from an empty variable: %j is %s', (line, kind) => {
  expect(readLines([line], /^ROLLCALL_SECRET$/)).toMatchObject([{ kind }])
})

test.each([
  ['/*\nROLLCALL_SECRET=changemechangeme\n*/', /^[\da-f]{64}$/],
  ['<!--\nROLLCALL_SECRET=changemechangeme\n-->\nthe-key-of-this-cluster', /^the-key-of-this-cluster$/],
  ['/*\nthe-old-key-of-this-cluster\n*/', /^the-old-key-of-this-cluster$/],
  ['ROLLCALL_SECRET= #changemechangeme', /^#changemechangeme$/],
])('the file %j gives a warning and the secret %s', (text, secret) => {
  const warnings: string[] = []
  const options = readSecretFile(fileWith(text), (message) => void warnings.push(message))
  expect(options.secret).toMatch(secret)
  expect(warnings.join()).toMatch('comment')
})

test.each([
  ['/*\nthe-old-token\n*/', /^the-old-token$/],
  ['/*\nROLLCALL_TOKEN=changeme\n*/', /^[\da-f]{64}$/],
])('the token file %j gives a warning and the token %s', (text, token) => {
  const warnings: string[] = []
  expect(readTokenFile(fileWith(text), TOKEN_SYNTAX, (message) => void warnings.push(message))).toMatch(token)
  expect(warnings).toHaveLength(1)
})
