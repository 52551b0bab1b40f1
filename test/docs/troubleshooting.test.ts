import { globSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { printNodes } from '../../src/console/output/views.ts'
import { createRegistry } from '../../src/index.ts'
import { readPage } from './pages.ts'

/** All that the page quotes as a symptom: in the first column of a table, or after "says". */
const quotes = Array.from(
  readPage('docs/troubleshooting.md').text.matchAll(/^\|[^|]+|says `[^`]+`/gm),
  ([cell]) => Array.from(cell.matchAll(/`([^`]+)`/g), ([, quote = '']) => quote),
)
  .flat()
  .filter((quote) => !quote.startsWith('diagnostics()'))

/** Without comments, which no user sees. */
const source = globSync('src/**/*.ts')
  .map((path) => readFileSync(path, 'utf8').replaceAll(/^\s*(?:\/\/|\/?\*).*/gm, ''))
  .join('\n')

/** Messages that the source puts together from parts, each with a way to get it. */
const COMPOSED: Readonly<Record<string, () => Promise<string> | string>> = {
  'option secret is undefined': () => createRegistry({ secret: undefined }).then(() => '', String),
  'down (refused)': () =>
    printNodes([{ id: 'b', name: 'b', status: 'down', reason: 'refused', addresses: [] }] as never),
}

test('the source has each message that the page quotes, where … stands for a value', () => {
  const patternOf = (quote: string): RegExp =>
    new RegExp(
      quote
        .split('…')
        .map((part) => RegExp.escape(part))
        .join(String.raw`\$\{[^}]+\}`),
    )
  expect(quotes.length).toBeGreaterThan(25)
  expect(quotes.filter((quote) => !patternOf(quote).test(source))).toEqual(Object.keys(COMPOSED))
})

test.each(Object.entries(COMPOSED))('rollcall prints "%s"', async (quote, print) => {
  expect(await print()).toContain(quote)
})
