// Makes small mistakes in the source with Stryker, and lists those that no test notices.
//
//   npm run mutate -- src/core/life src/core/capacity.ts:48-72 test/core/life test/core/capacity.test.ts
//
// Each argument is a file or a folder. Without a test, `src/<folder>` gets those of `test/<folder>`.
// Stryker is no devDependency, because each install from git would download it.
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { posix } from 'node:path'

const VERSION = '10.3.0'
const HOME = `.stryker/${VERSION}`
const STRYKER = `${HOME}/node_modules/@stryker-mutator/core/bin/stryker.js`

const paths = process.argv.slice(2).map((path) => posix.normalize(path))
const sources = paths.filter((path) => path.startsWith('src/'))
const tests = paths.filter((path) => path.startsWith('test/'))
const wrong = paths.find((path) => !/^(src|test)\//.test(path) || !existsSync(path.replace(/:.*/, '')))
if (sources.length === 0 || wrong !== undefined)
  throw new Error(`${wrong ?? 'no source'}: name files or folders in src, and optionally some in test`)
if (tests.length === 0) tests.push(...sources.map((path) => `test/${path.split('/')[1]}`))
const globs = (list, ending) =>
  list.map((path) => (path.includes('.') ? path : posix.join(path, '**', ending)))

if (!existsSync(STRYKER)) {
  mkdirSync(HOME, { recursive: true })
  const packages = ['core', 'vitest-runner'].map((name) => `@stryker-mutator/${name}@${VERSION}`)
  // Without its peers, Stryker finds the Vitest of this project.
  const flags = ['--prefix', HOME, '--legacy-peer-deps', '--ignore-scripts', '--no-audit', '--no-fund']
  execFileSync('npm', ['install', ...flags, ...packages], { stdio: 'inherit' })
}

// Only simulated tests: the others are too slow to run for each mutant. A slow simulated one, or one on sockets, runs only
// if it is named.
const hasSockets = tests.some((path) => /\/sockets|transports\/libp2p/.test(path))
const test = {
  include: globs(tests, '!(*.heap|*.extra).test.ts'),
  exclude: [`**/{node_modules,browser${hasSockets ? '' : ',sockets'}}/**`],
  setupFiles: [...(hasSockets ? [] : ['no-sockets']), 'fixed-seed'].map((name) => `test/support/${name}.ts`),
  isolate: false,
  testTimeout: 300_000,
}
// Stryker runs the tests in threads, where rollcall would not listen for the signals that they emit.
const plugin = `{ name: 'main-thread', transform: (code) => code.replace('getsSignals = isMainThread', 'getsSignals = true') }`
writeFileSync(
  '.stryker/vitest.config.mjs',
  `export default { plugins: [${plugin}], test: ${JSON.stringify(test)} }`,
)

const config = {
  mutate: globs(sources, '*.ts'),
  testRunner: 'vitest',
  vitest: { configFile: '.stryker/vitest.config.mjs' },
  ignorePatterns: ['/*', '!/src', '!/test', '!/*.json', '!/.stryker', '/.stryker/*', '!/.stryker/*.mjs'],
  tempDirName: '.stryker/sandbox',
  cleanTempDir: 'always',
  disableTypeChecks: false,
  concurrency: hasSockets ? 3 : 1,
  // A mutant that times out counts as dead. A busy machine must not cause that.
  timeoutMS: 30_000,
  reporters: ['clear-text', 'progress', 'json', 'event-recorder'],
  // The other reports come only at the end. This one has a file for each mutant, also after an interrupted run.
  eventReporter: { baseDir: '.stryker/events' },
  clearTextReporter: { logTests: false, reportTests: false },
  jsonReporter: { fileName: '.stryker/report.json' },
}
writeFileSync('.stryker/config.json', JSON.stringify(config))
const { status } = spawnSync(process.execPath, [STRYKER, 'run', '.stryker/config.json'], { stdio: 'inherit' })
process.exitCode = status ?? 1
