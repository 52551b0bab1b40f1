import { writeFileSync } from 'node:fs'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { TOKEN_SYNTAX } from '../../../src/http/options.ts'
import { readSecretFile, readSecretVariable } from '../../../src/node/settings/secrets.ts'
import { readTokenFile } from '../../../src/node/settings/tokens.ts'
import { fileWith, SAVED_FORMS } from './files.ts'

const keys = fc
  .tuple(fc.uint8Array({ minLength: 16, maxLength: 33 }), fc.constantFrom('hex', 'base64'))
  .map(([bytes, encoding]) => Buffer.from(bytes).toString(encoding))

const SIGNS = ['#', '# ', '##', '#ROLLCALL_SECRET=']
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

test('nothing but a key line is accepted, and no warning repeats a line', async () => {
  const path = fileWith('')
  const forms = fc.constantFrom(...SAVED_FORMS)
  const property = fc.property(otherLines, keys, otherLines, forms, (above, key, below, [, save]) => {
    const text = `${above}${key.startsWith('//') ? `"${key}"` : key}\n${below}`
    writeFileSync(path, save(text))
    const warn = (message: string) => expect(message.replace(path, '')).not.toMatch(/\S{16}/)
    expect(readSecretFile(path, warn)).toEqual({ secret: key })
    expect(readSecretVariable('NAME', text, warn)).toEqual({ secret: key, fallbackSecret: [text] })
    expect(readTokenFile(path, TOKEN_SYNTAX)).toBe(key)
  })
  await fc.assert(property, { seed: 1, numRuns: 500 })
})

const KEY = 'dGhpcyBpcyB0aGUga2V5IQ=='
const UNCLEAR = 'may be a key, a comment or a setting'
const NO_KEY = 'has only comments or other settings'

test.each([
  [`// the hunter2 cluster\n${KEY}`, 1, UNCLEAR],
  [`${KEY}\n;hunter2`, 2, UNCLEAR],
  [`${KEY}\nREM hunter2`, 2, UNCLEAR],
  [`${KEY}\n//${KEY}`, 2, UNCLEAR],
  [`/*\nhunter2hunter2hunter2\n*/\n${KEY}`, 1, UNCLEAR],
  [`<!-- hunter2\n${KEY}\n-->`, 1, UNCLEAR],
  ['------------------------', 1, UNCLEAR],
  ['//ROLLCALL_SECRET=hunter2', 1, UNCLEAR],
  ['#the hunter2 cluster of the shop', 1, UNCLEAR],
  ['#hunter2hunter2hunter2\n#k8s-eu1-production', 2, UNCLEAR],
  ['DATABASEPASSWORD=', 1, UNCLEAR],
  ['\n# hunter2', 2, NO_KEY],
  ['#ROLLCALL_SECRET=hunter2hunter2hunter2', 1, NO_KEY],
  ['ROLLCALL_JOIN=hunter2.example:7400', 1, NO_KEY],
  [`# ours\n\u001B[K${KEY}`, 2, 'has an invisible character'],
  [`hunter2\u200B${KEY}`, 1, 'has an invisible character'],
  [Buffer.from(`${KEY}\n# hunter2 in Zürich`, 'latin1'), 2, 'is not UTF-8 text'],
  [Buffer.from(KEY, 'utf16le'), 1, 'is not UTF-8 text'],
])('the file %j is refused with its line', (content, line, fault) => {
  const path = fileWith(content)
  for (const read of [
    () => readSecretFile(path, expect.unreachable),
    () => readTokenFile(path, TOKEN_SYNTAX),
  ]) {
    expect(read).toThrow(`The file "${path}", line ${line}, ${fault}`)
    expect(read).toThrow(expect.objectContaining({ code: 'ROLLCALL_CONFIG_FILE' }))
    expect(read).not.toThrow(/hunter2|dGhp/)
  }
})
