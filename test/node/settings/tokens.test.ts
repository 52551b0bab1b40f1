import { expect, test } from 'vitest'
import { TOKEN_SYNTAX } from '../../../src/http/options.ts'
import { readTokenFile, readTokenVariable } from '../../../src/node/settings/tokens.ts'
import { fileWith, SAVED_FORMS } from './files.ts'

const TOKEN = 'aHVudGVyMg+/=='

test.each(SAVED_FORMS)('a token file can be saved %s', (_, save) => {
  for (const text of [TOKEN, `# for the agent\n#old\n${TOKEN}`])
    expect(readTokenFile(fileWith(save(text)), TOKEN_SYNTAX)).toBe(TOKEN)
})

test.each([`${TOKEN}\n`, `"${TOKEN}"`, ` '${TOKEN}'\r`, `Bearer ${TOKEN}`, `ROLLCALL_TOKEN=${TOKEN} # ours`])(
  '%j is the token',
  (text) => {
    expect(readTokenFile(fileWith(text), TOKEN_SYNTAX)).toBe(TOKEN)
    expect(readTokenVariable('ROLLCALL_TOKEN', text, TOKEN_SYNTAX)).toBe(TOKEN)
  },
)

test.each([
  ['', '', 'must not be empty'],
  ['""\n', '', 'must not be empty'],
  ['# hunter2', ', line 1,', 'has only comments'],
  ['#hunter2', ', line 1,', 'has only comments, and no token'],
  ['${HUNTER_TOKEN}', ', line 1,', 'looks like a placeholder'],
  ['\nhunter2 hunter3', ', line 2,', 'has a token with white space'],
  ['ROLLCALL_NAME=hunter2', ', line 1,', 'has only comments or other settings'],
  ['hunter2!', ', line 1,', 'has a malformed token: it must consist of A-Z'],
  ['hunter2\n\nhunter3', ', line 3,', 'has a second token'],
])('%j is refused with its source and the cause', (text, line, fault) => {
  const path = fileWith(text)
  expect(() => readTokenFile(path, TOKEN_SYNTAX)).toThrow(`The file "${path}"${line} ${fault}`)
  expect(() => readTokenFile(path, TOKEN_SYNTAX)).not.toThrow('hunter')
  expect(() => readTokenVariable('ROLLCALL_TOKEN', text, TOKEN_SYNTAX)).toThrow(
    new RegExp(`ROLLCALL_TOKEN(?:${line})? ${fault}`),
  )
})

test('a variable of one line is the token, also if it looks like a setting', () => {
  expect(readTokenVariable('NAME', 'QWRT_7=', TOKEN_SYNTAX, expect.unreachable)).toBe('QWRT_7=')
})

test('in a file, a token that looks like a comment gets a warning', () => {
  const warnings: string[] = []
  expect(readTokenFile(fileWith('--todo'), TOKEN_SYNTAX, (text) => warnings.push(text))).toBe('--todo')
  expect(warnings).toEqual([expect.stringContaining('looks like a comment')])
})

test('a wrapped token is refused with that cause', () => {
  expect(() => readTokenFile(fileWith(`${'xY'.repeat(32)}\n${TOKEN}`), TOKEN_SYNTAX)).toThrow('on one line')
})
