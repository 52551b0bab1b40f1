import { readdir, readFile, stat } from 'node:fs/promises'
import { describe, expect, test, vi } from 'vitest'
import { printFaults, Samples } from '../../bench/faults/samples.ts'
import { printResults } from '../../bench/peers/report.ts'
import { chartOf } from '../../bench/record/chart.ts'
import { headlinesOf, headlineTable } from '../../bench/record/headlines.ts'
import { membersOf } from '../../scripts/doc-comments.ts'
import { PAGES_WITH_TABLES, PLACE, TABLES, updateTables } from '../../scripts/reference-tables.ts'
import { LABELS } from '../../src/docker/labels.ts'
import { ERROR_CODES } from '../../src/base/errors.ts'
import { CALL_CHANNELS } from '../../src/calls/http/index.ts'
import { OPENAPI } from '../../src/http/openapi/openapi.ts'
import { METRICS, PROXY_METRICS } from '../../src/metrics/definitions.ts'
import { SECRET_VARIABLES, VARIABLES } from '../../src/node/settings/variable-names.ts'
import { runCommand } from '../cli/run-command.ts'
import { readPage, readPages, snippetsOf, tableUnder } from './pages.ts'

const ALL_VARIABLES: readonly string[] = [
  ...Object.values(VARIABLES),
  ...SECRET_VARIABLES,
  'ROLLCALL_OBSERVE_MS',
]

const reference = (name: string) => readPage(`docs/reference/${name}.md`)

const namesIn = (file: string, name: string): string[] => membersOf(file, name).map((member) => member.name)

test.each([
  ['docker', 'Labels', [...LABELS, 'metadata.*'].map((label) => `rollcall.${label}`)],
  ['proxy', 'Routes', namesIn('src/calls/proxy/route-table.ts', 'ProxyRoute')],
  ['reference/events', 'Registry events', namesIn('src/registry/api/events.ts', 'RegistryEvents')],
  ['reference/events', 'Tracker events', namesIn('src/tracker/types.ts', 'TrackerEvents')],
  ['reference/events', 'Tracing', Object.values(CALL_CHANNELS)],
])('%s: the table "%s" is complete', (page, heading, names) => {
  expect(tableUnder(readPage(`docs/${page}.md`), heading).map(([name]) => name)).toEqual(names)
})

test('the page lists every reason why a node is down or suspected', () => {
  const { reason, suspicion } = OPENAPI.components.schemas['Node']?.properties ?? {}
  const valuesUnder = (heading: string) => tableUnder(reference('events'), heading).map(([value]) => value)
  expect(valuesUnder('Reasons')).toEqual(expect.arrayContaining([...(reason?.enum ?? [])]))
  expect(new Set([...valuesUnder('Suspicions'), 'flapping'])).toEqual(new Set(suspicion?.enum))
})

describe('tables that are written by the code', () => {
  test.each(PAGES_WITH_TABLES)('%s is up to date: otherwise run `npm run generate`', async (path) => {
    expect(readPage(path).text).toBe(await updateTables(path))
  })

  test('each stands in exactly one place', () => {
    const placed = PAGES_WITH_TABLES.flatMap((path) => [...readPage(path).text.matchAll(PLACE)])
    expect(placed.map(([, name = '']) => name).sort()).toEqual(Object.keys(TABLES).sort())
  })
})

test('the name of a metric tells its type, as the reference says', () => {
  for (const [name, { type }] of Object.entries(METRICS))
    expect(type, name).toBe(name.endsWith('_total') ? 'counter' : 'gauge')
})

test('every error code and every metric that a page names exists', () => {
  const known = new Set<string>([
    ...Object.keys(ERROR_CODES),
    ...Object.keys({ ...METRICS, ...PROXY_METRICS }).map((name) => `rollcall_${name}`),
    ...ALL_VARIABLES,
  ])
  const ofEnvironment =
    /^ROLLCALL_(?:(?:TOKEN|READ_TOKEN|ADMIN_TOKEN|URL|PORT|PHOENIX_EBIN)$|TEST_|SOAK_|FUZZ_)/
  const unknown = [...readPages(), readPage('CONTRIBUTING.md')].flatMap(({ path, text }) =>
    [...text.matchAll(/(?<!-)\b(?:ROLLCALL_[A-Z_]+|rollcall_\w+)\b/g)]
      .map(([name]) => name)
      .filter((name) => !known.has(name) && !ofEnvironment.test(name))
      .map((name) => `${path}: ${name}`),
  )
  expect(unknown).toEqual([])
})

describe('HTTP', () => {
  test('every request in the pages goes to an existing route', () => {
    const known = Object.entries(OPENAPI.paths).flatMap(([path, methods]) =>
      Object.keys(methods).map((method) => ({
        method: method.toUpperCase(),
        path: new RegExp(`^${path.replaceAll(/\{\w+\}/g, '[^/]+')}$`),
      })),
    )
    const pages = readPages()
    const mentioned = pages.flatMap(({ path: where, text }) =>
      [...text.matchAll(/`(GET|PUT|POST|DELETE) (\/v1\/[^`?]+)/g)].map(([, method = '', path = '']) => ({
        method,
        path,
        where,
      })),
    )
    const requests = pages.flatMap(snippetsOf).flatMap(({ code, where }) =>
      code
        .replaceAll('\\\n', ' ')
        .split('\n')
        .filter((line) => /\bcurl\b/.test(line))
        .flatMap((line) => {
          const path = /(?:\$\{?api\}?|:\d+|\/v1)(\/[\w./{}-]+)/i.exec(line)?.[0]
          if (path === undefined) return []
          const [, method = 'GET'] = /-X *(\w+)/.exec(line) ?? []
          return [{ method, path: path.replace(/^\$\{?api\}?/, '/v1').replace(/^:\d+/, ''), where }]
        }),
    )
    expect(requests.length).toBeGreaterThan(0)
    for (const { method, path, where } of [...requests, ...mentioned]) {
      const isKnown = known.some((route) => route.method === method && route.path.test(path))
      expect(isKnown, `${where}: ${method} ${path}`).toBe(true)
    }
  })
})

describe('the command', () => {
  const flagsOf = async (command: string): Promise<string[]> => {
    const { out } = await runCommand([command, '--help'])
    return [...out.matchAll(/^ {2}(?:-\w, )?(--[\w-]+)/gm)].map(([, flag = '']) => flag)
  }

  test('commands and their flags', async () => {
    const { out } = await runCommand(['--help'])
    const commands = [...out.matchAll(/^ {2}(\w+)/gm)].map(([, name = '']) => name)
    const rows = tableUnder(reference('command'), 'Commands')
    expect(rows.map(([usage = '']) => usage.split(' ')[0])).toEqual(
      commands.filter((name) => name !== 'help'),
    )
    for (const [usage = '', flags = ''] of rows) {
      const [name = ''] = usage.split(' ')
      if (name === 'agent') continue
      const listed = [...flags.matchAll(/--[\w-]+/g)].map(([flag]) => flag)
      const common = ['--socket', '--json', '--url', '--token-file', '--http-timeout-ms', '--help']
      expect(listed, name).toEqual((await flagsOf(name)).filter((flag) => !common.includes(flag)))
    }
  })

  test('flags of the agent', async () => {
    const listed = tableUnder(reference('command'), 'Agent').map(([flag]) => flag)
    // The help names some flags in a sentence, because its table is full.
    const inText =
      /^Also: .*/m.exec((await runCommand(['agent', '--help'])).out)?.[0].match(/--[\w-]+/g) ?? []
    expect(listed).toEqual([...(await flagsOf('agent')).filter((flag) => flag !== '--help'), ...inText])
  })
})

describe('the map in ARCHITECTURE.md', () => {
  test.each(['ARCHITECTURE.md', 'CONTRIBUTING.md'])('%s names only folders that exist', async (path) => {
    const folders = [
      ...readPage(path).text.matchAll(/`((?:src|test|docs|bench|examples|scripts)(?:\/[\w-]+)*)`/g),
    ]
    for (const [, folder = ''] of folders) expect((await stat(folder)).isDirectory(), folder).toBe(true)
  })

  test('has a row for each folder directly under src', async () => {
    const rows = tableUnder(readPage('ARCHITECTURE.md'), 'Where things are')
    const listed = rows.map(([folder = '']) => folder.replaceAll(/[*`]/g, ''))
    const entries = await readdir('src', { withFileTypes: true })
    const folders = entries.filter((entry) => entry.isDirectory()).map(({ name }) => `src/${name}`)
    expect(listed).toEqual(expect.arrayContaining(folders))
  })
})

describe('measurements', () => {
  const page = readPage('docs/measurements.md')

  /** The rows of the table that a benchmark prints first. */
  function rowsPrintedBy(print: () => void): readonly (readonly string[])[] {
    const log = vi.spyOn(console, 'log').mockReturnValue()
    print()
    const [[table]] = log.mock.calls as [[string]]
    log.mockRestore()
    return tableUnder({ path: 'bench', text: `# Printed\n\n${table}` }, 'Printed')
  }

  test('the faults are those that `npm run bench -- faults` prints', () => {
    const rows = rowsPrintedBy(() => printFaults({ default: new Samples(), local: new Samples() }))
    expect(tableUnder(page, 'Faults').map((row) => row.slice(0, 2))).toEqual(
      rows.map((row) => row.slice(0, 2)),
    )
  })

  test('the comparison has the rows that `npm run bench -- peers` prints', () => {
    const rows = rowsPrintedBy(() => printResults({}))
    expect(tableUnder(page, 'Compared with others').map(([name]) => name)).toEqual(rows.map(([name]) => name))
  })

  test('the README and its chart show the recorded figures', async () => {
    const headlines = headlinesOf(page.text)
    for (const { what, figures } of headlines) expect(figures[0]?.system, what).toBe('rollcall')
    expect(tableUnder(readPage('README.md'), 'Figures')).toEqual(
      tableUnder({ path: 'bench', text: `# Made\n\n${headlineTable(headlines)}` }, 'Made'),
    )
    expect(await readFile('docs/comparison.svg', 'utf8')).toBe(chartOf(headlines))
  })

  test('each table stands where its benchmark records it, and names the version, Node and the hardware', () => {
    const place = /<!-- recorded: [^]*?<!-- end -->/g
    for (const [text] of page.text.matchAll(place))
      expect(text).toMatch(/`npm run bench -- .+`: \d+\.\d+\.\d+, Node [\d.]+, \d+ cores of /)
    expect(page.text.replaceAll(place, '')).not.toMatch(/^\|/m)
  })
})
