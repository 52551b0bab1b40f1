import { readFile } from 'node:fs/promises'
import { format, type FormatConfig } from 'oxfmt'
import { ERROR_CODES } from '../src/base/errors.ts'
import { EXIT_MEANINGS } from '../src/cli/exit.ts'
import { OPENAPI } from '../src/http/openapi/openapi.ts'
import type { Operation } from '../src/http/openapi/types.ts'
import { METRICS, PROXY_METRICS } from '../src/metrics/definitions.ts'
import { SECRET_VARIABLES, VARIABLES } from '../src/node/settings/variable-names.ts'
import { itemsOf } from './doc-comments.ts'
import { OPTION_TABLES, type Table } from './option-tables.ts'

const code = (text: string): string => `\`${text}\``

const EXAMPLES: Readonly<Record<keyof typeof VARIABLES, string>> = {
  name: 'billing-1',
  zone: 'eu-west-1a',
  cluster: 'shop',
  listen: '0.0.0.0:7400',
  advertise: '10.0.0.7:7400',
  join: '10.0.0.1:7400,10.0.0.2:7400',
  requireSeedMajority: 'true',
  profile: 'lan',
  identityFile: '/var/lib/rollcall/identity',
  stateFile: '/var/lib/rollcall/state',
  administrators: '12D3KooWBtg3…,12D3KooWQx7c…',
  safeRollouts: 'true',
  allowAnyone: 'true',
}

const variables: Table = [
  ['variable', 'option', 'example'],
  ...(Object.keys(VARIABLES) as (keyof typeof VARIABLES)[]).map((option) =>
    [VARIABLES[option], option, EXAMPLES[option]].map(code),
  ),
  [code(SECRET_VARIABLES[0]), '`secret`', 'from `openssl rand -hex 32`'],
  [code(SECRET_VARIABLES[1]), '`secret`, from a file', '`/run/secrets/rollcall`'],
  ['`PORT`', '`port` of `serve`', '`8080`'],
  ['`ROLLCALL_OBSERVE_MS`', '`observeMs` of `serve`', '`10000`'],
]

const NEVER_THROWN = ' Reported by an event, never thrown.'

const errorTable = (areOnlyReported: boolean): Table => [
  ['code', 'meaning'],
  ...Object.entries(ERROR_CODES)
    .filter(([, meaning]) => meaning.includes(NEVER_THROWN) === areOnlyReported)
    .map(([name, meaning]) => [code(name), meaning.replace(NEVER_THROWN, '')]),
]

const findings: Table = [
  ['code', 'severity', 'when'],
  ...itemsOf('src/registry/operations/doctor/types.ts', 'FINDING_CODES').map(({ name, sentences }) => {
    const [first = '', ...others] = sentences
    const [, severity] = /^Severity: (.+)\.$/.exec(first) ?? []
    if (severity === undefined) throw new Error(`The doc comment of ${name} must begin with "Severity:"`)
    return [code(name), severity.replace(' or ', ', '), others.join(' ')]
  }),
]

const parametersOf = ({ parameters = [] }: Operation): string =>
  parameters.flatMap((parameter) => (parameter.in === 'query' ? [code(parameter.name)] : [])).join(', ')

interface Metric {
  readonly labels: readonly string[]
  readonly help: string
}

const metricTable = (metrics: Readonly<Record<string, Metric>>): Table => [
  ['metric', 'labels', 'meaning'],
  ...Object.entries(metrics).map(([name, { labels, help }]) => [
    code(`rollcall_${name}`),
    labels.map(code).join(', '),
    help,
  ]),
]

/** The tables whose text comes from the code. A page gets one between `<!-- generated: name -->` and `<!-- end -->`. */
export const TABLES: Readonly<Record<string, Table>> = {
  ...OPTION_TABLES,
  variables,
  errors: errorTable(false),
  reportedErrors: errorTable(true),
  findings,
  routes: [
    ['route', 'query parameters', 'what it does'],
    ...Object.entries(OPENAPI.paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, operation]) => [
        code(`${method.toUpperCase()} ${path}`),
        parametersOf(operation),
        operation.summary,
      ]),
    ),
  ],
  metrics: metricTable(METRICS),
  proxyMetrics: metricTable(PROXY_METRICS),
  exitCodes: [
    ['exit code', 'meaning'],
    ...Object.entries(EXIT_MEANINGS).map(([number, meaning]) => [code(number), meaning]),
  ],
}

export const PAGES_WITH_TABLES: readonly string[] = ['options', 'errors', 'http', 'metrics', 'command'].map(
  (name) => `docs/reference/${name}.md`,
)

/** The place of a table in a page. Its group is the name of the table. */
export const PLACE = /<!-- generated: (\w+) -->\n[^]*?<!-- end -->/g

/** The page with its tables as the code has them now. */
export async function updateTables(path: string): Promise<string> {
  const text = (await readFile(path, 'utf8')).replaceAll(PLACE, (_, name: string) => {
    const table = TABLES[name]
    if (table === undefined) throw new Error(`${path} asks for the table ${name}, which does not exist`)
    return `<!-- generated: ${name} -->\n\n${markdownOf(table)}\n\n<!-- end -->`
  })
  const style = JSON.parse(await readFile('.oxfmtrc.json', 'utf8')) as FormatConfig
  return (await format(path, text, style)).code
}

const markdownOf = ([head = [], ...rows]: Table): string =>
  [head, head.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n')
