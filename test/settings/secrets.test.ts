import { createHash } from 'node:crypto'
import { describe, expect, test } from 'vitest'
import { readSecretFile, readSecretVariable, type SecretOptions } from '../../src/settings/secrets.ts'
import { fileWith, SAVED_FORMS } from './files.ts'

const KEY = '9f86d081884c7d659a2feaa0c55ad015'
const NEXT = '60303ae22b998861bce3b28f33eec1be'
const COMMENT = '# rollcall cluster secret'
const DOUBT: unknown = expect.stringContaining('counts as a secret, but looks like a comment or a setting')

function read(content: string | Uint8Array): SecretOptions & { readonly warnings: string[] } {
  const warnings: string[] = []
  return { ...readSecretFile(fileWith(content), (message) => warnings.push(message)), warnings }
}

describe('a secret file gives the clean secret', () => {
  test.each(SAVED_FORMS)('saved %s', (_, save) => {
    expect(read(save(KEY))).toMatchObject({ secret: KEY, warnings: [] })
    expect(read(save(`#${KEY}`))).toMatchObject({ secret: `#${KEY}`, warnings: [DOUBT] })
    const list = read(save(`${COMMENT}\n${KEY}\n${NEXT}`))
    expect(list).toMatchObject({ secret: [KEY, NEXT], warnings: [] })
    for (const fallback of list.fallbackSecret ?? [])
      expect(fallback.replaceAll('\0', '')).toMatch(new RegExp(`${KEY}|${NEXT}`))
  })

  test.each([
    `"${KEY}"`,
    `'${KEY}' `,
    `“${KEY}”`,
    `\uFEFF${KEY}`,
    `${KEY} `,
    `${KEY} # production`,
    `"${KEY}"  # production`,
    `ROLLCALL_SECRET=${KEY}`,
    `export ROLLCALL_SECRET="${KEY}"`,
  ])('%j, with the line itself as a fallback', (line) => {
    expect(read(`${line}\n`)).toEqual({ secret: KEY, fallbackSecret: [line], warnings: [] })
  })

  test.each([
    COMMENT,
    `  ${COMMENT}`,
    `\uFEFF${COMMENT}`,
    '#rollcall cluster secret',
    '########################',
    '// rollcall cluster secret',
    ';rollcall cluster secret',
    'REM rollcall cluster secret',
    '------------------------',
    `\x1b[32m${COMMENT}\x1b[0m`,
    `# ${NEXT}`,
    '#old',
    ' '.repeat(20),
  ])('and never the line %j', (line) => {
    expect(read(`${line}\n${KEY}\n`)).toEqual({ secret: KEY, warnings: [] })
  })

  test('below a comment in Windows-1252', () => {
    const content = Buffer.from(`# Schlüssel für Zürich\r\n${KEY}\r\n`, 'latin1')
    expect(read(content)).toEqual({ secret: KEY, warnings: [] })
  })

  test.each(['correct horse # battery staple', `${KEY}"`, `${KEY}#1`, `${KEY},${NEXT}`])(
    '%j stays whole',
    (secret) => expect(read(`${secret}\n`)).toEqual({ secret, warnings: [] }),
  )
})

test.each([
  [`${COMMENT}\n#${KEY}`, { secret: `#${KEY}` }, ['2, .* a secret']],
  ['#words-without-a-space', { secret: '#words-without-a-space' }, ['1, .* a secret']],
  ['#a comment above it\n#words-without-a-space', { secret: '#words-without-a-space' }, ['2, .* a secret']],
  ['#1 of all pass phrases', { secret: '#1 of all pass phrases' }, ['1, .* a secret']],
  [`"${COMMENT}"`, { secret: COMMENT, fallbackSecret: [`"${COMMENT}"`] }, []],
  [`#k8s-production-secret\n${KEY}`, { secret: KEY }, ['1, .* a comment']],
  [`#${NEXT}\n${KEY}`, { secret: KEY }, ['1, .* a comment']],
  [`#${KEY}\n#k8s-eu1-production`, { secret: `#${KEY}` }, ['1, .* a secret', '2, .* a comment']],
  [`${KEY}\n//rollcall-cluster-secret`, { secret: KEY }, ['2, .* a comment']],
  [`${KEY}\nROLLCALL_JOIN=seeds.example:7400`, { secret: KEY }, ['2, .* a setting']],
  [`#${KEY}\n#${NEXT}`, { secret: [`#${KEY}`, `#${NEXT}`] }, ['1, .* a secret', '2, .* a secret']],
])('a secret can begin with #: %j', (content, options, warnings) => {
  expect(read(content)).toEqual({
    ...options,
    warnings: warnings.map((pattern) => expect.stringMatching(`line ${pattern}`) as unknown),
  })
})

test('a file of random bytes keeps the secret that an older agent reads', () => {
  for (let seed = 0; seed < 300; seed++) {
    const bytes = createHash('sha256').update(String(seed)).digest()
    if (bytes.includes('\n')) continue
    const { secret, fallbackSecret = [], warnings } = read(bytes)
    expect([secret, ...fallbackSecret]).toContain(bytes.toString())
    expect(warnings.join()).toContain('line 1, is not UTF-8')
  }
})

test('a secret that is long enough only with its quotes stays as it is', () => {
  expect(read('"fifteen-letters"\n')).toEqual({
    secret: '"fifteen-letters"',
    warnings: [expect.stringContaining('the whole line counts')],
  })
})

test.each([
  [`${COMMENT}\n${KEY}\n`, 1],
  [`${KEY}\n${COMMENT}\n`, 0],
  [`# short\n${KEY}\n`, 0],
  [`\uFEFF${KEY}\n`, 0],
])('%j gives %i warnings about older agents', (content, count) => {
  const warnings: string[] = []
  readSecretFile(fileWith(content), expect.unreachable, (message) => warnings.push(message))
  expect(warnings).toHaveLength(count)
})

test.each([
  ['\uFEFF \r\n', 'must not be empty'],
  [`${COMMENT}\n`, 'has only comments'],
  [`${KEY}\n\nhunter2\n`, 'line 3, has a secret that is too short: it must have at least 16 bytes, not 7'],
  ['ROLLCALL_SECRET=\n', 'line 1, has a secret that is too short'],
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

test('of two lines that may both be comments, neither is a secret alone', () => {
  expect(read('#Kx9$mP2!vL8@qR5&x7\n#k8s-eu1-production')).toEqual({
    secret: '#Kx9$mP2!vL8@qR5&x7#k8s-eu1-production',
    warnings: expect.arrayContaining([expect.stringContaining('only together')]) as unknown,
  })
})

test.each([
  'A B',
  'A;B',
  'A|B',
  'A,B,',
  '"A","B"',
  '"A B"',
  '["A", "B"]',
  "['A', 'B']",
  '[A B]',
  '[A,B]',
  '{A, B}',
  '(A B)',
  '- A\n- B',
  'A\\nB',
  '[\\"A\\",\\"B\\"]',
  '[\n  "A",\n  "B"\n]',
  'ROLLCALL_SECRET=A,B',
])('the list %j gives its keys', (form) => {
  for (const encoding of ['hex', 'base64', 'base64url'] as const) {
    const keys = [KEY, NEXT].map((key) => Buffer.from(key, 'hex').toString(encoding))
    const text = form.replaceAll(/\bA\b|B\b/g, (letter) => keys['AB'.indexOf(letter)] ?? '')
    const { secret, fallbackSecret } = readSecretVariable('ROLLCALL_SECRET', text, expect.unreachable)
    expect(secret).toEqual(keys)
    expect(fallbackSecret).toContain(text)
  }
})

test.each([
  `${KEY},short`,
  `${KEY}:${NEXT}`,
  `${KEY} name-of-the-cluster`,
  `${KEY} ;${NEXT}`,
  `${KEY}!,${NEXT}!`,
])('the variable %j stays one secret, with a warning', (secret) => {
  const warnings: string[] = []
  expect(readSecretVariable('ROLLCALL_SECRET', secret, (text) => warnings.push(text))).toEqual({ secret })
  expect(warnings).toEqual([expect.stringContaining('looks like a list')])
})

test('with only another setting, a node gets a secret that nobody knows, and a warning', () => {
  const line = 'ROLLCALL_JOIN=seeds.example:7400'
  const secret: unknown = expect.stringMatching(/^[\da-f]{64}$/)
  expect(read(line)).toEqual({ secret, warnings: [expect.stringContaining('line 1, sets another variable')] })
  expect(readSecretVariable('ROLLCALL_SECRET', `${COMMENT}\n${line}`, () => undefined)).toEqual({ secret })
  expect(read(line).secret).not.toBe(read(line).secret)
})

test.each(['QWRT=', 'ROLLCALL_JOIN=', 'NAME: ', '# ', '// ', 'REM ', '<!--', '--'])(
  'a variable of one line that begins with %j is the secret',
  (start) => {
    const secret = `${start}x_N*7]qb&1W<k,9;Zp`
    expect(readSecretVariable('NAME', secret, expect.unreachable)).toEqual({ secret })
    expect(readSecretVariable('NAME', `${secret}\r\n`, expect.unreachable).secret).toBe(secret)
  },
)

test('a node starts with a short variable that looks like a setting, and lets nobody in', () => {
  const warnings: string[] = []
  expect(readSecretVariable('NAME', 'QWRT=x', (text) => warnings.push(text)).secret).toHaveLength(64)
  expect(warnings).toEqual([expect.stringContaining('too short')])
})

test.each([
  `aB=${KEY}`,
  `//${KEY}`,
  'cluster: shop-production',
  '<!-- the secret goes here -->',
  'DATABASEPASSWORD=',
  'ROLLCALL_SECRET= # the secret goes here',
])('%j in a file is the secret with a warning, which quotes end', (line) => {
  const secret = line.replace('ROLLCALL_SECRET= ', '')
  expect(read(line)).toMatchObject({ secret, warnings: [DOUBT] })
  expect(read(line.replace(secret, '"$&"'))).toMatchObject({ secret, warnings: [] })
})

test.each(['#', '##', '#export ', '//', ';', '--', ':: set ', '<!-- '])(
  'a variable after %j in a file is never accepted',
  (sign) => {
    const line = `${sign}ROLLCALL_SECRET=changeme`
    expect(read(line).warnings).toEqual([expect.stringContaining('commented out')])
    for (const text of [line, `${line}\n${line}`, `${line}\n#Kx9$mP2!vL8@qR5&x7`])
      expect(JSON.stringify(read(text))).not.toContain('changeme')
  },
)

test('Base64 that begins with // is a key, but a key after // is a comment', () => {
  const plain = createHash('sha256').digest('base64')
  const key = `//${plain.slice(2)}`
  expect(read(`${KEY}\n${key} # new`)).toMatchObject({ secret: [KEY, key], warnings: [] })
  expect(read(`${key}\n${KEY}`)).toEqual({ secret: [key, KEY], fallbackSecret: [KEY], warnings: [] })
  expect(readSecretVariable('NAME', `[${KEY} ${key}]`, expect.unreachable).secret).toEqual([KEY, key])
  expect(read(`${KEY}\n//${plain}`).secret).toBe(KEY)
})

test.each([
  ['base64', 64, 'lines'],
  ['base64', 76, 'whole'],
  ['hex', 60, 'whole'],
] as const)('%s that is wrapped at %i gets a warning', (encoding, width, counts) => {
  const lines = createHash('sha512')
    .digest(encoding)
    .match(new RegExp(`.{1,${width}}`, 'g'))!
  const text = lines.join('\n')
  const expected = {
    secret: counts === 'lines' ? lines : text,
    warnings: [expect.stringMatching(/line 1, .* wrapped/)],
  }
  expect(read(`${text}\n`)).toEqual(expected)
  const warnings: string[] = []
  expect({ ...readSecretVariable('NAME', text, (each) => warnings.push(each)), warnings }).toMatchObject(
    expected,
  )
})

test('two usual keys do not look wrapped', () => {
  const long = createHash('sha384').digest('base64')
  for (const text of [`${KEY}${NEXT}\n${NEXT}${KEY}`, `${long}\n${KEY}`, `"${long}"\n"${long}"`])
    expect(read(text).warnings).toEqual([])
})
