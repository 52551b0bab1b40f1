import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { wordMatcher } from '../../src/page/data/words.ts'

test.each([
  ['MAIL', '', true],
  ['rea', 'Ready', true],
  ['ready', 'unready', false],
  ['ready', 'unready → ready', true],
  ['ready', 'not ready', false],
  ['ready', 'none ready', false],
  ['ready', 'knot ready', true],
  ['not ready', 'not ready', true],
  ['up', 'service_up', true],
  ['up', '12D3up', false],
  ['1.2.0', '11.2.0', false],
  [':80', '10.0.0.1:80', true],
  ['接続', 'db接続エラー', true],
  ['mail disk', 'full', false],
])('%j in the name SendMail and the text %j is found: %s', (q, text, isFound) => {
  expect(wordMatcher(q)(['SendMail'], [text])).toBe(isFound)
})

test('a further letter never finds more, which `searchIn` relies on', async () => {
  const text = fc
    .array(fc.constantFrom('not', 'no', 't', 'un', 'ready', ' ', ':'), { maxLength: 6 })
    .map((parts) => parts.join(''))
  await fc.assert(
    fc.property(
      text,
      text,
      text,
      (q, more, shown) => wordMatcher(q)([], [shown]) || !wordMatcher(q + more)([], [shown]),
    ),
    { numRuns: 3_000 },
  )
})
