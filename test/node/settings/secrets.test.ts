import { createHash } from 'node:crypto'
import { inspect } from 'node:util'
import { describe, expect, test } from 'vitest'
import { readSecretFile, readSecretVariable, type SecretOptions } from '../../../src/node/settings/secrets.ts'
import { fileWith, SAVED_FORMS } from './files.ts'

const KEY = '9f86d081884c7d659a2feaa0c55ad015'
const NEXT = '60303ae22b998861bce3b28f33eec1be'
const COMMENT = '# rollcall cluster secret'
const DOUBT: unknown = expect.stringContaining('counts as the key, but looks like a comment or a setting')

function read(content: string | Uint8Array): SecretOptions & { readonly warnings: string[] } {
  const warnings: string[] = []
  return { ...readSecretFile(fileWith(content), (message) => warnings.push(message)), warnings }
}

describe('a secret file gives the clean secret', () => {
  test.each(SAVED_FORMS)('saved %s', (_, save) => {
    expect(read(save(KEY))).toMatchObject({ secret: KEY, warnings: [] })
    expect(read(save(`#${KEY}`))).toMatchObject({ secret: `#${KEY}`, warnings: [DOUBT] })
    expect(read(save(`${COMMENT}\n${KEY}\n${NEXT}`))).toEqual({ secret: [KEY, NEXT], warnings: [] })
  })

  test.each([
    `"${KEY}"`,
    `'${KEY}' `,
    `“${KEY}”`,
    `\uFEFF${KEY}`,
    `${KEY} `,
    `\x1b[1;32m${KEY}\x1b[0m`,
    `${KEY} # production`,
    `"${KEY}"  # production`,
    `ROLLCALL_SECRET=${KEY}`,
    `export ROLLCALL_SECRET="${KEY}"`,
  ])('%j', (line) => {
    expect(read(`${line}\n`)).toEqual({ secret: KEY, warnings: [] })
  })

  test.each([
    COMMENT,
    `  ${COMMENT}`,
    `\uFEFF${COMMENT}`,
    '#rollcall cluster secret',
    '########################',
    `#ROLLCALL_SECRET=${NEXT}`,
    'LOG_LEVEL=debug',
    'DEBUG=',
    'ROLLCALL_JOIN=seeds.example:7400',
    `\x1b[32m${COMMENT}\x1b[0m`,
    `# ${NEXT}`,
    '#old',
    ' '.repeat(20),
  ])('and never the line %j', (line) => {
    expect(read(`${line}\n${KEY}\n`)).toEqual({ secret: KEY, warnings: [] })
  })

  test.each(['correct horse # battery staple', `${KEY}"`, `${KEY}#1`, `${KEY},${NEXT}`])(
    '%j stays whole',
    (secret) => expect(read(`${secret}\n`)).toEqual({ secret, warnings: [] }),
  )
})

test.each([
  [`${COMMENT}\n#${KEY}`, `#${KEY}`, ['2, counts as the key']],
  [`aB=${KEY}`, `aB=${KEY}`, ['1, counts as the key']],
  [`//${KEY}`, `//${KEY}`, ['1, counts as the key']],
  [`"#${KEY}"\n"aB=${KEY}"\n"//${KEY}"`, [`#${KEY}`, `aB=${KEY}`, `//${KEY}`], []],
  [`ROLLCALL_SECRET=#${KEY}`, `#${KEY}`, []],
  [`"${COMMENT}"`, COMMENT, []],
  [`#${NEXT}\n${KEY}`, KEY, ['1, counts as a comment']],
  [`${KEY}\naB=${NEXT}`, KEY, ['2, counts as a comment or a setting']],
])('a secret can begin like a comment or a setting: %j', (content, secret, warnings) => {
  expect(read(content)).toEqual({
    secret,
    warnings: warnings.map((text) => expect.stringContaining(`line ${text}`) as unknown),
  })
})

test.each([
  ['\uFEFF \r\n', 'must not be empty'],
  [`${COMMENT}\n`, 'has only comments'],
  [`${KEY}\n\nhunter2\n`, 'line 3, has a secret that is too short: it must have at least 16 bytes, not 7'],
  ['ROLLCALL_SECRET=\n', 'line 1, has a secret that is too short'],
  ['"hunter2-hunter2"', 'line 1, has a secret that is too short'],
  ['ROLLCALL_SECRET= #hunter2-hunter2-hunter2', 'line 1, may be a key, a comment or a setting'],
  [`${KEY}\n{{ .Values.hunter2 }}`, 'line 2, looks like a placeholder'],
  [`"${createHash('sha256').update('test').digest('hex')}" # ours`, 'line 1, is an example key'],
  [createHash('sha256').digest(), 'line 1, is not UTF-8 text'],
])('%j is refused with the file and the cause', (content, fault) => {
  const path = fileWith(content)
  const reading = (): unknown => readSecretFile(path, expect.unreachable)
  expect(reading).toThrow(expect.objectContaining({ code: 'ROLLCALL_CONFIG_FILE' }))
  expect(reading).toThrow(path)
  expect(reading).toThrow(fault)
  expect(reading).not.toThrow(/hunter2|9f86/)
})

test.each([
  [KEY, { secret: KEY }],
  [`#${KEY}`, { secret: `#${KEY}` }],
  [`${KEY}\n`, { secret: KEY, fallbackSecret: [`${KEY}\n`] }],
  [`"${KEY}"`, { secret: KEY, fallbackSecret: [`"${KEY}"`] }],
  [`${KEY}, ${NEXT}`, { secret: [KEY, NEXT] }],
  ['Kx9$mP2!vL8@qR5&,x7', { secret: 'Kx9$mP2!vL8@qR5&,x7' }],
])('the variable %j gives %j', (text, options) => {
  expect(readSecretVariable('ROLLCALL_SECRET', text, expect.unreachable)).toEqual(options)
})

const withKeys = (form: string, [a = '', b = '']: readonly string[]): string =>
  form.replaceAll(/\bA\b|B\b/g, (letter) => (letter === 'A' ? a : b))

const PAIRS = (['hex', 'base64', 'base64url'] as const).map((encoding) =>
  [KEY, NEXT].map((key) => Buffer.from(key, 'hex').toString(encoding)),
)

test.each([
  '["A", "B"]',
  '\'["A","B"]\'',
  '[\n  "A",\n  "B"\n]',
  ' [\r\n  "A",\r\n  "B"\r\n  ]\r\n',
  'A\nB',
  '# ours\nROLLCALL_SECRET=["A","B"]',
])('the list %j gives its keys', (form) => {
  for (const secret of PAIRS) {
    const text = withKeys(form, secret)
    expect(readSecretVariable('NAME', text, expect.unreachable)).toEqual({ secret, fallbackSecret: [text] })
  }
})

test('a list in JSON can have any texts, and can have a single one', () => {
  const secret = ['correct horse, battery staple', `${KEY},short`]
  expect(readSecretVariable('NAME', JSON.stringify(secret), expect.unreachable).secret).toEqual(secret)
  expect(readSecretVariable('NAME', `["${KEY},short"]`, expect.unreachable).secret).toBe(secret[1])
})

test.each([
  'A B',
  'A;B',
  'A|B',
  'A,B,',
  '"A","B"',
  '"A B"',
  "['A', 'B']",
  '[A B]',
  '[A,B]',
  '{A, B}',
  '(A B)',
  '- A\n- B',
  'A\\nB',
  '[\\"A\\",\\"B\\"]',
  '["A",\n"B"]',
  '[\n"A",\n"B, and more words"\n]',
  'ROLLCALL_SECRET=A,B',
])('the list %j is refused, with the form to write', (form) => {
  for (const pair of PAIRS) {
    const reading = (): unknown => readSecretVariable('NAME', withKeys(form, pair), expect.unreachable)
    expect(reading).toThrow(/^The variable NAME(?:, line 1,)? looks like a list. Write \["first", "second"\]/)
  }
})

test.each([
  ['["A", "short"]', 'too short: it must have at least 16 bytes, not 5'],
  ['["A", "B\\u0021"]', 'has a backslash in its list'],
  ['["A", "B\\"s"]', 'has a backslash in its list'],
  ['["A", "B ;old"]', 'has a space and a semicolon in its list'],
  ['["A", "B"] ;old', 'has a comment after its list'],
  ['["A", "B"] # since May', 'has a comment after its list'],
  ['["A"]#old', 'has a comment after its list'],
  ['\'["A", "B"]\' // old', 'has a comment after its list'],
  ['ROLLCALL_SECRET=["A", "B"] # since May', 'has a comment after its list'],
])('the list %j is refused with its cause, and without its keys', async (form, cause) => {
  for (const pair of PAIRS) {
    const reading = Promise.try(() => readSecretVariable('NAME', withKeys(form, pair), expect.unreachable))
    const error = await reading.catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({
      code: 'ROLLCALL_INVALID_OPTION',
      message: expect.stringContaining(cause) as unknown,
    })
    for (const key of pair) expect(inspect(error)).not.toContain(key.slice(0, 8))
  }
})

test.each([')wAq2pcOsWicvE-pueig', 'z+s9CcuxWK6Ff3t5odf1a5F3f0SeWf2{', 'exchange-merchant-cluster-7f3a9c1d'])(
  'the password %s is one secret',
  (secret) => expect(readSecretVariable('NAME', secret, expect.unreachable)).toEqual({ secret }),
)

test.each([`${KEY},short`, `old:${NEXT}`])('a key in hex beside a separator is refused: %j', (text) => {
  expect(() => readSecretVariable('NAME', text, expect.unreachable)).toThrow('looks like a list')
})

test.each(['QWRT=', 'ROLLCALL_JOIN=', 'NAME: ', '# ', '// ', 'REM ', '<!--', '--'])(
  'a variable of one line that begins with %j is the secret',
  (start) => {
    const secret = `${start}x_N*7]qb&1W<k,9;Zp`
    expect(readSecretVariable('NAME', secret, expect.unreachable)).toEqual({ secret })
    expect(readSecretVariable('NAME', `${secret}\r\n`, expect.unreachable).secret).toBe(secret)
  },
)

test('Base64 that begins with // is a key', () => {
  const key = `//${createHash('sha256').digest('base64').slice(2)}`
  expect(read(`${KEY}\n${key} # new`)).toEqual({ secret: [KEY, key], warnings: [] })
})

test('a wrapped key gets a warning, or is refused if its last line is short', () => {
  const wrap = (width: number): string[] =>
    createHash('sha512')
      .digest('base64')
      .match(new RegExp(`.{1,${width}}`, 'g'))!
  expect(read([COMMENT, ...wrap(64)].join('\r\n'))).toEqual({
    secret: wrap(64),
    warnings: [expect.stringMatching(/line 2, .* wrapped/)],
  })
  expect(() => read(wrap(76).join('\n'))).toThrow(/line 2, .* too short.* on one line/)
})

test('two usual keys do not look wrapped', () => {
  const long = createHash('sha384').digest('base64')
  for (const text of [
    `${KEY}${NEXT}\n${NEXT}${KEY}`,
    `${KEY}${NEXT}\n${PAIRS[1]![0]!}`,
    `${long}\n${KEY}`,
    `"${long}"\n"${long}"`,
  ])
    expect(read(text).warnings).toEqual([])
})
