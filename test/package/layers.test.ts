import { readFile } from 'node:fs/promises'
import { dirname } from 'node:path/posix'
import { cruise, type ICruiseResult } from 'dependency-cruiser'
import extractDepcruiseOptions from 'dependency-cruiser/config-utl/extract-depcruise-options'
import extractTSConfig from 'dependency-cruiser/config-utl/extract-ts-config'
import { expect, test } from 'vitest'

const options = await extractDepcruiseOptions('./.dependency-cruiser.cjs')
const { output } = await cruise(['src'], options, undefined, { tsConfig: extractTSConfig('./tsconfig.json') })

test('layers import downwards only, without cycles', () => {
  const { modules, summary } = output as ICruiseResult
  expect(modules.length).toBeGreaterThan(50)
  expect(summary.violations.map(({ rule, from, to }) => `${rule.name}: ${from} -> ${to}`)).toEqual([])
})

test('no two folders import each other, unless one contains the other', () => {
  const imports = (output as ICruiseResult).modules
    .flatMap(({ source, dependencies }) => dependencies.map(({ resolved }) => [source, resolved] as const))
    .map(([from, to]) => ({ from: `${dirname(from)}/`, to: `${dirname(to)}/`, text: `${from} -> ${to}` }))
    .filter(({ from, to }) => !from.startsWith(to) && !to.startsWith(from))
  const pairs = new Set(imports.map(({ from, to }) => `${from} ${to}`))
  expect(pairs).toContain('src/wire/ src/core/')
  expect(imports.filter(({ from, to }) => pairs.has(`${to} ${from}`)).map(({ text }) => text)).toEqual([])
})

test('core is pure: it uses no clock, timer, random numbers, process or console', async () => {
  const { modules } = (await cruise(['src/core'])).output as ICruiseResult
  for (const { source } of modules.filter((module) => module.source.startsWith('src/core/'))) {
    const code = (await readFile(source, 'utf8')).replaceAll(/\/\*[^]*?\*\/|\/\/.*/g, '')
    const impure =
      /\b(Date|performance|setTimeout|setInterval|setImmediate|queueMicrotask|Math\.random|process|console|crypto)\b/
    expect(code.match(impure)?.[0], source).toBeUndefined()
  }
})
