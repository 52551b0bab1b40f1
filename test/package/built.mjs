// Tests the built package as users get it: imported by its name, without a loader.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join, relative } from 'node:path'
import { promisify } from 'node:util'
import ts from 'typescript'
import { createRegistry, Monitor, RollcallError } from 'rollcall'
import { openConsole } from 'rollcall/console'
import { serveHttp } from 'rollcall/http'
import { libp2pTransport } from 'rollcall/libp2p'
import { collectMetrics } from 'rollcall/metrics'
import { observeMetrics } from 'rollcall/opentelemetry'
import { cluster, simulate } from 'rollcall/testing'
import { withUserProject } from './user-project.mjs'

const a = await createRegistry({ name: 'a', flush: 'eager' })
const b = await createRegistry({ name: 'b', transport: await libp2pTransport({ join: a.addresses }) })
const monitor = new Monitor()
a.register({ name: 'S', version: '1.2.0' }, { monitor })
const found = await b.waitFor('S', '~> 1.1', { timeoutMs: 60_000 })
assert.equal(found.node, a.tracker.id)
assert.throws(() => a.register({ name: 'S', version: '1' }), RollcallError)
assert.equal(typeof collectMetrics(a).stop, 'function')
assert.equal(typeof observeMetrics(a).stop, 'function')
const server = await serveHttp(a, { port: 0 })
const response = await fetch(`${server.url}/v1/lookup/S?version=1.0.0`)
assert.equal((await response.json()).service.version, '1.2.0')
const { path } = await openConsole(b)
const command = ['dist/cli/main.js', 'lookup', 'S', '--json', '--socket', path]
const { stdout } = await promisify(execFile)(process.execPath, command)
assert.equal(JSON.parse(stdout).service.version, '1.2.0')
await Promise.all([a.close(), b.close()])

await simulate({ seed: 1 }, async (net) => {
  const nodes = await cluster(3, { net })
  assert.equal(nodes.length, 3)
})
console.log('the built package works')

await withUserProject(async (folder) => {
  const packed = join(folder, 'node_modules', 'rollcall')
  const { exports } = JSON.parse(await readFile(join(packed, 'package.json'), 'utf8'))
  const names = Object.keys(exports)
    .filter((path) => path !== './package.json')
    .map((path) => path.replace('.', 'rollcall'))

  await checkTypes(folder, names)

  // Node 20 can load ES modules with `require` since 20.19. CommonJS code gets the same functions.
  if (process.features.require_module) {
    const require = createRequire(join(folder, 'index.cjs'))
    for (const name of names) assert.ok(Object.keys(require(name)).length > 0, name)
    assert.equal(typeof require('rollcall').createRegistry, 'function')
  }

  await checkReadme(packed)
})
console.log('the packed package works')

/** Checks that a strict TypeScript project can import everything, from ES modules and from CommonJS. */
async function checkTypes(folder, names) {
  const imports = names.map((name, at) => `import * as all${at} from '${name}'\nvoid all${at}\n`)
  const requires = names.map((name, at) => `import all${at} = require('${name}')\nvoid all${at}\n`)
  await writeFile(join(folder, 'package.json'), '{ "type": "module" }')
  await writeFile(join(folder, 'index.ts'), imports.join(''))
  await writeFile(join(folder, 'common.cts'), requires.join(''))
  const options = {
    module: ts.ModuleKind.NodeNext,
    target: ts.ScriptTarget.ES2022,
    strict: true,
    skipLibCheck: false,
    noEmit: true,
    types: ['node'],
    typeRoots: [join(folder, 'node_modules', '@types')],
  }
  const program = ts.createProgram([join(folder, 'index.ts'), join(folder, 'common.cts')], options)
  const faults = ts.getPreEmitDiagnostics(program).map(({ file, start = 0, messageText }) => {
    const path = file === undefined ? '' : relative(folder, file.fileName)
    const line = file === undefined ? 0 : file.getLineAndCharacterOfPosition(start).line + 1
    return { path, text: `${path}:${line}: ${ts.flattenDiagnosticMessageText(messageText, ' ')}` }
  })
  const isForeign = ({ path }) =>
    path.startsWith('node_modules/') && !path.startsWith('node_modules/rollcall/')
  const foreign = faults.filter(isForeign)
  if (foreign.length > 0) console.log(`type errors of other packages:\n${textOf(foreign)}`)
  assert.equal(textOf(faults.filter((fault) => !isForeign(fault))), '')
}

function textOf(faults) {
  return faults.map(({ text }) => text).join('\n')
}

/**
 * Checks that the package contains each file that the README names. A paragraph that mentions the repository is
 * skipped, because it names files that are only there.
 */
async function checkReadme(packed) {
  const paragraphs = (await readFile(join(packed, 'README.md'), 'utf8')).split(/\n\n+/)
  for (const paragraph of paragraphs.filter((text) => !/\brepository\b/.test(text))) {
    for (const [, path] of paragraph.matchAll(/`([\w.-]+\/[\w./-]+|[A-Z]+\.md)`/g)) {
      assert.ok(
        path.startsWith('rollcall/') || existsSync(join(packed, path)),
        `${path} is not in the package`,
      )
    }
  }
}
