import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { transform } from 'esbuild'
import ts from 'typescript'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { projectWithPackage } from '../support/bundled.ts'
import { readPages, snippetsOf } from './pages.ts'

/** How many snippets run at the same time. They mostly wait, for example for gossip. */
const PARALLEL = 3

const snippets = readPages()
  .flatMap(snippetsOf)
  .filter(({ language }) => language === 'ts')

/** The comment behind a `console.log` starts with the line that it prints. An explanation can follow after a colon. */
function expectPromised(code: string, printed: readonly string[]): void {
  let from = 0
  for (const [, promise = ''] of code.matchAll(/console\.log\(.*\) +\/\/ (.*)$/gm)) {
    const at = printed.findIndex((line, index) => index >= from && isPromised(promise, line))
    expect(at, `"${promise}" is not in the output:\n${printed.join('\n')}`).toBeGreaterThanOrEqual(0)
    from = at + 1
  }
}

const isPromised = (promise: string, line: string): boolean =>
  promise === line || promise.startsWith(`${line}: `)

/** A file name for each snippet, so that the compiler names the page and the line. */
const fileOf = (where: string): string => resolve(`${where.replace(':', '.')}.ts`)
const codes = new Map(snippets.map(({ where, code }) => [fileOf(where), code]))

const { options } = ts.parseJsonConfigFileContent(
  ts.readConfigFile('tsconfig.json', (file) => ts.sys.readFile(file)).config,
  ts.sys,
  '.',
)

test('there are snippets', () => {
  expect(snippets.length).toBeGreaterThanOrEqual(4)
})

test('snippets compile', () => {
  const disk = ts.createCompilerHost(options)
  // The files of the snippets exist in memory only.
  const host: ts.CompilerHost = {
    ...disk,
    fileExists: (file) => codes.has(file) || disk.fileExists(file),
    readFile: (file) => codes.get(file) ?? disk.readFile(file),
    getSourceFile: (file, version, ...rest) => {
      const code = codes.get(file)
      return code === undefined
        ? disk.getSourceFile(file, version, ...rest)
        : ts.createSourceFile(file, code, version)
    },
  }
  const program = ts.createProgram([...codes.keys()], options, host)
  const faults = snippets.flatMap(({ where }) => {
    const source = program.getSourceFile(fileOf(where))
    return [...program.getSyntacticDiagnostics(source), ...program.getSemanticDiagnostics(source)].map(
      ({ messageText, start = 0 }) => {
        const [page, line] = where.split(':')
        const at = Number(line) + (source?.getLineAndCharacterOfPosition(start).line ?? 0)
        return `${page}:${at}: ${ts.flattenDiagnosticMessageText(messageText, ' ')}`
      },
    )
  })
  expect(faults).toEqual([])
})

describe('snippets run', () => {
  let folder = ''

  beforeAll(async () => {
    folder = await mkdtemp(join(await projectWithPackage(), 'docs-'))
    for (const [index, { code }] of snippets.entries()) {
      await writeFile(join(folder, `${index}.js`), (await transform(code, { loader: 'ts' })).code)
    }
  })
  afterAll(() => rm(folder, { recursive: true, force: true }))

  const waiting: (() => void)[] = []
  let running = 0

  test.concurrent.for(snippets.map(({ where, code }, index) => [where, code, index] as const))(
    '%s',
    async ([, code, index], { expect }) => {
      if (running === PARALLEL) await new Promise<void>((resolve) => waiting.push(resolve))
      else running += 1
      try {
        const { stdout, stderr } = await promisify(execFile)(
          process.execPath,
          [join(folder, `${index}.js`)],
          { timeout: 240_000 },
        )
        expect(stderr).toBe('')
        expect(stdout).not.toBe('')
        expectPromised(code, stdout.trimEnd().split('\n'))
      } finally {
        const next = waiting.shift()
        if (next === undefined) running -= 1
        else next()
      }
    },
  )
})
