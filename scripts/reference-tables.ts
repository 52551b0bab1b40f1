import { readFile } from 'node:fs/promises'
import { format, type FormatConfig } from 'oxfmt'
import { EXIT_MEANINGS } from '../src/cli/exit.ts'
import { ERROR_CODES } from '../src/base/errors.ts'
import { OPENAPI } from '../src/http/openapi/openapi.ts'
import type { Operation } from '../src/http/openapi/types.ts'
import { METRICS } from '../src/metrics/definitions.ts'
import { PROFILES } from '../src/profiles.ts'

type Row = readonly string[]

const PROFILE_OPTIONS = Object.keys(PROFILES.default) as (keyof typeof PROFILES.default)[]

const code = (value: unknown): string => `\`${typeof value === 'string' ? `'${value}'` : String(value)}\``

const parametersOf = ({ parameters = [] }: Operation): string =>
  parameters.flatMap((parameter) => (parameter.in === 'query' ? [`\`${parameter.name}\``] : [])).join(', ')

/** The tables whose text comes from the code, by the page in which each stands. */
const TABLES: Readonly<Record<string, readonly Row[]>> = {
  'docs/reference/options.md': [
    ['option', ...Object.keys(PROFILES).map((name) => `\`${name}\``)],
    ...PROFILE_OPTIONS.map((option) => [
      `\`${option}\``,
      ...Object.values(PROFILES).map((profile) => code(profile[option])),
    ]),
  ],
  'docs/reference/errors.md': [
    ['code', 'meaning'],
    ...Object.entries(ERROR_CODES).map(([code, meaning]) => [`\`${code}\``, meaning]),
  ],
  'docs/reference/http.md': [
    ['route', 'query parameters', 'what it does'],
    ...Object.entries(OPENAPI.paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, operation]) => [
        `\`${method.toUpperCase()} ${path}\``,
        parametersOf(operation),
        operation.summary,
      ]),
    ),
  ],
  'docs/reference/metrics.md': [
    ['metric', 'type', 'labels', 'meaning'],
    ...Object.entries(METRICS).map(([name, { type, labels, help }]) => [
      `\`rollcall_${name}\``,
      type,
      labels.map((label) => `\`${label}\``).join(', '),
      help,
    ]),
  ],
  'docs/reference/command.md': [
    ['exit code', 'meaning'],
    ...Object.entries(EXIT_MEANINGS).map(([code, meaning]) => [`\`${code}\``, meaning]),
  ],
}

export const PAGES_WITH_TABLES = Object.keys(TABLES)

const PLACE = /(<!-- Written by `npm run generate`\. -->\n)[^]*?(<!-- end -->)/

/** The page with its table as the code has it now. */
export async function updateTable(path: string): Promise<string> {
  const page = await readFile(path, 'utf8')
  if (!PLACE.test(page)) throw new Error(`${path} has no place for its table: ${PLACE.source}`)
  const [head = [], ...rows] = TABLES[path] ?? []
  const lines = [head, head.map(() => '---'), ...rows].map(
    (cells) => `| ${cells.map(escapeBars).join(' | ')} |`,
  )
  const text = page.replace(
    PLACE,
    (_, start: string, end: string) => `${start}\n${lines.join('\n')}\n\n${end}`,
  )
  const style = JSON.parse(await readFile('.oxfmtrc.json', 'utf8')) as FormatConfig
  return (await format(path, text, style)).code
}

const escapeBars = (cell: string): string => cell.replaceAll('|', '\\|')
